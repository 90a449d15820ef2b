// `flyball mcp`: governs a stdio MCP server, and wraps the servers in the configuration of a client.

import { withoutNoticeSecrets } from '../../wire/notices/notice-settings.ts';
import { type Command, EXIT } from '../command/command.ts';
import { exitCodeOf, runChild } from '../run/child.ts';
import { findSidecars } from './find-sidecar.ts';
import { Relay } from './relay.ts';
import { MCP_SETTINGS, type McpInvocation, OWN_STATE } from './settings.ts';
import { SidecarClient } from './sidecar-client.ts';

/** Settings that apply only if the command starts its own sidecar. */
const WITH_POLICIES = ['user', 'labels', 'namespace', 'state'];

const OF_WRAP: ReadonlySet<string> = new Set(['--policies', '--join', '--agent']);

export const mcp: Command<typeof MCP_SETTINGS> = {
  name: 'mcp',
  summary: 'govern the tools of MCP servers that speak over stdio',
  group: 'govern',
  exitCodes: {
    0: 'success. The other exit codes of COMMAND pass through too',
    1: 'wrap, unwrap: a file was not changed because of a problem',
    126: 'COMMAND is not executable',
    127: 'COMMAND was not found',
  },
  usage: [
    'mcp [--name NAME] [settings] -- COMMAND [ARGUMENT...]',
    'mcp wrap [--policies PATH | --join URL] [--agent NAME] FILE...',
    'mcp unwrap FILE...',
  ],
  description:
    'Runs the MCP server COMMAND and has each tool call decided before the server gets it. Restricted tools are not listed.\n' +
    'The sidecar of --join decides, or one of its own with --policies; under flyball run that one must allow the call too.\n' +
    'Otherwise it uses the sidecar at the usual port, as in a pod. If none answers, the server is not started.\n' +
    'wrap puts this command before every stdio server in the configuration of a client (Claude Code, Claude Desktop, Cursor,\n' +
    'VS Code, gemini-cli, Codex), and unwrap takes it out. Servers over HTTP need only --upstream: docs/mcp.md.',
  examples: [
    ['flyball mcp --name files --policies p.yaml -- ./server', 'one server with limits of its own'],
    ['flyball mcp wrap --policies policies/ .mcp.json', 'all servers of a project'],
    ['flyball mcp unwrap .mcp.json', 'the file as it was'],
  ],
  table: MCP_SETTINGS,
  run: async (given) => {
    const invocation = withOneSidecar(given);
    const problem = wordsProblem(invocation) ?? flagsProblem(invocation) ?? teamProblem(invocation);
    if (problem !== undefined) {
      invocation.terminal.err(`flyball mcp: ${problem}\n`);
      return EXIT.usage;
    }
    if (invocation.words.length === 0) return runServer(invocation);
    // Loaded lazily: it reads policies, which a server that joins a sidecar does not need.
    const { editConfigFiles } = await import('./config-files.ts');
    return editConfigFiles(invocation);
  },
};

/**
 * Chooses between `--join` and `--policies`. A flag overrides the variable of the other. If both are variables,
 * `--join` wins.
 */
function withOneSidecar(invocation: McpInvocation): McpInvocation {
  const { settings, given } = invocation;
  if (settings.join === undefined) return invocation;
  const unused = given.get('policies')?.startsWith('--') ? 'join' : 'policies';
  return { ...invocation, settings: { ...settings, [unused]: undefined } };
}

function wordsProblem({ words: [action, ...files], rest }: McpInvocation): string | undefined {
  if (action === undefined)
    return rest[0]
      ? undefined
      : 'missing argument COMMAND, for example: flyball mcp --policies p.yaml -- ./server';
  if (action !== 'wrap' && action !== 'unwrap')
    return `"${action}" is neither wrap nor unwrap; put the command of a server after --`;
  if (rest.length > 0) return `${action} takes files and no command; remove --`;
  return files.length > 0 ? undefined : `missing argument FILE, for example: flyball mcp ${action} .mcp.json`;
}

/** Checks only flags, because variables may be meant for a parent `flyball run`. */
function flagsProblem({ words: [action], given }: McpInvocation): string | undefined {
  const flags = new Map([...given].filter(([, origin]) => origin.startsWith('--')));
  if (flags.has('join') && flags.has('policies'))
    return 'with --join the policies are those of that sidecar; give --join or --policies';
  if (action !== undefined) {
    const unused = [...flags.values()].find((flag) => action === 'unwrap' || !OF_WRAP.has(flag));
    const hint = action === 'wrap' && unused === '--state' ? `: ${OWN_STATE}` : '';
    return unused && `${action} does not take ${unused}${hint}`;
  }
  const unused = given.has('policies') ? undefined : WITH_POLICIES.find((name) => flags.has(name));
  return unused && `${flags.get(unused)} needs --policies; or give it to the sidecar that decides`;
}

/** A wrapped server could never start with the address of a team server. */
function teamProblem({ words: [action], settings: { join } }: McpInvocation): string | undefined {
  return action === 'wrap' && join?.protocol === 'https:'
    ? `wrap without --join and FLYBALL_JOIN, and start the client under flyball run --join ${join.origin}`
    : undefined;
}

async function runServer(invocation: McpInvocation): Promise<number> {
  const { settings, rest, terminal } = invocation;
  const warn = (problem: string): void => terminal.err(`flyball mcp: ${problem}\n`);
  const found = await findSidecars(invocation);
  if (found.kind === 'none') {
    found.problems.forEach(warn);
    return EXIT.failed;
  }
  const sidecars = found.bases.map((base) => new SidecarClient(base, settings.name));
  const client = { from: process.stdin, to: process.stdout };
  let relayed: Promise<void> | undefined;
  const end = await runChild(rest, withoutNoticeSecrets(terminal.env), (to, from) => {
    relayed = new Relay({ client, server: { from, to }, sidecars, warn }).run();
  });
  if (end.kind === 'not-started') warn(end.problem);
  await relayed;
  await found.leave();
  return exitCodeOf(end);
}
