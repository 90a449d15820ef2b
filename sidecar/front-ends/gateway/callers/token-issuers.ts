// Verifies a caller's token with the keys of its issuer: Flyball, the cluster, or an identity provider.

import { AGENT_CLAIM, OWN_ISSUER } from '../../../../core/gateway/own-token.ts';
import { type Watched, type WatchOptions, watchFiles } from '../../../../lib/runtime/watched-files.ts';
import { peekClaims } from '../../../../lib/wire/peek-claims.ts';
import { findClaim } from '../../../identity/claims.ts';
import { ownKeysUrl, parseUserKeys } from '../../../identity/user-keys.ts';
import {
  createUserTokens,
  type TokenCheck,
  type TokenSettings,
  type UserTokens,
} from '../../../identity/user-tokens.ts';
import type { SidecarSettings } from '../../../settings/settings.ts';
import { TOKEN_HEADER } from '../hop.ts';
import { type GatewaySettings, SERVICE_ACCOUNT_AUDIENCE } from '../settings.ts';
import { openServiceAccountTokens } from './service-account-tokens.ts';

/** `agent` is the claim that names the token's agent, which is not validated yet. */
export type IssuerCheck = TokenCheck & { readonly agent?: unknown };

/** Verifies a token: synchronously if it is cached. Never rejects. */
export type VerifyToken = (token: string) => IssuerCheck | Promise<IssuerCheck>;

const ACCOUNT_CLAIM = 'kubernetes.io.serviceaccount.name';

/** The `--user-` settings describe an identity provider's tokens, and do not apply to the other issuers. */
const PLAIN_TOKENS: TokenSettings = {
  userTokenHeader: TOKEN_HEADER,
  userClaim: 'sub',
  userIssuer: undefined,
  userAudience: undefined,
  userRequiredClaims: undefined,
};

const ACCOUNT_PREFIX = 'system:serviceaccount:';

const RESERVED_USER: TokenCheck = {
  kind: 'refused',
  detail: `Only a service account token may name a user that starts with "${ACCOUNT_PREFIX}".`,
};

const NO_KEYS: TokenCheck = {
  kind: 'refused',
  detail:
    'This gateway has no keys to verify this kind of token: ask its administrator which credentials it accepts.',
  lacksKey: true,
};

/**
 * Watches the keys of each issuer. If `--user-keys` is a URL, only `sidecarTokens` fetches it. The sidecar's log and
 * `/readyz` therefore describe the same keys that verify callers.
 * @throws Problem (INVALID) if a file cannot be used.
 */
export async function openTokenIssuers(
  settings: SidecarSettings & GatewaySettings,
  watching: WatchOptions,
  sidecarTokens: Watched<UserTokens | undefined>,
): Promise<VerifyToken> {
  const users = ownKeysUrl(settings) ? sidecarTokens : await watchKeys(settings.userKeys, settings, watching);
  const own = await watchKeys(settings.tokenKeys, PLAIN_TOKENS, { ...watching, isOptional: true });
  if (settings.tokenKeys !== undefined && own.current === undefined)
    watching.say(
      `no key found in ${settings.tokenKeys}: tokens from flyball token are rejected until it has one`,
    );
  const accounts = await openServiceAccounts(settings, watching);
  return (token) => {
    // These claims only select the keys. They are used for nothing else unless those keys verify them.
    const claims = peekClaims(token);
    const account = accounts && findClaim(claims, ACCOUNT_CLAIM);
    const [first, second] = claims.iss === OWN_ISSUER ? [own, users] : [users, own];
    const conclude = (check: TokenCheck): IssuerCheck => {
      if (account !== undefined) return { ...check, agent: account };
      const isReserved =
        accounts !== undefined && check.kind === 'verified' && check.user.startsWith(ACCOUNT_PREFIX);
      return isReserved ? RESERVED_USER : { ...check, agent: claims[AGENT_CLAIM] };
    };
    const check =
      (account === undefined ? (first.current ?? second.current) : accounts)?.check(token) ?? NO_KEYS;
    return check instanceof Promise ? check.then(conclude) : conclude(check);
  };
}

function watchKeys(
  file: string | undefined,
  settings: TokenSettings,
  watching: WatchOptions,
): Promise<Watched<UserTokens | undefined>> {
  return watchFiles(
    [file],
    ([text]) =>
      text === undefined
        ? undefined
        : createUserTokens({ ...settings, isGateway: true }, parseUserKeys(text, file ?? ''), watching.clock),
    watching,
  );
}

async function openServiceAccounts(
  { serviceAccounts: folder, namespace }: SidecarSettings & GatewaySettings,
  watching: WatchOptions,
): Promise<UserTokens | undefined> {
  if (folder === undefined) return undefined;
  return openServiceAccountTokens(
    { folder, namespace, audience: SERVICE_ACCOUNT_AUDIENCE, env: process.env },
    watching,
    {
      warn: (_, fields) => watching.say(`warning: --service-accounts: ${fields?.problem}`),
    },
  );
}
