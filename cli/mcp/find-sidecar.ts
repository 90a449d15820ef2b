// Which sidecar decides the calls of a stdio server.

import { isMap } from '../../core/policy/finding.ts';
import { readSettings } from '../../runtime/settings.ts';
import { DEFAULT_ORIGIN, SIDECAR_SETTINGS } from '../../sidecar/settings.ts';
import { ask } from '../ask.ts';
import { loopbackUrl } from '../join.ts';
import { findRunAddress } from '../run-address.ts';
import type { McpInvocation } from './settings.ts';

export type FoundSidecar =
  /** `base` may name an agent in its path. */
  | { readonly kind: 'found'; readonly base: URL; leave(): Promise<unknown> }
  | { readonly kind: 'none'; readonly problems: readonly string[] };

/** The first of: that of the agent (its run or pod), `--join`, one of its own with `--policies`, the one at the usual port. */
export function findSidecar(invocation: McpInvocation): Promise<FoundSidecar> {
  const { settings, given, terminal } = invocation;
  const ofAgent = terminal.env.FLYBALL_URL || findRunAddress();
  if (ofAgent !== undefined) {
    const unused = [...given].flatMap(([name, origin]) => (name === 'name' ? [] : [origin]));
    if (unused.length > 0)
      terminal.err(`flyball mcp: the sidecar of the agent decides; not used: ${unused.join(', ')}\n`);
    return connect(ofAgent);
  }
  if (settings.policies !== undefined) return start(invocation);
  const origin = settings.join?.origin ?? DEFAULT_ORIGIN;
  return connect(settings.agent === undefined ? origin : `${origin}/@${settings.agent}`);
}

async function connect(address: string): Promise<FoundSidecar> {
  const base = URL.parse(address);
  if (base === null || loopbackUrl().parse(base.origin).kind === 'invalid')
    return none(`FLYBALL_URL must be an address on this machine, such as ${DEFAULT_ORIGIN}`);
  const asked = await ask(base, '/v1/about');
  if (asked.kind === 'answered' && isMap(asked.body) && 'flyball' in asked.body)
    return { kind: 'found', base, leave: () => Promise.resolve() };
  return asked.kind === 'refused' && asked.status === 401
    ? none(`the sidecar at ${base.origin} does not serve this agent: add it to its --agents`)
    : none(
        `no flyball answers at ${base.origin}; start the client under flyball run, start flyball serve, or give --policies PATH`,
      );
}

async function start({ settings: given, terminal, version }: McpInvocation): Promise<FoundSidecar> {
  // A client starts many servers, and those that join need none of this.
  const { findGovernor } = await import('../command-governor.ts');
  const defaults = readSettings(SIDECAR_SETTINGS, { flag: new Map(), env: new Map() });
  if (defaults.kind === 'invalid') return none(...defaults.problems);
  const settings = { ...defaults.settings, ...given, port: 0, healthPort: 0, summary: 'text' } as const;
  // The base URLs of providers are those of the server, which does not call them through this sidecar.
  const { HOME, XDG_STATE_HOME } = terminal.env;
  const wish = { settings, terminal: { ...terminal, env: { HOME, XDG_STATE_HOME } }, version };
  const governor = await findGovernor(wish, given.agent ?? 'mcp');
  return governor.kind === 'none' ? governor : { ...governor, base: new URL(governor.origin) };
}

function none(...problems: readonly string[]): FoundSidecar {
  return { kind: 'none', problems };
}
