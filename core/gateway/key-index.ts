// The key records of one namespace, indexed so that checking a call does not depend on their number.

import type { Policy } from '../policy/policy.ts';
import { toCapPolicies } from './cap-policy.ts';
import {
  type CapRecord,
  isCounted,
  type KeyRecord,
  MAX_RECORDS_OF_KIND,
  nameOf,
  obsoleteAtMs,
  type RecordKind,
  raisesCount,
  supersedes,
  type TokenRecord,
  toRecordName,
} from './key-record.ts';

/** What decides whether a token is revoked. */
export type TokenIdentity = Pick<TokenRecord, 'user' | 'issuedMs'> & { readonly id: string | undefined };

export class KeyIndex {
  readonly namespace: string;
  readonly #records = new Map<string, KeyRecord>();
  readonly #counts = new Map<RecordKind, number>();
  /** These two are derived on demand. */
  #capPolicies: readonly Policy[] | undefined;
  #reservedUntilMs: ReadonlyMap<string, number> | undefined;

  constructor(namespace: string, records: readonly KeyRecord[] = []) {
    this.namespace = namespace;
    this.merge(records);
  }

  get records(): KeyRecord[] {
    return [...this.#records.values()];
  }

  get size(): number {
    return this.#records.size;
  }

  /** The policy that enforces the caps, if there are any. It is the same list until a cap changes. */
  get capPolicies(): readonly Policy[] {
    this.#capPolicies ??= toCapPolicies(
      this.namespace,
      this.records.filter((record) => record.kind === 'cap'),
    );
    return this.#capPolicies;
  }

  /** Whether merging this record would change nothing. */
  covers(record: KeyRecord): boolean {
    return !supersedes(record, this.#records.get(nameOf(record)));
  }

  /** Whether merging this record would raise the count of its kind. */
  isAddition(record: KeyRecord): boolean {
    const known = this.#records.get(nameOf(record));
    return supersedes(record, known) && raisesCount(record, known);
  }

  /** Whether merging this record would keep its kind within MAX_RECORDS_OF_KIND. */
  hasRoomFor(record: KeyRecord): boolean {
    return (
      !this.isAddition(record) || (this.#counts.get(record.kind) ?? 0) < MAX_RECORDS_OF_KIND[record.kind]
    );
  }

  /** Returns the records that were new, or that replaced another. */
  merge(records: readonly KeyRecord[]): KeyRecord[] {
    return records.filter((record) => {
      const name = nameOf(record);
      const known = this.#records.get(name);
      if (!supersedes(record, known)) return false;
      if (known !== undefined) this.#count(known, -1);
      this.#count(record, 1);
      this.#records.set(name, record);
      if (record.kind === 'cap') this.#capPolicies = undefined;
      else this.#reservedUntilMs = undefined;
      return true;
    });
  }

  /** Removes the obsolete records. */
  prune(wallMs: number): void {
    for (const [name, record] of this.#records) {
      if (obsoleteAtMs(record) > wallMs) continue;
      this.#records.delete(name);
      this.#count(record, -1);
    }
  }

  /** A token without a time of issue counts as older than any revocation of its user. */
  isRevoked({ id, user, issuedMs = 0 }: TokenIdentity): boolean {
    if (id !== undefined && this.#records.has(toRecordName('revocation', id))) return true;
    const ofUser = this.#records.get(toRecordName('userRevocation', user));
    return ofUser?.kind === 'userRevocation' && issuedMs <= ofUser.atMs;
  }

  /** Whether a token that is neither expired nor revoked is bound to this agent. */
  isReserved(agent: string, wallMs: number): boolean {
    this.#reservedUntilMs ??= this.#findReserved();
    return (this.#reservedUntilMs.get(agent) ?? 0) > wallMs;
  }

  /** The user's cap; undefined if the user has none, or if it has been removed. */
  capOf(user: string): CapRecord | undefined {
    const record = this.#records.get(toRecordName('cap', user));
    return record?.kind === 'cap' && record.micros !== undefined ? record : undefined;
  }

  #findReserved(): ReadonlyMap<string, number> {
    const untilMs = new Map<string, number>();
    for (const record of this.#records.values()) {
      const binds = record.kind === 'agent' || (record.kind === 'token' && !this.isRevoked(record));
      if (binds && record.agent !== undefined)
        untilMs.set(record.agent, Math.max(record.expiresMs, untilMs.get(record.agent) ?? 0));
    }
    return untilMs;
  }

  #count(record: KeyRecord, added: number): void {
    if (isCounted(record)) this.#counts.set(record.kind, (this.#counts.get(record.kind) ?? 0) + added);
  }
}
