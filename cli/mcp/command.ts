// `flyball mcp`: governs a stdio MCP server. It can also wrap the servers listed in an MCP client's configuration.

import { isMap } from '../../core/common/plain-value.ts';
import { describeTooOld } from '../../lib/admin/join-protocol.ts';
import { getView, isForeign, OTHER_ACCOUNT } from '../../lib/admin/view-client.ts';
import { Relay } from '../../sidecar/mcp/stdio/relay.ts';
import { SidecarClient } from '../../sidecar/mcp/stdio/sidecar-client.ts';
import { DEFAULT_ORIGIN } from '../../sidecar/settings/settings.ts';
import { NO_STATE } from '../../sidecar/state/open-state.ts';
import type { SendWholeRequest } from '../../sidecar/transport/http1/local-transfer.ts';
import { serverAccountProblem } from '../command/accounts.ts';
import { type Command, EXIT } from '../command/command.ts';
import { findRunAddress } from '../machine/registry.ts';
import { exitCodeOf, runChild } from '../run/child.ts';
import { loopbackUrl } from '../run/join-url.ts';
import { MCP_SETTINGS, type McpInvocation } from './settings.ts';

/** Settings that apply only if the command starts its own sidecar. */
const WITH_POLICIES = ['user', 'labels', 'namespace', 'state', 'confirmation'];

const WRAP_FLAGS: ReadonlySet<string> = new Set([
  '--policies',
  '--join',
  '--agent',
  '--confirmation',
  '--accounts',
]);

/** `base` may include an agent name in its path. `send` is set if the sidecar runs in this process. */
type FoundSidecar = { readonly base: URL; readonly send?: SendWholeRequest | undefined };

type FoundSidecars =
  /** The sidecars, in the order in which they check a call. */
  | {
      readonly kind: 'found';
      readonly sidecars: readonly [FoundSidecar, ...FoundSidecar[]];
      leave(): Promise<unknown>;
    }
  | { readonly kind: 'none'; readonly problems: readonly string[] };

export const mcp: Command<typeof MCP_SETTINGS> = {
  name: 'mcp',
  summary: 'govern the tools of stdio MCP servers',
  group: 'govern',
  exitCodes: {
    0: 'success. Other exit codes of COMMAND are passed through',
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
    'Runs the MCP server COMMAND and checks each tool call before forwarding it to the server. Restricted tools are not listed.\n' +
    "Uses the sidecar at --join, or starts its own with --policies; under flyball run, the run's sidecar must also allow the call.\n" +
    'Otherwise uses the sidecar on the default port, as in a pod. If no sidecar responds, the server is not started.\n' +
    "wrap prepends this command to every stdio server in a client's configuration (Claude Code, Claude Desktop, Cursor,\n" +
    'VS Code, gemini-cli, Codex), and unwrap removes it. HTTP servers need only --upstream: docs/guides/mcp-and-http-tools.md#mcp-over-http.',
  examples: [
    ['flyball mcp --name files --policies p.yaml -- ./server', 'one server with its own limits'],
    ['flyball mcp wrap --policies policies/ .mcp.json', 'all servers in a project'],
    ['flyball mcp unwrap .mcp.json', 'restore the original file'],
  ],
  table: MCP_SETTINGS,
  takesCommandLine: true,
  run: async (given) => {
    const invocation = withOneSidecar(given);
    const problem = wordsProblem(invocation) ?? flagsProblem(invocation) ?? gatewayProblem(invocation);
    if (problem !== undefined) return invocation.fail(problem, EXIT.usage);
    if (invocation.words.length === 0) return runServer(invocation);
    // Loaded lazily, because this module reads policies, and a server that joins a sidecar does not need them.
    const { editConfigFiles } = await import('./config-files.ts');
    return editConfigFiles(invocation);
  },
};

/**
 * Chooses between `--join` and `--policies`. Flags take precedence over environment variables. If both come from the
 * environment, `--join` wins.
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
    return `unknown subcommand "${action}": expected wrap or unwrap, or a server command after --`;
  if (rest.length > 0) return `${action} accepts files, not a command: remove --`;
  return files.length > 0 ? undefined : `missing argument FILE, for example: flyball mcp ${action} .mcp.json`;
}

/** Checks only flags, because variables may be meant for a parent `flyball run`. */
function flagsProblem({ words: [action], given }: McpInvocation): string | undefined {
  const flags = new Map([...given].filter(([, origin]) => origin.startsWith('--')));
  if (flags.has('join') && flags.has('policies'))
    return "--join cannot be combined with --policies: the joined sidecar's policies apply";
  if (action !== undefined) {
    const unused = [...flags.values()].find((flag) => action === 'unwrap' || !WRAP_FLAGS.has(flag));
    const hint =
      action === 'wrap' && unused === '--state'
        ? ': add "--state", "DIR" before "--" in the args of each wrapped server'
        : '';
    return unused && `${action} does not accept ${unused}${hint}`;
  }
  const unused = given.has('policies') ? undefined : WITH_POLICIES.find((name) => flags.has(name));
  return (
    unused &&
    `${flags.get(unused)} requires --policies; otherwise, set it on the sidecar that governs this server`
  );
}

/** Rejects a gateway address, because a server wrapped with it could never start. */
function gatewayProblem({ words: [action], settings: { join } }: McpInvocation): string | undefined {
  return action === 'wrap' && join?.protocol === 'https:'
    ? `wrap does not support gateways: omit --join and FLYBALL_JOIN, and start the client under flyball run --join ${join.origin}`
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
  const sidecars = found.sidecars.map(({ base, send }) => new SidecarClient(base, settings.name, send));
  const client = { from: process.stdin, to: process.stdout };
  let relayed: Promise<void> | undefined;
  const end = await runChild(rest, terminal.env, {
    attach: (to, from) => {
      relayed = new Relay({ client, server: { from, to }, sidecars, warn }).run();
    },
  });
  if (end.kind === 'not-started') warn(end.problem);
  await relayed;
  await found.leave();
  return exitCodeOf(end);
}

/**
 * Returns the sidecars that check each call. The agent's sidecar (from its run or pod) comes first, followed by any
 * sidecar that the server's flags select. An additional policy can therefore only tighten limits.
 *
 * If the agent has no sidecar, this returns the sidecar at `--join`, a new sidecar for `--policies`, or the sidecar on
 * the default port.
 */
async function findSidecars(invocation: McpInvocation): Promise<FoundSidecars> {
  const { settings, given, terminal } = invocation;
  const address = terminal.env.FLYBALL_URL || findRunAddress();
  if (address === undefined) return findOfServer(invocation, undefined);
  const ofAgent = await connect(address);
  if (ofAgent.kind === 'none') return ofAgent;
  const [{ base }] = ofAgent.sidecars;
  // Only flags count, because variables may be inherited from the run.
  const isFlag = (name: 'join' | 'policies' | 'state'): boolean => given.get(name)?.startsWith('--') === true;
  if (!isFlag('policies') && (!isFlag('join') || settings.join?.port === base.port)) {
    const unused = [...given].flatMap(([name, origin]) => (name === 'name' ? [] : [origin]));
    if (unused.length > 0)
      terminal.err(`flyball mcp: using the agent's sidecar; ignoring ${unused.join(', ')}\n`);
    return ofAgent;
  }
  const state = isFlag('state') || settings.state === NO_STATE ? settings.state : undefined;
  const own = await findOfServer({ ...invocation, settings: { ...settings, state } }, base);
  return own.kind === 'none' ? own : { ...own, sidecars: [{ base }, ...own.sidecars] };
}

async function findOfServer(invocation: McpInvocation, ofAgent: URL | undefined): Promise<FoundSidecars> {
  const { policies, join, agent, accounts } = invocation.settings;
  if (policies !== undefined) {
    // Loaded lazily: a client starts many servers, and a server that joins an existing sidecar does not need this
    // module.
    const { startOwnSidecar } = await import('./own-sidecar.ts');
    const own = await startOwnSidecar(invocation, ofAgent);
    return own.kind === 'none'
      ? own
      : { ...own, sidecars: [{ base: new URL(own.origin), send: own.sidecar?.send }] };
  }
  if (join?.protocol === 'https:')
    return none(
      `connecting to a gateway requires a relay: start the client under flyball run --join ${join.origin}`,
    );
  const origin = join?.origin ?? DEFAULT_ORIGIN;
  const found = await connect(agent === undefined ? origin : `${origin}/@${agent}`);
  const problem = found.kind === 'found' && (await serverAccountProblem(new URL(origin), accounts));
  return problem ? none(problem) : found;
}

async function connect(address: string): Promise<FoundSidecars> {
  const base = URL.parse(address);
  if (base === null || loopbackUrl().parse(base.origin).kind === 'invalid')
    return none(`FLYBALL_URL must be an address on this machine, such as ${DEFAULT_ORIGIN}`);
  const fetched = await getView(base, '/v1/about');
  if (fetched.kind === 'answered' && isMap(fetched.body) && 'flyball' in fetched.body) {
    const tooOld = describeTooOld(fetched.body);
    if (tooOld !== undefined) return none(`the sidecar at ${base.origin} ${tooOld}`);
    return { kind: 'found', sidecars: [{ base }], leave: () => Promise.resolve() };
  }
  if (isForeign(fetched)) return none(`the sidecar at ${base.origin} ${OTHER_ACCOUNT}`);
  return fetched.kind === 'rejected' && fetched.status === 401
    ? none(`the sidecar at ${base.origin} does not serve this agent: add the agent to the sidecar's --agents`)
    : none(
        `failed to reach a sidecar at ${base.origin}: start the client under flyball run, start flyball serve, or pass --policies PATH`,
      );
}

function none(problem: string): FoundSidecars {
  return { kind: 'none', problems: [problem] };
}
