// Chooses which accounts may use a sidecar's HTTP port.

import { isPlainName } from '../../core/call/plain-name.ts';
import { toProxyUrl } from '../../lib/runtime/outbound/egress.ts';
import { OWNER_ONLY } from '../../lib/runtime/sockets/local-peer.ts';
import { isGenericPath } from '../../lib/runtime/url-secrets.ts';
import type { PortAccess } from '../front-ends/http/port-access.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import { findProxy } from '../upstream/upstream-table.ts';
import type { SidecarParts } from './sidecar-parts.ts';

/** Nothing but the agent shares a pod's network namespace. */
const IN_POD: PortAccess = { callers: 'any', agents: 'any', admins: 'any', servesCalls: true };

/** An agent in a container has another account, so calls are open to all accounts unless they could borrow something. */
export function toPortAccess(settings: SidecarSettings, parts: SidecarParts): PortAccess {
  const { accounts = OWNER_ONLY, confirmation, gateway } = parts;
  if (gateway !== undefined)
    return { callers: accounts, agents: accounts, admins: accounts, servesCalls: false };
  if (settings.podState !== undefined) return IN_POD;
  const callers = lendsCredentials(settings, parts) ? accounts : 'any';
  // A listed account may be an agent's, and only the code keeps it from approving its own calls.
  const admins = confirmation?.kind === 'none' ? OWNER_ONLY : accounts;
  return { callers, agents: accounts, admins, servesCalls: true };
}

function lendsCredentials(
  settings: SidecarSettings,
  { heldKeys, joined, outerPids = [], upstreams }: SidecarParts,
): boolean {
  const { httpProxy = '', httpsProxy = '' } = findProxy(settings) ?? {};
  return (
    (heldKeys ?? settings.providerKeys) !== undefined ||
    settings.awsSigning === 'any' ||
    [...upstreams.values(), ...(settings.upstreams?.values() ?? [])].some(mayHaveToken) ||
    [httpProxy, httpsProxy].some((proxy) => URL.parse(toProxyUrl(proxy))?.username) ||
    // The next sidecar sees this process's account, and may lend something to that.
    joined !== undefined ||
    outerPids.length > 0
  );
}

function mayHaveToken({ pathname }: URL): boolean {
  return !isGenericPath(pathname) && !pathname.toLowerCase().split('/').every(isPlainName);
}
