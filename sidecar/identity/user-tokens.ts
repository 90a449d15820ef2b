// Verifies a user by a signed token (RFC 7519) in a request header. A call whose token cannot be verified is denied; it
// is never treated as a call without a token.

import { hash } from 'node:crypto';
import type { JWTVerifyOptions, JWTVerifyResult } from 'jose';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { BUDGET_CLAIM } from '../../core/gateway/own-token.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { ReadinessCheck } from '../../lib/runtime/health-server.ts';
import { type Claims, findClaim, toMember } from './claims.ts';
import type { WithoutToken } from './identity.ts';
import { findUnmetClaim, type RequiredClaims } from './required-claims.ts';
import type { UserKeys } from './user-keys.ts';

/** The identity established by a verified token. */
export type VerifiedUser = { readonly kind: 'verified'; readonly user: string; readonly claims: Claims };

/**
 * The verified user, or the reason for rejection (`refused`). `detail` never quotes the token. `lacksKey` means that
 * other keys might verify it.
 */
export type TokenCheck =
  VerifiedUser | { readonly kind: 'refused'; readonly detail: string; readonly lacksKey?: true };

export interface UserTokens {
  /** The header that carries a token, in lower case. */
  readonly header: string;
  /** The advisory check for `/readyz`; undefined unless the keys are fetched from a URL. */
  readonly readiness?: ReadinessCheck | undefined;
  /**
   * Verifies a token: synchronously if it is cached, otherwise asynchronously. Never rejects.
   *
   * @example
   * ```ts
   * const result = await tokens.check(token);
   * const user = result.kind === 'verified' ? result.user : undefined;
   * ```
   */
  check(token: string): TokenCheck | Promise<TokenCheck>;
}

/** A sidecar's verifier, and what happens to calls without a token. That is undefined if it does not verify users. */
export type SidecarTokens = UserTokens & { readonly withoutToken: WithoutToken | undefined };

export type TokenSettings = {
  readonly userTokenHeader: string;
  readonly userClaim: string;
  readonly userIssuer: string | undefined;
  readonly userAudience: string | undefined;
  readonly userRequiredClaims: RequiredClaims | undefined;
  /** A gateway accepts tokens with a cap, because it enforces it. */
  readonly isGateway?: boolean;
};

/** The tolerated difference between the issuer's clock and this machine's. */
const CLOCK_SKEW_MS = 30_000;

/**
 * The maximum token length. It fits 200 groups with names of 170 characters, and leaves 16 KiB for the request's other
 * headers.
 */
const MAX_TOKEN_LENGTH = 49_152;

/** The size of the cache of verified tokens. The oldest entry is evicted first. */
export const MAX_VERIFIED_TOKENS = 20_000;

/** The number of token characters that count as one cache entry. */
const CHARACTERS_PER_ENTRY = 4_096;

/** Google documents both as the `iss` of its tokens. */
const GOOGLE_ISSUERS = ['https://accounts.google.com', 'accounts.google.com'];

const NO_AUDIENCE =
  'names an audience, but none is configured: set --user-audience, or the chart value sidecar.userAudience in a cluster.';

type KnownToken = { readonly verified: VerifiedUser; readonly endsMs: number; readonly weight: number };

/** jose error codes that a key rotation can cause. */
const KEY_ROTATION_CODES: readonly unknown[] = [
  'ERR_JWKS_NO_MATCHING_KEY',
  'ERR_JWS_SIGNATURE_VERIFICATION_FAILED',
];

/** Creates a token verifier with these keys. */
export function createUserTokens(settings: TokenSettings, keys: UserKeys, clock: Clock): UserTokens {
  return new VerifiedTokens(settings, keys, clock);
}

class VerifiedTokens implements UserTokens {
  readonly header: string;
  readonly #claim: string;
  readonly #issuer: string | undefined;
  readonly #audience: string | undefined;
  readonly #required: RequiredClaims | undefined;
  readonly #keys: UserKeys;
  readonly #options: JWTVerifyOptions;
  readonly #clock: Clock;
  /** Keyed by digest, so that no token stays in memory. */
  readonly #known: BoundedMap<KnownToken>;

  constructor(
    { userTokenHeader, userClaim, userIssuer, userAudience, userRequiredClaims, isGateway }: TokenSettings,
    keys: UserKeys,
    clock: Clock,
  ) {
    this.header = userTokenHeader;
    this.#claim = userClaim;
    this.#issuer = userIssuer;
    this.#audience = userAudience;
    this.#required = userRequiredClaims;
    this.#keys = keys;
    this.#clock = clock;
    this.#known = new BoundedMap(MAX_VERIFIED_TOKENS, ({ weight }) => weight);
    this.#options = {
      ...(isGateway && { crit: { [BUDGET_CLAIM]: true } }),
      clockTolerance: CLOCK_SKEW_MS / 1_000,
      requiredClaims: ['exp'],
      ...(userIssuer === undefined
        ? {}
        : { issuer: GOOGLE_ISSUERS.includes(userIssuer) ? GOOGLE_ISSUERS : userIssuer }),
    };
  }

  check(header: string): TokenCheck | Promise<TokenCheck> {
    const token = header.replace(/^Bearer +/i, '');
    if (token.length > MAX_TOKEN_LENGTH) return rejected(`is longer than ${MAX_TOKEN_LENGTH} characters.`);
    const digest = hash('sha256', token, 'base64');
    const known = this.#known.get(digest);
    if (known === undefined) return this.#verify(token, digest);
    if (this.#clock.wallMs() < known.endsMs) return known.verified;
    this.#known.delete(digest);
    return rejected('has expired.');
  }

  async #verify(token: string, digest: string): Promise<TokenCheck> {
    let result: JWTVerifyResult;
    try {
      const currentDate = new Date(this.#clock.wallMs());
      result = await this.#keys.verify(token, { ...this.#options, currentDate });
    } catch (error) {
      return {
        ...rejected(this.#reasonOf(error)),
        ...(KEY_ROTATION_CODES.includes(mapOf(error).code) && { lacksKey: true }),
      };
    }
    const claims = result.payload;
    const problem = audienceProblem(claims, this.#audience) ?? findUnmetClaim(claims, this.#required);
    if (problem !== undefined) return rejected(problem);
    const named = findClaim(claims, this.#claim);
    if (named === undefined) return rejected(`is missing the claim ${this.#claim}.`);
    const user = typeof named === 'string' ? toMember(named) : undefined;
    if (user === undefined)
      return rejected(`must have a string of 1 to 256 characters in the claim ${this.#claim}.`);
    const { exp = 0 } = result.payload;
    const verified = { kind: 'verified', user, claims } as const;
    const weight = Math.ceil(token.length / CHARACTERS_PER_ENTRY);
    this.#known.set(digest, { verified, endsMs: exp * 1_000 + CLOCK_SKEW_MS, weight });
    return verified;
  }

  /** Returns the reason for rejecting a token. Never uses the error's message, which may quote the token. */
  #reasonOf(error: unknown): string {
    const { code, claim, reason } = error as { code?: unknown; claim?: unknown; reason?: unknown }; // Set by jose.
    switch (code) {
      case 'ERR_JWT_EXPIRED':
        return 'has expired.';
      case 'ERR_JWT_CLAIM_VALIDATION_FAILED':
        return this.#claimReason(claim, reason);
      case 'ERR_JOSE_ALG_NOT_ALLOWED':
      case 'ERR_JOSE_NOT_SUPPORTED':
        return String(error).includes(BUDGET_CLAIM)
          ? 'has a cap, which only a gateway enforces.'
          : 'is signed with an unsupported algorithm.';
      case 'ERR_JWKS_NO_MATCHING_KEY':
        return 'is signed with a key that is not among the user keys.';
      case 'ERR_JWKS_MULTIPLE_MATCHING_KEYS':
        return 'must have a kid header that identifies its signing key.';
      case 'ERR_JWS_SIGNATURE_VERIFICATION_FAILED':
        return 'has an invalid signature.';
      default:
        return 'is not a valid JSON Web Token.';
    }
  }

  #claimReason(claim: unknown, reason: unknown): string {
    const known = ['exp', 'nbf', 'iss'].find((name) => name === claim);
    if (known === undefined) return 'has an invalid claim.';
    if (reason === 'missing') return `is missing the claim ${known}.`;
    if (known === 'nbf') return 'is not valid yet.';
    return known === 'iss'
      ? `is from another issuer. Expected iss "${this.#issuer}".`
      : `has an invalid ${known} claim.`;
  }
}

/**
 * Checks the token's audience. Cognito's access tokens have no `aud` claim, and identify their client in `client_id`
 * instead. A token that names any application comes from an issuer that has several, so it is rejected unless an
 * audience is configured (RFC 7519, 4.1.3).
 */
function audienceProblem(
  { aud, azp, client_id: clientId }: Claims,
  audience: string | undefined,
): string | undefined {
  if (audience === undefined) return (aud ?? clientId ?? azp) === undefined ? undefined : NO_AUDIENCE;
  if (aud === undefined && clientId === undefined) return 'is missing the claim aud.';
  const audiences = aud === undefined ? [clientId] : [aud].flat();
  return audiences.includes(audience) ? undefined : `is for another audience. Expected aud "${audience}".`;
}

function rejected(what: string): TokenCheck {
  return { kind: 'refused', detail: `The user token ${what}` };
}
