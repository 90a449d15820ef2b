// Finds the sidecars that decide the calls of a stdio server.

import { getView } from '../../admin/view-client.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { DEFAULT_ORIGIN } from '../../sidecar/settings/settings.ts';
import { NO_STATE } from '../command/state-folder.ts';
import { loopbackUrl } from '../run/join.ts';
import { findRunAddress } from '../serve/run-address.ts';
import type { McpInvocation } from './settings.ts';

export type FoundSidecars =
  /** In the order in which they decide. Each may name an agent in its path. */
  | { readonly kind: 'found'; readonly bases: readonly [URL, ...URL[]]; leave(): Promise<unknown> }
  | { readonly kind: 'none'; readonly problems: readonly string[] };

/**
 * Returns the agent's sidecar (of its run or pod), followed by the sidecar that a flag of the server names. So a
 * further policy can only tighten. If the agent has none, returns that of `--join`, a new one with `--policies`, or the
 * one at the default port.
 */
export async function findSidecars(invocation: McpInvocation): Promise<FoundSidecars> {
  const { settings, given, terminal } = invocation;
  const address = terminal.env.FLYBALL_URL || findRunAddress();
  if (address === undefined) return findOfServer(invocation, undefined);
  const ofAgent = await connect(address);
  if (ofAgent.kind === 'none') return ofAgent;
  const [base] = ofAgent.bases;
  // Only flags count, because variables may be inherited from the run.
  const isFlag = (name: 'join' | 'policies' | 'state'): boolean => given.get(name)?.startsWith('--') === true;
  if (!isFlag('policies') && (!isFlag('join') || settings.join?.port === base.port)) {
    const unused = [...given].flatMap(([name, origin]) => (name === 'name' ? [] : [origin]));
    if (unused.length > 0)
      terminal.err(`flyball mcp: the sidecar of the agent decides; not used: ${unused.join(', ')}\n`);
    return ofAgent;
  }
  const state = isFlag('state') || settings.state === NO_STATE ? settings.state : undefined;
  const own = await findOfServer({ ...invocation, settings: { ...settings, state } }, base);
  return own.kind === 'none' ? own : { ...own, bases: [base, ...own.bases] };
}

async function findOfServer(invocation: McpInvocation, ofAgent: URL | undefined): Promise<FoundSidecars> {
  const { policies, join, agent } = invocation.settings;
  if (policies !== undefined) {
    // Loaded lazily: a client starts many servers, and those that join a sidecar do not need it.
    const { startOwnSidecar } = await import('./own-sidecar.ts');
    const own = await startOwnSidecar(invocation, ofAgent);
    return own.kind === 'none' ? own : { ...own, bases: [new URL(own.origin)] };
  }
  if (join?.protocol === 'https:')
    return none(
      `a team server is reached through a relay: start the client under flyball run --join ${join.origin}`,
    );
  const origin = join?.origin ?? DEFAULT_ORIGIN;
  return connect(agent === undefined ? origin : `${origin}/@${agent}`);
}

async function connect(address: string): Promise<FoundSidecars> {
  const base = URL.parse(address);
  if (base === null || loopbackUrl().parse(base.origin).kind === 'invalid')
    return none(`FLYBALL_URL must be an address on this machine, such as ${DEFAULT_ORIGIN}`);
  const fetched = await getView(base, '/v1/about');
  if (fetched.kind === 'answered' && isMap(fetched.body) && 'flyball' in fetched.body)
    return { kind: 'found', bases: [base], leave: () => Promise.resolve() };
  return fetched.kind === 'rejected' && fetched.status === 401
    ? none(`the sidecar at ${base.origin} does not serve this agent: add it to its --agents`)
    : none(
        `no flyball answers at ${base.origin}; start the client under flyball run, start flyball serve, or give --policies PATH`,
      );
}

function none(problem: string): FoundSidecars {
  return { kind: 'none', problems: [problem] };
}
