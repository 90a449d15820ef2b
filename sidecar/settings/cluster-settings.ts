// Prices, user keys, and whether an agent needs a policy. In a cluster the control plane sends them, because a pod that
// chose its own could make its calls free or act as any user.

import type { PriceUpdate } from '../../common/prices/price-update.ts';
import { isMap } from '../../core/common/plain-value.ts';
import type { PriceTable } from '../../core/prices/price-table.ts';
import { Problem } from '../../runtime/problem.ts';
import { oneOf } from '../../runtime/setting-parsers.ts';
import { readSettings, type SettingsOf } from '../../runtime/settings.ts';
import type { ProviderContext } from '../identity/provider-tokens.ts';
import { ownKeysUrl, parseUserKeys, toKeysUrl, type UserKeys } from '../identity/user-keys.ts';
import {
  createUserTokens,
  NO_KEYS,
  openUserTokens,
  type TokenSettings,
  type UserTokens,
} from '../identity/user-tokens.ts';
import { openPrices, type PriceContext, type PriceParts } from '../protocol/meter/open-prices.ts';
import { parsePrices } from '../protocol/meter/price-file.ts';
import type { Prices } from '../protocol/meter/prices.ts';
import type { SentSettings } from './sent-settings.ts';
import { SIDECAR_SETTINGS, type SidecarSettings } from './settings.ts';

const { prices, unpricedModels, userKeys, userTokenHeader, userClaim, userIssuer, userAudience } =
  SIDECAR_SETTINGS;
/** Only a control plane can set it. The flag is its key for `readSettings`, and no command has it. */
const withoutPolicy = {
  flag: '--without-policy',
  parser: oneOf(['allow', 'deny'] as const),
  default: 'allow',
  doc: 'What happens to the calls of an agent that no policy selects.',
} as const;
const TEXT_SETTINGS = { withoutPolicy, unpricedModels, userTokenHeader, userClaim, userIssuer, userAudience };

/** The settings by their names under `sidecar` in the chart's values. For a file setting, the file's text is sent. */
export const CLUSTER_SETTINGS = { prices, userKeys, userKeysUrl: userKeys, ...TEXT_SETTINGS };

type ClusterSettings = SettingsOf<typeof TEXT_SETTINGS> & {
  readonly prices: PriceTable | undefined;
  readonly userKeys: UserKeys | undefined;
  /** It wins. It is a value of its own, because earlier versions would refuse all settings for a URL in `userKeys`. */
  readonly userKeysUrl: URL | undefined;
};

/**
 * Parses a JSON object of strings; '' means no settings. Names that this version does not know are ignored. Throws a
 * Problem (INVALID) that names the chart value.
 */
export function parseClusterSettings(json: string): ClusterSettings {
  const given = toTexts(json);
  const flag = new Map(
    Object.entries(TEXT_SETTINGS).map(([name, row]) => [row.flag as string, given.get(name)]),
  );
  const read = readSettings(TEXT_SETTINGS, { flag, env: new Map() });
  if (read.kind === 'invalid') throw new Problem('INVALID', read.problems.map(toValueName).join('; '));
  const [table, keys, url] = [given.get('prices'), given.get('userKeys'), given.get('userKeysUrl')];
  const needsKeys = Object.keys(TEXT_SETTINGS).find((name) => name.startsWith('user') && given.has(name));
  if ((keys ?? url) === undefined && needsKeys !== undefined)
    throw new Problem(
      'INVALID',
      `sidecar.${needsKeys}: users are verified only with sidecar.userKeys; give it too`,
    );
  return {
    ...read.settings,
    prices: table === undefined ? undefined : parsePrices(table, 'in sidecar.prices'),
    userKeys: keys === undefined ? undefined : parseUserKeys(keys, 'in sidecar.userKeys'),
    userKeysUrl:
      url === undefined
        ? undefined
        : toKeysUrl(url, read.settings.userAudience, ['sidecar.userKeysUrl', 'sidecar.userAudience']),
  };
}

function toTexts(json: string): ReadonlyMap<string, string> {
  const invalid = (cause?: unknown): Problem =>
    new Problem('INVALID', 'the settings for sidecars are not a JSON object of strings', cause);
  let raw: unknown;
  try {
    raw = json === '' ? {} : JSON.parse(json);
  } catch (error) {
    throw invalid(error);
  }
  if (!isMap(raw)) throw invalid();
  const texts = new Map<string, string>();
  for (const name of Object.keys(CLUSTER_SETTINGS)) {
    const text = raw[name] ?? '';
    if (typeof text !== 'string') throw invalid();
    if (text !== '') texts.set(name, text);
  }
  return texts;
}

/** Rewrites `--user-claim: …` as `sidecar.userClaim: …`. */
function toValueName(problem: string): string {
  const [name, row] =
    Object.entries(TEXT_SETTINGS).find(([, { flag }]) => problem.startsWith(`${flag}:`)) ?? [];
  return row === undefined ? problem : `sidecar.${name}${problem.slice(row.flag.length)}`;
}

type SentByControl = {
  readonly sent: SentSettings;
  readonly prices: { onChange(activate: (update: PriceUpdate) => void): void };
};

/**
 * Returns the prices and the user token verifier. Each uses this process's own file if there is one, and otherwise the
 * latest settings from the control plane. Throws a Problem (INVALID) if an own file is invalid.
 */
export async function watchClusterSettings(
  own: SidecarSettings,
  parts: PriceParts,
  control: SentByControl | undefined,
  context: PriceContext & { requirePolicy(needsPolicy: boolean): void },
): Promise<{ readonly prices: Prices; readonly userTokens: UserTokens }> {
  const { clock } = context;
  const { prices, takeSent } = await openPrices(own, parts, context);
  control?.prices.onChange((update) => takeSent({ update }));
  let following = new AbortController();
  context.lifecycle.onStop('user keys', () => following.abort(), 0);
  const follow = (url: URL, settings: TokenSettings): UserTokens =>
    followProvider(url, settings, { clock, signal: following.signal, log: parts.log });
  const ownUrl = ownKeysUrl(own);
  const ownTokens = ownUrl === undefined ? await openUserTokens(own, clock) : follow(ownUrl, own);
  let tokens = ownTokens;
  control?.sent.onChange((text) => {
    const cluster = parseClusterSettings(text);
    context.requirePolicy(cluster.withoutPolicy === 'deny');
    takeSent({ table: cluster.prices, unpricedModels: cluster.unpricedModels });
    if (own.userKeys !== undefined) return;
    following.abort();
    following = new AbortController();
    const { userKeys: keys, userKeysUrl: url } = cluster;
    if (url !== undefined) tokens = follow(url, cluster);
    else tokens = keys === undefined ? ownTokens : createUserTokens(cluster, keys, clock);
  });
  const userTokens: UserTokens = {
    get header() {
      return tokens.header;
    },
    check: (token) => tokens.check(token),
  };
  return { prices, userTokens };
}

/** Its code is loaded only now, so the first tokens wait for that. */
function followProvider(url: URL, settings: TokenSettings, context: ProviderContext): UserTokens {
  let tokens: UserTokens | undefined;
  const loading = import('../identity/provider-tokens.ts').then(
    ({ ProviderTokens }) => {
      tokens = new ProviderTokens(url, settings, context);
    },
    (error: unknown) => context.log.error('user keys cannot be fetched: restart this process', { error }),
  );
  return {
    header: settings.userTokenHeader,
    check: (token) => tokens?.check(token) ?? loading.then(() => tokens?.check(token) ?? NO_KEYS),
  };
}
