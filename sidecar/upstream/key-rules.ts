// Derives from a sidecar's settings the rules for lending a key at one upstream.

import { providerOf } from '../../lib/agent-env/base-urls.ts';
import type { Provider } from '../protocol/providers.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import type { HeldKey } from './keyed-dispatcher.ts';
import type { Upstream } from './upstream.ts';

export type KeyRuleSettings = Pick<SidecarSettings, 'keyRoutes' | 'upstreams'>;

/** Returns the rules for any key that is sent to this upstream. */
export function keyRulesOf(
  { name, origin }: Upstream,
  providers: readonly Provider[],
  { keyRoutes = [], upstreams }: KeyRuleSettings,
): Pick<HeldKey, 'openRoutes' | 'assumedProvider'> {
  const provider = providerOf(providers, name);
  const isAssumed = provider?.url?.origin === origin && !upstreams?.has(provider.name);
  return { openRoutes: keyRoutes, assumedProvider: isAssumed ? provider.name : undefined };
}
