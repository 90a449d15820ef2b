// Loads a sidecar's prices and user keys. Local settings take precedence over those from the control plane.

import type { PriceUpdate } from '../../lib/prices/price-update.ts';
import type { CachedSnapshot } from '../../lib/state-file/cached-snapshot.ts';
import { openUserTokens } from '../identity/open-user-tokens.ts';
import type { UserTokens } from '../identity/user-tokens.ts';
import {
  openPrices,
  type PriceContext,
  type PriceIdentity,
  type PriceParts,
} from '../protocol/meter/open-prices.ts';
import type { Prices } from '../protocol/meter/prices.ts';
import type { SidecarSettings } from './settings.ts';

type SentByControl = {
  readonly sent: Pick<CachedSnapshot<string>, 'onChange'>;
  readonly prices: Pick<CachedSnapshot<PriceUpdate>, 'onChange'>;
};

/**
 * Loads the prices and user keys.
 * @throws Problem (INVALID) if a local setting is invalid.
 */
export async function openSettings(
  own: SidecarSettings,
  parts: PriceParts,
  control: SentByControl | undefined,
  context: PriceContext & { requirePolicy(needsPolicy: boolean): void },
): Promise<{
  readonly prices: Prices;
  readonly priceIdentity: PriceIdentity;
  readonly userTokens: UserTokens;
}> {
  const { prices, priceIdentity, mergeClusterPrices: takeSent } = await openPrices(own, parts, context);
  let fetching = new AbortController();
  context.lifecycle.onStop('user keys', () => fetching.abort(), 0);
  const tokenContext = () => ({
    egress: context.egress,
    clock: context.clock,
    log: parts.log,
    signal: fetching.signal,
  });
  const ownTokens = await openUserTokens(own, tokenContext());
  if (control === undefined) return { prices, priceIdentity, userTokens: ownTokens };
  const { parseClusterSettings, toClusterTokens } = await import('./cluster-settings.ts');
  let [tokens, userText] = [ownTokens, ''];
  control.prices.onChange((update) => takeSent({ update }));
  control.sent.onChange((text) => {
    const cluster = parseClusterSettings(text);
    context.requirePolicy(cluster.withoutPolicy === 'deny');
    takeSent({ table: cluster.prices, unpricedModels: cluster.unpricedModels });
    // Keep the current verifier, because a new one would have no keys during an identity provider outage.
    if (own.userKeys !== undefined || cluster.userText === userText) return;
    userText = cluster.userText;
    fetching.abort();
    fetching = new AbortController();
    tokens = toClusterTokens(cluster, tokenContext()) ?? ownTokens;
  });
  const userTokens: UserTokens = {
    get header() {
      return tokens.header;
    },
    get readiness() {
      return tokens.readiness;
    },
    check: (token) => tokens.check(token),
  };
  return { prices, priceIdentity, userTokens };
}
