// The keys of the policy registry in etcd, below /flyball/v1/registry/:
//
//   head                     which documents are active, and the newest audit entry
//   audit/000000000007       the 7th publication: who, when, what changed. Written once.
//   documents/<policy>/<sha> one version of one policy. Its key is made of its digest, so it never changes.
//
// Each audit entry holds the digest of the previous one, and the head holds that of the newest. So nothing can be
// changed, removed or moved without a trace. A publication is one write of entry and head; unreferenced documents are
// ignored.

import { isMap, mapOf } from '../../core/common/plain-value.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX } from '../store/store.ts';

const ROOT = `${KEY_PREFIX}v1/registry/`;

/** The prefix of all registry keys. */
export const REGISTRY_PREFIX = ROOT;
export const HEAD_KEY = `${ROOT}head`;
export const AUDIT_PREFIX = `${ROOT}audit/`;
export const DOCUMENTS_PREFIX = `${ROOT}documents/`;

/** Returns the key of an audit entry. Keys sort in revision order. */
export function auditKey(revision: number): string {
  return AUDIT_PREFIX + String(revision).padStart(12, '0');
}

/** Returns the key of a policy document. For the format of `policy`, see `PolicyChange`. */
export function documentKey(policy: string, digest: string): string {
  return `${DOCUMENTS_PREFIX}${policy}/${digest}`;
}

/** The change of one policy (KIND/NAMESPACE/NAME, or KIND/NAME), with the digests of its document before and after. */
export type PolicyChange = {
  readonly policy: string;
  /** The digest before the change. Absent for a new policy. */
  readonly from?: string;
  /** The digest after the change. Absent for a deleted policy. */
  readonly to?: string;
  /** The author of this change, if known. */
  readonly by?: string;
};

/** The time between a backup and its restore. Publications in that time are lost. */
export type RecordGap = {
  /** When the backup was taken, in ISO 8601. */
  readonly since: string;
  /** Revision of the next entry. It is higher than every lost revision, which sidecars may still hold. */
  readonly nextRevision: number;
  /** The percentage of each budget that was counted as spent during the gap. */
  readonly spentPercent: number;
};

/** One publication, or one restore. */
export type AuditEntry = {
  /** The revision number. It starts at 1 and increments by one, except after a restore gap. */
  readonly revision: number;
  /** The publisher's wall-clock time, in ISO 8601. */
  readonly at: string;
  /** The actor, as given to the publisher. */
  readonly by: string;
  /** The id of the registry: random, created with its first entry. */
  readonly lineage: string;
  readonly changes: readonly PolicyChange[];
  /** The digest of all documents that are active as of this entry. See `Policies.digest` in control_service.proto. */
  readonly digest: string;
  /** Digest of the previous entry; empty for the first entry. */
  readonly previous: string;
  /** Set in the entry of a restore, which changes no policy. */
  readonly gap?: RecordGap;
};

/** Returns the revision of the entry that follows `entry`, or of the first entry if `entry` is undefined. */
export function revisionAfter(entry: Pick<AuditEntry, 'revision' | 'gap'> | undefined): number {
  return entry?.gap?.nextRevision ?? (entry?.revision ?? 0) + 1;
}

/** Lists the active documents. `gap` is copied from the newest audit entry. */
export type RegistryHead = Pick<AuditEntry, 'lineage' | 'revision' | 'gap'> & {
  /** Digest of the newest entry. */
  readonly entry: string;
  /** Digests of documents by policy. */
  readonly policies: Readonly<Record<string, string>>;
};

/** Parses a stored audit entry; undefined if the text is not one. */
export function readEntry(text: string): AuditEntry | undefined {
  const data = parseJsonMap(text);
  const isEntry =
    hasTexts(data, ['at', 'by', 'lineage', 'digest', 'previous']) &&
    typeof data.revision === 'number' &&
    (data.gap === undefined || isGap(mapOf(data.gap))) &&
    Array.isArray(data.changes) &&
    data.changes.every((change) => hasTexts(mapOf(change), ['policy']));
  return isEntry ? (data as AuditEntry) : undefined; // The cast is safe: each field was checked above.
}

/** Parses the stored head; undefined if the text is not one. */
export function readHead(text: string): RegistryHead | undefined {
  const data = parseJsonMap(text);
  const isHead =
    hasTexts(data, ['lineage', 'entry']) && typeof data.revision === 'number' && isMap(data.policies);
  return isHead ? (data as RegistryHead) : undefined; // The cast is safe: each field was checked above.
}

function isGap({ since, nextRevision, spentPercent }: Readonly<Record<string, unknown>>): boolean {
  return typeof since === 'string' && Number.isSafeInteger(nextRevision) && typeof spentPercent === 'number';
}

function hasTexts(data: Readonly<Record<string, unknown>>, names: readonly string[]): boolean {
  return names.every((name) => typeof data[name] === 'string');
}
