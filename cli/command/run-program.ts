// Runs a command line: finds the command, parses its settings and calls it.

import { spellSetting } from '../../core/common/spelling.ts';
import { removeSecretVariables } from '../../lib/agent-env/secret-variables.ts';
import { Secret } from '../../lib/runtime/secret.ts';
import { isGiven, readSettings, type SettingsTable } from '../../lib/runtime/settings.ts';
import { parseArguments, suggestion } from './arguments.ts';
import { EXIT, type Invocation, type Positionals, type Program, type Terminal } from './command.ts';
import { outStyle } from './output-style.ts';

/** The dependencies that the host process provides to every command. */
type Host = Pick<Invocation<never>, 'terminal' | 'version'>;

const HELP_WORDS: ReadonlySet<string> = new Set(['help', '-h', '--help', '--help-all']);

/** Runs the command specified by `args`. Resolves to the exit code. */
export async function runProgram(program: Program, args: readonly string[], host: Host): Promise<number> {
  const { terminal, version } = host;
  const [name, ...rest] = args;
  if (name === undefined || HELP_WORDS.has(name))
    return help(program, rest[0], host, args.includes('--help-all'));
  if (name === '--version' || name === 'version') {
    terminal.out(`${version}\n`);
    return EXIT.ok;
  }
  const command = program.commands.find((candidate) => candidate.name === name);
  if (command === undefined) {
    const hint = suggestion(
      name,
      program.commands.map((candidate) => candidate.name),
    );
    terminal.err(`${program.name}: unknown command ${name}${hint}; see ${program.name} --help\n`);
    return EXIT.usage;
  }
  const called = `${program.name} ${name}`;
  const parsed = parseArguments(command.table, rest, command.explainFlag);
  if (parsed.kind === 'invalid') return reportUsageErrors(called, parsed.problems, terminal);
  if (parsed.help !== undefined) return help(program, name, host, parsed.help === 'all');
  const env = { get: (variable: string) => process.env[variable] };
  const read = readSettings(command.table, { flag: parsed.flag, env, spell: spellSetting });
  if (read.kind === 'invalid') return reportUsageErrors(called, read.problems, terminal);
  const given = new Map(read.inUse.filter(isGiven).map((setting) => [setting.name, setting.origin]));
  const { positionals, takesCommandLine } = command;
  const invocation: Invocation<typeof command.table> = {
    ...host,
    program: program.name,
    settings: read.settings,
    given,
    secretEnv: new Secret(removeSecretVariables(terminal.env)),
    words: takesCommandLine ? parsed.words : [...parsed.words, ...parsed.rest],
    rest: takesCommandLine ? parsed.rest : [],
    fail: (message, exitCode) => {
      terminal.err(`${called}: ${message}\n`);
      return exitCode;
    },
  };
  const problem = positionals && positionalsProblem(positionals, invocation);
  return problem === undefined ? command.run(invocation) : invocation.fail(problem, EXIT.usage);
}

function positionalsProblem<Table extends SettingsTable>(
  { required, max, hint }: Positionals<Table>,
  invocation: Invocation<Table>,
): string | undefined {
  const { words } = invocation;
  if (required !== undefined && words.length === 0)
    return `missing argument ${required}. ${hint('', invocation)}`;
  const extra = words[max ?? words.length];
  return extra === undefined ? undefined : `unexpected argument "${extra}". ${hint(extra, invocation)}`;
}

async function help(
  program: Program,
  name: string | undefined,
  { terminal, version }: Host,
  isAll: boolean,
): Promise<number> {
  // Loaded lazily, to save memory in a sidecar.
  const { renderFullHelp, renderHelp, renderOverview } = await import('./help.ts');
  const command = program.commands.find((candidate) => candidate.name === name);
  const { paint } = outStyle(terminal);
  const render = isAll ? renderFullHelp : renderHelp;
  terminal.out(
    command ? render(program, command, paint) : renderOverview(program, version, paint, isAll),
    'prose',
  );
  return EXIT.ok;
}

function reportUsageErrors(called: string, problems: readonly string[], terminal: Terminal): number {
  for (const problem of problems) terminal.err(`${called}: ${problem}\n`, 'error');
  terminal.err(`See ${called} --help\n`);
  return EXIT.usage;
}
