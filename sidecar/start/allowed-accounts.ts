// Chooses which accounts may use a sidecar's ports.

import { isUnderCapture } from '../../lib/agent-env/capture-variables.ts';
import { isSecretPath } from '../../lib/agent-env/upstream-url.ts';
import { isLoopback } from '../../lib/runtime/loopback.ts';
import { toProxyUrl } from '../../lib/runtime/outbound/egress.ts';
import { OWNER_ONLY } from '../../lib/runtime/sockets/local-peer.ts';
import { hostOf } from '../front-ends/hosts/destination.ts';
import type { PortAccess } from '../front-ends/http/port-access.ts';
import { OTHER_SERVICE, PROVIDERS } from '../protocol/providers.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import { parseTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { findProxy } from '../upstream/upstream-table.ts';
import type { SidecarParts } from './sidecar-parts.ts';

type AccessParts = Pick<
  SidecarParts,
  'accounts' | 'confirmation' | 'gateway' | 'heldKeys' | 'joined' | 'outerPids'
>;

/** Nothing but the agent shares a pod's network namespace. */
const IN_POD: PortAccess = { callers: 'any', agents: 'any', admins: 'any', servesCalls: true };

/** An agent in a container has another account, so calls are open to all accounts unless they could borrow something. */
export function toPortAccess(
  settings: SidecarSettings,
  parts: AccessParts,
  upstreams: readonly Upstream[],
): PortAccess {
  const { accounts = OWNER_ONLY, confirmation, gateway } = parts;
  if (gateway !== undefined)
    return { callers: accounts, agents: accounts, admins: accounts, servesCalls: false };
  if (settings.podState !== undefined) return IN_POD;
  const isClosed =
    lendsCredentials(settings, parts, upstreams) || mayForwardToSidecar(settings, parts, upstreams);
  const callers = isClosed ? accounts : 'any';
  // A listed account may be an agent's, and only the code keeps it from approving its own calls.
  const admins = confirmation?.kind === 'none' ? OWNER_ONLY : accounts;
  return { callers, agents: accounts, admins, servesCalls: true };
}

function lendsCredentials(
  settings: SidecarSettings,
  { heldKeys }: AccessParts,
  upstreams: readonly Upstream[],
): boolean {
  return (
    (heldKeys ?? settings.providerKeys) !== undefined ||
    settings.awsSigning === 'any' ||
    upstreams.some(hasSecretPath) ||
    proxiesOf(settings).some(({ username }) => username !== '')
  );
}

function hasSecretPath({ paths, service }: Upstream): boolean {
  return isSecretPath(paths.base, service === OTHER_SERVICE ? 'tool' : 'model');
}

/**
 * The next sidecar sees this process's account, and may lend something to that. The registry is not enough to find it: it
 * may start later, or have another state folder, and a gateway's relay is never registered.
 */
function mayForwardToSidecar(
  settings: SidecarSettings,
  { joined, outerPids = [] }: AccessParts,
  upstreams: readonly Upstream[],
): boolean {
  return (
    joined !== undefined ||
    outerPids.length > 0 ||
    isUnderCapture(process.env) ||
    upstreams.some(looksLikeSidecar) ||
    proxiesOf(settings).some((proxy) => isLoopback(hostOf(proxy)))
  );
}

function looksLikeSidecar({ origin, paths }: Upstream): boolean {
  if (!isLoopback(hostOf(new URL(origin)))) return false;
  const target = parseTarget(PROVIDERS, 'GET', paths.base);
  return target.kind === 'own' ? (target.agent ?? target.run) !== undefined : target.kind === 'upstream';
}

function proxiesOf(settings: SidecarSettings): URL[] {
  const { httpProxy = '', httpsProxy = '' } = findProxy(settings) ?? {};
  return [httpProxy, httpsProxy].flatMap((proxy) => URL.parse(toProxyUrl(proxy)) ?? []);
}
