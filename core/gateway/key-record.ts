// The records about a gateway's keys. None contains a token.
//
// Invariant: of two records with the same name, the one with the higher rank wins, and a record is deleted only once it
// is obsolete. Copies can therefore be merged in any order, and a stale copy never undoes a revocation.

import { CLEAN_ID } from '../call/call.ts';
import { isMap, isNonNegativeInteger, listOf, mapOf } from '../common/plain-value.ts';
import { DAY_MS } from '../common/time-units.ts';
import { MAX_STEPS } from '../policy/value/amount.ts';

export const KEYS_FORMAT = 1;

/** The longest lifetime of a token from `flyball token`. */
export const MAX_TOKEN_DAYS = 3_650;

/** The maximum length of a token's own claims, as JSON. */
export const MAX_CLAIMS_LENGTH = 1_024;

/** The maximum number of records of each kind in a namespace. Tokens therefore cannot use up the room for revocations. */
export const MAX_RECORDS_OF_KIND: Readonly<Record<RecordKind, number>> = {
  token: 100_000,
  agent: 20_000,
  cap: 20_000,
  revocation: 100_000,
  userRevocation: 100_000,
};

/** The longest time for which a record outlasts the tokens that it concerns. */
const RETENTION_MS = 30 * DAY_MS;

export type TokenRecord = {
  readonly kind: 'token';
  readonly id: string;
  readonly user: string;
  readonly agent: string | undefined;
  readonly claims: Readonly<Record<string, string>>;
  /** Who issued the token; undefined if it was recorded only when it was used or revoked. */
  readonly issuer: string | undefined;
  /** Undefined for a token of Flyball 0.6. */
  readonly issuedMs: number | undefined;
  readonly expiresMs: number;
};

/** A user's total budget at a gateway. `micros` is undefined once the cap has been removed. */
export type CapRecord = {
  readonly kind: 'cap';
  readonly user: string;
  readonly micros: number | undefined;
  readonly atMs: number;
};

type Authored = { readonly by: string; readonly atMs: number };

export type KeyRecord =
  | TokenRecord
  | CapRecord
  /** Revokes the token with this id, which expires at `expiresMs`. */
  | (Authored & { readonly kind: 'revocation'; readonly id: string; readonly expiresMs: number })
  /** Revokes the user's tokens that were issued until `atMs`. */
  | (Authored & { readonly kind: 'userRevocation'; readonly user: string })
  /** Reserves the name of an agent for the tokens of a service account or an identity provider. */
  | { readonly kind: 'agent'; readonly agent: string; readonly expiresMs: number };

export type RecordKind = KeyRecord['kind'];

/** The name of the record of this kind about a token id, a user or an agent. */
export function toRecordName(kind: RecordKind, subject: string): string {
  return `${kind}/${subject}`;
}

export function nameOf(record: KeyRecord): string {
  if (record.kind === 'agent') return toRecordName(record.kind, record.agent);
  return toRecordName(record.kind, 'id' in record ? record.id : record.user);
}

/** Whether `record` replaces `known`, the record with the same name, if there is one. */
export function supersedes(record: KeyRecord, known: KeyRecord | undefined): boolean {
  return known === undefined || rankOf(record) > rankOf(known);
}

function rankOf(record: KeyRecord): number {
  if (record.kind === 'token') return record.issuer === undefined ? 0 : 1;
  return 'expiresMs' in record ? record.expiresMs : record.atMs;
}

/** Whether the record counts toward MAX_RECORDS_OF_KIND. A removed cap does not, so that removing one makes room. */
export function isCounted(record: KeyRecord): boolean {
  return record.kind !== 'cap' || record.micros !== undefined;
}

/** Whether `record` raises the count of its kind if it replaces `known`. Changing or removing a cap never does. */
export function raisesCount(record: KeyRecord, known: KeyRecord | undefined): boolean {
  return isCounted(record) && (known === undefined || !isCounted(known));
}

/**
 * The time after which the record has no effect, and may be deleted. A cap outlasts the tokens of its user. An expired
 * token is listed for no longer than it was valid, so that short lifetimes need no more room than long ones.
 */
export function obsoleteAtMs(record: KeyRecord): number {
  if (record.kind === 'cap' && record.micros !== undefined) return Number.MAX_SAFE_INTEGER;
  if (!('expiresMs' in record)) return record.atMs + MAX_TOKEN_DAYS * DAY_MS + RETENTION_MS;
  if (record.kind !== 'token' || record.issuedMs === undefined) return record.expiresMs + RETENTION_MS;
  return record.expiresMs + Math.min(RETENTION_MS, Math.max(DAY_MS, record.expiresMs - record.issuedMs));
}

/** The part of these records that a gateway needs. Of tokens, it needs only those that reserve an agent's name. */
export function toEnforced(records: readonly KeyRecord[]): KeyRecord[] {
  return records.flatMap<KeyRecord>((record) => {
    if (record.kind !== 'token') return record;
    return record.agent === undefined ? [] : { ...record, claims: {}, issuer: undefined };
  });
}

const SHORTER_TOKENS = 'issue tokens with fewer --days, so that their records expire sooner';

/** For each kind: its table in docs/reference/bounds.md, what its records are, and how to go without another. */
const TABLES = {
  token: ['tokens', 'token records', SHORTER_TOKENS],
  agent: ['tokens', 'reserved agent names', 'a name is freed 60 days after its last use'],
  cap: [
    'caps',
    'caps',
    'remove one with flyball token USER --budget none, or limit further users with a policy',
  ],
  revocation: [
    'revocations',
    'revoked tokens',
    'revoke the user instead, or list the token in the file of --revoked',
  ],
  userRevocation: ['revocations', 'revoked users', 'list the user in the file of --revoked'],
} as const satisfies Record<RecordKind, readonly [table: string, what: string, fix: string]>;

/** The table that holds records of this kind. */
export function tableOf(kind: RecordKind): (typeof TABLES)[RecordKind][0] {
  return TABLES[kind][0];
}

/** The message for a store that has the maximum number of records of this kind. */
export function describeFull(kind: RecordKind): string {
  const [, what, fix] = TABLES[kind];
  return `the maximum of ${MAX_RECORDS_OF_KIND[kind]} ${what} has been reached: ${fix}`;
}

/** The valid records in a list. */
export function parseKeyRecords(data: unknown): KeyRecord[] {
  return listOf(data).flatMap((each) => parseKeyRecord(each) ?? []);
}

/** Validates a record, and drops unknown fields. Undefined if it is invalid, or of a kind that this version lacks. */
export function parseKeyRecord(data: unknown): KeyRecord | undefined {
  const fields = mapOf(data);
  const { kind, id, user, agent, by, atMs, expiresMs } = fields;
  const author = isName(by) && isNonNegativeInteger(atMs) ? { by, atMs } : undefined;
  switch (kind) {
    case 'token':
      return parseToken(fields);
    case 'cap':
      return parseCap(fields);
    case 'revocation':
      return author && isName(id) && isNonNegativeInteger(expiresMs)
        ? { kind, id, ...author, expiresMs }
        : undefined;
    case 'userRevocation':
      return author && isName(user) ? { kind, user, ...author } : undefined;
    case 'agent':
      return isName(agent) && isNonNegativeInteger(expiresMs) ? { kind, agent, expiresMs } : undefined;
    default:
      return undefined;
  }
}

function parseCap({ user, micros, atMs }: Readonly<Record<string, unknown>>): CapRecord | undefined {
  const isValid = isName(user) && isNonNegativeInteger(atMs) && isAbsentOr(micros, isAmount);
  return isValid ? { kind: 'cap', user, micros, atMs } : undefined;
}

function parseToken(fields: Readonly<Record<string, unknown>>): TokenRecord | undefined {
  const { id, user, agent, claims, issuer, issuedMs, expiresMs } = fields;
  const hasNames = isName(id) && isName(user) && isAbsentOr(agent, isName) && isAbsentOr(issuer, isName);
  const hasTimes = isAbsentOr(issuedMs, isNonNegativeInteger) && isNonNegativeInteger(expiresMs);
  return hasNames && hasTimes && isClaims(claims)
    ? { kind: 'token', id, user, agent, claims, issuer, issuedMs, expiresMs }
    : undefined;
}

function isName(value: unknown): value is string {
  return typeof value === 'string' && CLEAN_ID.test(value);
}

function isAmount(value: unknown): value is number {
  return isNonNegativeInteger(value) && value <= MAX_STEPS;
}

function isClaims(value: unknown): value is TokenRecord['claims'] {
  return (
    isMap(value) && Object.values(value).every(isName) && JSON.stringify(value).length <= MAX_CLAIMS_LENGTH
  );
}

function isAbsentOr<Value>(
  value: unknown,
  isValid: (value: unknown) => value is Value,
): value is Value | undefined {
  return value === undefined || isValid(value);
}
