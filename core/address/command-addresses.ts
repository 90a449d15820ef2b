// Finds the addresses that a shell command may contact.

import { LOCAL_READERS, PACKAGE_MANAGERS } from '../action/program-kinds.ts';
import type { ProgramRun } from '../action/shell-programs.ts';
import { mayBeOptionValue } from '../action/subcommand.ts';
import { wordsIn } from '../action/tool-words.ts';
import { addressesInDestination, addressesInText } from './address-patterns.ts';
import { addressesInFile } from './file-addresses.ts';

const NO_OPTION = /^$/;

/** The programs whose operands are hosts, each with its options that take a local file or a payload. */
const NETWORK_PROGRAMS = new Map([
  [
    'curl',
    /^(?:-[a-zA-Z]{0,8}[bcdDEFHKoTw]|--(?:output|data|json|header|form|upload-file|cacert|cert|key|config|cookie|dump-header)[\w-]*)$/,
  ],
  ['wget', /^-[a-zA-Z]{0,8}[iOoP]$/],
  ...['ssh', 'sftp'].map((program) => [program, /^-[iFo]$/] as const),
  ...['ftp', 'telnet', 'nc', 'ncat', 'ping', 'dig', 'nslookup'].map(
    (program) => [program, NO_OPTION] as const,
  ),
]);

/** The subcommands of git that only use the local repository. */
const LOCAL_GIT = new Set(
  wordsIn('add blame branch commit diff grep log ls-files rev-parse show status tag'),
);

/** The subcommands of go that may download a module, like `npm install`, but do not run one that they name. */
const GO_MODULE_COMMAND = /^(?:build|doc|get|list|mod|test|vet)$/;
/** Matches the host of a module whose author cannot see the requests for it. */
const MODULE_HOST =
  /(?<![\w./@:-])(?:github\.com|gitlab\.com|(?:google\.)?golang\.org|gopkg\.in|(?:sigs\.)?k8s\.io)(?=\/)/g;

/** Returns the addresses that these programs of one call may contact, or may pass on to a program that does. */
export function addressesInRuns(runs: readonly ProgramRun[]): string[] {
  // To be safe, one such pipe or file is assumed to receive the output of any command.
  const passesOutputOn = runs.some((run) => (run.isPiped && !isLocal(run)) || writesFile(run));
  return runs.flatMap((run, at) => {
    if (isCommit(run) || (run.program === 'cat' && run.isCaptured && isCommit(runs[at + 1])))
      return addressesInTexts([...run.assignments, ...run.outputs]);
    if (isLocal(run) && !run.isCaptured && !passesOutputOn) return [];
    return [...addressesInRun(run), ...destinationsOf(run).flatMap(addressesInDestination)];
  });
}

function addressesInRun({ program, subcommand, texts, stdin, outputs, args }: ProgramRun): string[] {
  const [file] = outputs;
  if (program === 'cat' && file !== undefined && args.length === 0 && !file.startsWith('/dev/'))
    return addressesInFile(file, stdin);
  if (program === 'go' && GO_MODULE_COMMAND.test(args[0] ?? ''))
    return addressesInTexts(texts.map((text) => text.replaceAll(MODULE_HOST, '')));
  // It contacts GitHub with any arguments, and a post to a repository that it names is an action.
  if (program === 'gh' && /^(?:issue|pr|run)$/.test(args[0] ?? ''))
    return addressesInTexts(texts).filter((address) => address !== 'github.com');
  if (!PACKAGE_MANAGERS.has(program) || !/^(?:add|i|install)$/.test(subcommand[0] ?? ''))
    return addressesInTexts(texts);
  // A registry resolves a plain name such as `socket.io`, but a name with a path may be fetched from its host.
  const names = new Set(args.filter((arg, at) => /^[\w.-]+$/.test(arg) && !mayBeOptionValue(args, at)));
  return addressesInTexts(texts.filter((text) => !names.has(text)));
}

function addressesInTexts(texts: readonly string[]): string[] {
  return addressesInText(texts.join('\n'), 'prose');
}

function isLocal({ program, args, assignments, texts }: ProgramRun): boolean {
  // Bash opens a connection for such a path. With some options, a reader runs a command or stores its text.
  if (assignments.length > 0 || texts.some((text) => /^\/dev\/(?:tcp|udp)\/|^--(?:pre|pager)\b/.test(text)))
    return false;
  if (program === 'sed') return args[0] === '-n' && /^(?:[\d,$]+|\/[^;\n]*\/)p$/.test(args[1] ?? '');
  if (program === 'printf' || program === 'yq') return !args.includes('-v') && !args.includes('-i');
  return LOCAL_READERS.has(program) || (program === 'git' && LOCAL_GIT.has(args[0] ?? ''));
}

function writesFile({ outputs }: ProgramRun): boolean {
  return outputs.some((path) => path !== '/dev/null');
}

/** The message of a commit reaches nobody before a push. In `-m "$(cat <<E ...)"`, the program before it prints it. */
function isCommit(run: ProgramRun | undefined): boolean {
  if (run?.program !== 'git') return false;
  return run.args[run.args[0] === '-C' ? 2 : 0] === 'commit';
}

function destinationsOf({ program, args }: ProgramRun): string[] {
  if (program === 'scp' || program === 'rsync') return args.flatMap((arg) => /^[^:/]+(?=:)/.exec(arg) ?? []);
  const valueOption = NETWORK_PROGRAMS.get(program);
  if (valueOption === undefined) return [];
  const operands = args.filter(
    (arg, at) => /^(?![-@])\S+$/.test(arg) && !valueOption.test(args[at - 1] ?? program),
  );
  // The words after ssh's host are the remote command.
  return program === 'ssh' ? operands.filter((arg) => arg.includes('.')).slice(0, 1) : operands;
}
