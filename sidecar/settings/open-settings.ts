// Loads a sidecar's prices and user keys. Local settings take precedence over those from the control plane.

import type { PriceUpdate } from '../../lib/prices/price-update.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { CachedSnapshot } from '../../lib/state-file/cached-snapshot.ts';
import { NO_USER, type WithoutToken } from '../identity/identity.ts';
import { openUserTokens } from '../identity/open-user-tokens.ts';
import type { SidecarTokens } from '../identity/user-tokens.ts';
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
  readonly userTokens: SidecarTokens;
}> {
  if (own.user === NO_USER && own.userKeys === undefined && control === undefined)
    throw new Problem(
      'INVALID',
      `--user ${NO_USER} denies calls without a token, so it requires --user-keys`,
    );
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
  let [tokens, userText] = [ownTokens, ''];
  let withoutToken = toWithoutToken(own, undefined);
  const userTokens: SidecarTokens = {
    get header() {
      return tokens.header;
    },
    get readiness() {
      return tokens.readiness;
    },
    get withoutToken() {
      return withoutToken;
    },
    check: (token) => tokens.check(token),
  };
  if (control === undefined) return { prices, priceIdentity, userTokens };
  const { parseClusterSettings, toClusterTokens } = await import('./cluster-settings.ts');
  control.prices.onChange((update) => takeSent({ update }));
  control.sent.onChange((text) => {
    const cluster = parseClusterSettings(text);
    context.requirePolicy(cluster.withoutPolicy === 'deny');
    withoutToken = toWithoutToken(own, cluster.withoutToken);
    takeSent({ table: cluster.prices, unpricedModels: cluster.unpricedModels });
    // Keep the current verifier, because a new one would have no keys during an identity provider outage.
    if (own.userKeys !== undefined || cluster.userText === userText) return;
    userText = cluster.userText;
    fetching.abort();
    fetching = new AbortController();
    tokens = toClusterTokens(cluster, tokenContext()) ?? ownTokens;
  });
  return { prices, priceIdentity, userTokens };
}

/** The stricter of the sidecar's own settings and the cluster's. */
function toWithoutToken(own: SidecarSettings, cluster: WithoutToken | undefined): WithoutToken | undefined {
  if (own.user === NO_USER) return 'deny';
  return cluster ?? (own.userKeys === undefined ? undefined : 'share');
}
