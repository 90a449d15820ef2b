// Authenticates the callers of a gateway by a valid, unrevoked token or client certificate.

import { unavailable } from '../../../../core/decide/deny.ts';
import type { Denial } from '../../../../core/denial/denial.ts';
import { toClaimMs } from '../../../../core/gateway/own-token.ts';
import { toRevocations } from '../../../../core/stops/revocations.ts';
import { NAME, name } from '../../../../lib/runtime/name-parsers.ts';
import { toProblem } from '../../../../lib/runtime/problem.ts';
import { type WatchOptions, watchFiles } from '../../../../lib/runtime/watched-files.ts';
import type { ActiveRules } from '../../../call/active-rules.ts';
import { denial, identityInvalid, randomJitter } from '../../../call/denials.ts';
import type { AUTH_FAILURES } from '../../../call/outcomes.ts';
import type { Claims } from '../../../identity/claims.ts';
import type { UserTokens } from '../../../identity/user-tokens.ts';
import type { SidecarSettings } from '../../../settings/settings.ts';
import type { GatewayKeys } from '../../../state/gateway-keys.ts';
import { describeForCallers } from '../../../state/sqlite-problem.ts';
import { fieldValue } from '../../../transport/http1/fields.ts';
import type { RequestHead } from '../../../transport/http1/head.ts';
import { TOKEN_HEADER } from '../hop.ts';
import type { GatewaySettings } from '../settings.ts';
import { findKeyToken } from './caller-token.ts';
import type { ClientCertificate } from './client-certificate.ts';
import { parseRevoked } from './revoked-file.ts';
import { SeenTokens } from './seen-tokens.ts';
import { type IssuerCheck, openTokenIssuers, type VerifyToken } from './token-issuers.ts';

/** An authenticated caller. It has either a token or a certificate. */
export type Caller = {
  readonly kind: 'caller';
  readonly user: string;
  /** The token's `jti`, or the certificate's serial number. */
  readonly id: string | undefined;
  /** Empty for a certificate. */
  readonly claims: Claims;
  /** The only agent that the caller may call as; undefined if it may choose. */
  readonly agent?: string | undefined;
  /** The token, which must never be forwarded to an upstream or logged. */
  readonly token?: string;
  readonly certificate?: ClientCertificate;
};

/** Why a request was not authenticated. `detail` is for the caller. */
export type Rejection = {
  readonly kind: 'rejected';
  readonly reason: (typeof AUTH_FAILURES)[number];
  readonly detail: string;
};

/** Returns the client certificate of a request, an error message if it is not valid, or undefined if there is none. */
export type ReadCertificate = () => ClientCertificate | string | undefined;

export type CallerAccess = {
  /** Never rejects. */
  authenticate(request: RequestHead, readCertificate: ReadCertificate): Promise<Caller | Rejection>;
  /** Checks an authenticated caller's credential again, synchronously if its token is cached. Never rejects. */
  recheck(caller: Caller): Rejection | undefined | Promise<Rejection | undefined>;
  isRevoked(caller: Caller): boolean;
  /** Explains why the caller may not call as this agent, whose name is reserved for other tokens; undefined if it may. */
  agentProblem(caller: Caller, agent: string): string | undefined;
  /** Applies the stops that revoke tokens from now on, and calls `changed` after each update of them or of the records. */
  followRevocations(active: Pick<ActiveRules, 'stops' | 'onChange'>, changed: () => void): void;
};

const NO_CREDENTIAL = reject(
  'missing',
  'This gateway requires a token or a client certificate: use your token as the API key, or send it in the flyball-user-token header.',
);
const REVOKED = reject('revoked', "Your access has been revoked: contact the gateway's administrator.");
const KEYS_NOT_RECEIVED = reject(
  'revocations_unknown',
  'This gateway replica does not know which tokens are revoked. If that lasts, ask its administrator to restore its connection to the control plane.',
);
const KEYS_LOST = reject(
  'revocations_unknown',
  'This gateway cannot read which tokens are revoked. Ask its administrator to restore the state folder, or to run flyball accept-loss.',
);

/**
 * Watches the keys and the --revoked file. See `openTokenIssuers` for `sidecarTokens`.
 * @throws Problem (INVALID) if the keys or the file cannot be used.
 */
export async function openCallerAccess(
  settings: SidecarSettings & GatewaySettings,
  watching: WatchOptions,
  sidecarTokens: { readonly current: UserTokens | undefined },
  keys: GatewayKeys,
): Promise<CallerAccess> {
  const { clock } = watching;
  const verify = await openTokenIssuers(settings, watching, sidecarTokens);
  const seen = new SeenTokens(keys, clock);
  let isStopped = toRevocations([], settings.namespace);
  const readRevoked = ([text = '']: readonly (string | undefined)[]) => {
    if (settings.control !== undefined && text.trim() !== '')
      watching.say(
        `warning: ${settings.revoked} applies only to this replica; give every replica the same file, or use flyball revoke --control URL`,
      );
    return parseRevoked(text);
  };
  const listed = await watchFiles([settings.revoked], readRevoked, watching);
  // Match the email address too, because many identity providers use opaque user ids that an administrator does not
  // know.
  const isRevoked = ({ user, id, claims, token }: Caller): boolean =>
    (token !== undefined && keys.index.isRevoked({ id, user, issuedMs: toClaimMs(claims.iat) })) ||
    (id !== undefined && isStopped(id, clock.wallMs())) ||
    listed.current([user, id, claims.email], token);
  return {
    isRevoked,
    followRevocations: (active, changed) => {
      const update = (): void => {
        isStopped = toRevocations(active.stops, settings.namespace);
        changed();
      };
      active.onChange(update);
      keys.onChange(changed);
      update();
    },
    authenticate: async (request, readCertificate) => {
      const found = findCredential(request, readCertificate);
      const caller = typeof found === 'string' ? await callerFromToken(found, verify) : found;
      if (caller.kind === 'rejected') return caller;
      if (isRevoked(caller)) return REVOKED;
      // This includes certificates, because the records also have the caps of their users.
      if (!keys.areKnown) return settings.control === undefined ? KEYS_LOST : KEYS_NOT_RECEIVED;
      return seen.admit(caller)?.then(() => (isRevoked(caller) ? REVOKED : caller), toCapRejection) ?? caller;
    },
    recheck: (caller) => {
      if (isRevoked(caller)) return REVOKED;
      const again = caller.token === undefined ? caller : callerFromToken(caller.token, verify);
      return again instanceof Promise ? again.then(rejectionIn) : rejectionIn(again);
    },
    agentProblem: (caller, agent) =>
      caller.agent === undefined &&
      settings.boundAgents === 'reserved' &&
      keys.index.isReserved(agent, clock.wallMs())
        ? `The agent name ${agent} is reserved for the tokens that were issued for it: choose another name, or ask the gateway's administrator for such a token.`
        : undefined,
  };
}

/** Whether the gateway's state caused the rejection, and not the caller's credential. */
export function isOwnFault({ reason }: Rejection): boolean {
  return reason === 'cap_not_recorded' || reason === 'caps_full' || reason === 'revocations_unknown';
}

/** The response to a rejected request. It invites a retry only if the gateway's state will recover. */
export function toRejectionDenial({ reason, detail }: Rejection): Denial {
  if (reason === 'cap_not_recorded') return unavailable('STATE_NOT_SAVED', randomJitter(), detail);
  if (reason === 'caps_full') return denial('FORBIDDEN', 'TABLE_FULL', detail);
  if (reason === 'revocations_unknown') return unavailable('POLICIES_MISSING', randomJitter(), detail);
  return identityInvalid(detail);
}

function toCapRejection(error: unknown): Rejection {
  const reason = toProblem(error).code === 'EXHAUSTED' ? 'caps_full' : 'cap_not_recorded';
  return reject(reason, `The gateway failed to record your cap: ${describeForCallers(error)}.`);
}

function rejectionIn(result: Caller | Rejection): Rejection | undefined {
  return result.kind === 'rejected' ? result : undefined;
}

/** Returns the request's token, which is not verified yet. Without a token, returns the result of its certificate. */
export function findCredential(
  request: RequestHead,
  readCertificate: ReadCertificate,
): string | Caller | Rejection {
  const inHeader = fieldValue(request.fields, TOKEN_HEADER);
  if (inHeader !== undefined) return inHeader.replace(/^Bearer +/i, '');
  // The API key comes last, because with another credential it belongs to the provider, and may be a JWT too.
  const certificate = readCertificate();
  if (typeof certificate === 'string') return reject('certificate', certificate);
  if (certificate !== undefined)
    return { kind: 'caller', user: certificate.user, id: certificate.serialNumber, claims: {}, certificate };
  return findKeyToken(request) ?? NO_CREDENTIAL;
}

function callerFromToken(
  token: string,
  verify: VerifyToken,
): Caller | Rejection | Promise<Caller | Rejection> {
  const check = verify(token);
  return check instanceof Promise ? check.then((done) => toCaller(token, done)) : toCaller(token, check);
}

function toCaller(token: string, check: IssuerCheck): Caller | Rejection {
  if (check.kind !== 'verified') return reject(check.lacksKey ? 'unknown_key' : 'invalid', check.detail);
  const { user, claims, agent } = check;
  const { jti } = claims;
  if (agent !== undefined && (typeof agent !== 'string' || !NAME.test(agent)))
    return reject('invalid', `The user token names an invalid agent: names consist of ${name().hint}.`);
  return { kind: 'caller', user, id: typeof jti === 'string' ? jti : undefined, claims, agent, token };
}

function reject(reason: Rejection['reason'], detail: string): Rejection {
  return { kind: 'rejected', reason, detail };
}
