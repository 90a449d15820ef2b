// The `flyball` command: finds the command, reads its settings, runs it.

import { readFileSync } from 'node:fs';
import { isGiven, readSettings } from '../runtime/settings.ts';
import { parseArguments, suggestion } from './arguments.ts';
import { type Command, EXIT, type Program, type Terminal } from './command.ts';
import { renderHelp, renderOverview } from './help.ts';
import { createProcessTerminal } from './process-terminal.ts';

/** In the order of the help. Each is loaded when it is needed: the others would take memory for as long as a sidecar runs. */
const COMMANDS = {
  run: async () => (await import('./run.ts')).run,
  serve: async () => (await import('./serve.ts')).serve,
  mcp: async () => (await import('./mcp/command.ts')).mcp,
  control: async () => (await import('./control.ts')).control,
  operator: async () => (await import('./operator.ts')).operator,
  'etcd-member': async () => (await import('./etcd-member.ts')).etcdMember,
  inject: async () => (await import('./inject.ts')).inject,
  check: async () => (await import('./check.ts')).check,
  explain: async () => (await import('./explain.ts')).explain,
  top: async () => (await import('./top.ts')).top,
  stop: async () => (await import('./stop/commands.ts')).stop,
  resume: async () => (await import('./stop/commands.ts')).resume,
  stops: async () => (await import('./stop/commands.ts')).stops,
  approvals: async () => (await import('./approvals/commands.ts')).approvals,
  approve: async () => (await import('./approvals/commands.ts')).approve,
  deny: async () => (await import('./approvals/commands.ts')).deny,
  forget: async () => (await import('./forget.ts')).forget,
  usage: async () => (await import('./usage.ts')).usage,
  budget: async () => (await import('./budget/command.ts')).budget,
  suggest: async () => (await import('./suggest.ts')).suggest,
  simulate: async () => (await import('./simulate/command.ts')).simulate,
  prices: async () => (await import('./prices.ts')).prices,
  backup: async () => (await import('./backup.ts')).backup,
  audit: async () => (await import('./audit.ts')).audit,
};

const FLYBALL: Omit<Program, 'commands'> = {
  name: 'flyball',
  purpose:
    'It stands beside an agent and admits, holds or refuses every model and tool call, by policies that you write.\n' +
    '`kubectl flyball` is for people who operate it in a cluster.',
  start: 'flyball run --policies policies/ -- python agent.py',
};

/** The first word when we were started as kubectl-flyball. */
const KUBE = 'kube';

const terminal = await openTerminal(process.argv[2]);

/** Injection sets the variable of a sidecar, Kubernetes that of an operator. */
async function openTerminal(command: string | undefined): Promise<Terminal> {
  const { FLYBALL_POD_STATE, KUBERNETES_SERVICE_HOST } = process.env;
  const isInPod = command === 'serve' ? FLYBALL_POD_STATE : command === 'operator' && KUBERNETES_SERVICE_HOST;
  if (!isInPod) return createProcessTerminal();
  const { openPodTerminal } = await import('./pod-terminal.ts');
  return openPodTerminal(createProcessTerminal(), command === 'serve' ? 'sidecar' : 'operator');
}

async function main(args: readonly string[]): Promise<number> {
  if (args[0] !== KUBE) return runProgram({ ...FLYBALL, commands: await loadCommands(args[0]) }, args);
  // A sidecar needs none of this, and it takes memory.
  const { KUBECTL_FLYBALL } = await import('./kube/commands.ts');
  return runProgram(KUBECTL_FLYBALL, args.slice(1));
}

/** The command of this name; all of them where it names none. */
async function loadCommands(word: string | undefined): Promise<readonly Command[]> {
  const all = Object.entries(COMMANDS);
  const named = all.filter(([name]) => name === word);
  const commands = await Promise.all((named.length > 0 ? named : all).map(([, load]) => load()));
  return commands as unknown as readonly Command[]; // Each reads only the settings of its own table.
}

async function runProgram(program: Program, args: readonly string[]): Promise<number> {
  const [name, ...rest] = args;
  if (name === undefined || name === '--help' || name === '-h' || name === 'help')
    return help(program, rest[0]);
  if (name === '--version' || name === 'version') {
    terminal.out(`${version()}\n`);
    return EXIT.ok;
  }
  const command = program.commands.find((candidate) => candidate.name === name);
  if (command === undefined) {
    const hint = suggestion(
      name,
      program.commands.map((candidate) => candidate.name),
    );
    terminal.err(`${program.name}: there is no command ${name}${hint}; see ${program.name} --help\n`);
    return EXIT.usage;
  }
  const called = `${program.name} ${name}`;
  const parsed = parseArguments(command.table, rest);
  if (parsed.kind === 'invalid') return refuse(called, parsed.problems);
  if (parsed.wantsHelp) return help(program, name);
  const env = { get: (variable: string) => process.env[variable] };
  const read = readSettings(command.table, { flag: parsed.flag, env });
  if (read.kind === 'invalid') return refuse(called, read.problems);
  const given = new Map(read.inUse.filter(isGiven).map((setting) => [setting.name, setting.origin]));
  const { words, rest: behind } = parsed;
  return command.run({ settings: read.settings, given, words, rest: behind, terminal, version: version() });
}

function help(program: Program, name: string | undefined): number {
  const command = program.commands.find((candidate) => candidate.name === name);
  terminal.out(command === undefined ? renderOverview(program, version()) : renderHelp(program, command));
  return EXIT.ok;
}

function refuse(called: string, problems: readonly string[]): number {
  for (const problem of problems) terminal.err(`${called}: ${problem}\n`, 'error');
  terminal.err(`See ${called} --help\n`);
  return EXIT.usage;
}

/** From the package's manifest, two folders above the compiled file. */
function version(): string {
  const manifest: unknown = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
  return typeof manifest === 'object' && manifest !== null && 'version' in manifest
    ? String(manifest.version)
    : 'unknown';
}

process.exitCode = await main(process.argv.slice(2));
