// The settings that the control plane sends in a cluster: prices, user keys, and whether an agent needs a policy. A pod
// may not choose these itself, because it could then make its calls free or act as any user.

import { isMap } from '../../core/common/plain-value.ts';
import type { PriceTable } from '../../core/prices/price-table.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { oneOf } from '../../lib/runtime/setting-parsers.ts';
import { readSettings, type SettingsOf } from '../../lib/runtime/settings.ts';
import type { WithoutToken } from '../identity/identity.ts';
import { type ProviderContext, ProviderTokens } from '../identity/provider-tokens.ts';
import { parseUserKeys, toKeysUrl, type UserKeys } from '../identity/user-keys.ts';
import { createUserTokens, type UserTokens } from '../identity/user-tokens.ts';
import { parsePrices } from '../protocol/meter/price-file.ts';
import { SIDECAR_SETTINGS } from './settings.ts';

const {
  prices,
  unpricedModels,
  userKeys,
  userTokenHeader,
  userClaim,
  userIssuer,
  userAudience,
  userRequiredClaims,
} = SIDECAR_SETTINGS;
/** Only the control plane can set this. The flag name is just a key for `readSettings`; no command accepts it. */
const withoutPolicy = {
  flag: '--without-policy',
  parser: oneOf(['allow', 'deny'] as const),
  default: 'allow',
  doc: 'How to handle calls from an agent that no policy selects.',
} as const;
/** The cluster's form of `--user none`. */
const withoutToken = {
  flag: '--without-token',
  parser: oneOf(['share', 'deny'] as const),
  default: 'share',
  doc: 'How to handle calls without a user token.',
} as const;
const TEXT_SETTINGS = {
  withoutPolicy,
  withoutToken,
  unpricedModels,
  userTokenHeader,
  userClaim,
  userIssuer,
  userAudience,
  userRequiredClaims,
};

/**
 * The settings, keyed by their names under `sidecar` in the Helm chart values. If a setting names a file, the file's
 * content is sent.
 */
export const CLUSTER_SETTINGS = { prices, userKeys, userKeysUrl: userKeys, ...TEXT_SETTINGS };

type ClusterSettings = Omit<SettingsOf<typeof TEXT_SETTINGS>, 'withoutToken'> & {
  /** How calls without a token are handled, or undefined if there are no user keys. */
  readonly withoutToken: WithoutToken | undefined;
  readonly prices: PriceTable | undefined;
  readonly userKeys: UserKeys | undefined;
  /** Takes precedence over `userKeys`. */
  readonly userKeysUrl: URL | undefined;
  /** The user settings in serialized form, for detecting changes. */
  readonly userText: string;
};

/**
 * Parses a JSON object of strings; '' means no settings. Unknown names are ignored.
 * @throws Problem (INVALID) if a setting is invalid. The message names the chart value.
 */
export function parseClusterSettings(json: string): ClusterSettings {
  const given = toTexts(json);
  const flag = new Map(
    Object.entries(TEXT_SETTINGS).map(([name, row]) => [row.flag as string, given.get(name)]),
  );
  const read = readSettings(TEXT_SETTINGS, { flag, env: new Map() });
  if (read.kind === 'invalid') throw new Problem('INVALID', read.problems.map(toValueName).join('; '));
  const [table, keys, url] = [given.get('prices'), given.get('userKeys'), given.get('userKeysUrl')];
  const hasKeys = (keys ?? url) !== undefined;
  const needsKeys = Object.keys(TEXT_SETTINGS).find((name) =>
    name === 'withoutToken' ? given.get(name) === 'deny' : name.startsWith('user') && given.has(name),
  );
  if (!hasKeys && needsKeys !== undefined)
    throw new Problem('INVALID', `sidecar.${needsKeys} requires sidecar.userKeys to verify users`);
  return {
    ...read.settings,
    withoutToken: hasKeys ? read.settings.withoutToken : undefined,
    userText: JSON.stringify([...given].filter(([name]) => name.startsWith('user'))),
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
    new Problem('INVALID', 'the sidecar settings must be a JSON object with string values', cause);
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

/** Creates a token verifier from the cluster settings. Returns undefined if they include no keys. */
export function toClusterTokens(cluster: ClusterSettings, context: ProviderContext): UserTokens | undefined {
  if (cluster.userKeysUrl !== undefined) return new ProviderTokens(cluster.userKeysUrl, cluster, context);
  return cluster.userKeys && createUserTokens(cluster, cluster.userKeys, context.clock);
}
