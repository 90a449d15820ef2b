// Plans the etcd writes that publish a set of policies.

import { toSidecarDocuments } from '../../core/policy/sidecar-documents.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import { MAX_POLICIES_BYTES, sizeOf } from '../../lib/wire/policies-message.ts';
import type { StoreChange } from '../store/store.ts';
import { toWriteParts } from '../store/write-parts.ts';
import type { PolicyDocument } from './policy-document.ts';
import {
  type AuditEntry,
  auditKey,
  documentKey,
  HEAD_KEY,
  type PolicyChange,
  type RegistryHead,
  revisionAfter,
} from './registry-layout.ts';

/** Who publishes, and when. `authors` has the author of each policy, if known. */
export type PublicationOrigin = Pick<AuditEntry, 'at' | 'by' | 'lineage'> & {
  readonly authors: ReadonlyMap<string, string>;
};

export type Publication = {
  readonly revision: number;
  /**
   * The writes in order, or none if nothing changes. The policies become active only with the last write, which
   * contains the audit entry and the head.
   */
  readonly writes: readonly (readonly StoreChange[])[];
};

/**
 * Plans the revision after `head`.
 *
 * @throws Problem (TOO_LARGE) if the documents are too many or too large.
 */
export function planPublication(
  head: RegistryHead | undefined,
  documents: readonly PolicyDocument[],
  { authors, ...origin }: PublicationOrigin,
): Publication {
  // A sidecar that cannot receive the policies would lose its connection, and with it all shared limits.
  const bytes = documents
    .flatMap(({ text }) => toSidecarDocuments(text))
    .reduce((sum, text) => sum + sizeOf(text), 0);
  if (bytes > MAX_POLICIES_BYTES) {
    throw new Problem(
      'TOO_LARGE',
      `${documents.length} policies total ${bytes} bytes, but sidecars accept at most ${MAX_POLICIES_BYTES}`,
    );
  }
  const changes = changesBetween(head?.policies ?? {}, documents).map((change): PolicyChange => {
    const by = authors.get(change.policy);
    return by === undefined ? change : { ...change, by };
  });
  // After a restore, publish even without changes. Sidecars may have policies that the backup lacks, and only a higher
  // revision replaces those.
  if (head !== undefined && head.gap === undefined && changes.length === 0)
    return { revision: head.revision, writes: [] };
  const entry: AuditEntry = {
    revision: revisionAfter(head),
    ...origin,
    changes,
    digest: digestOf(documents.map(({ text }) => text)),
    previous: head?.entry ?? '',
  };
  const last = toNewest(entry, Object.fromEntries(documents.map(({ policy, digest }) => [policy, digest])));
  if (toWriteParts(last).length > 1) {
    throw new Problem('TOO_LARGE', `${documents.length} policies exceed the capacity of the registry`);
  }
  const changed = new Set(changes.map(({ policy }) => policy));
  const puts = documents
    .filter(({ policy }) => changed.has(policy))
    .map((document) => put(documentKey(document.policy, document.digest), document.text));
  return { revision: entry.revision, writes: toWriteParts([...last, ...puts]).reverse() };
}

/** Builds the transaction that appends this audit entry and activates these policies. */
export function toNewest(entry: AuditEntry, policies: RegistryHead['policies']): Put[] {
  const { lineage, revision, gap } = entry;
  const text = JSON.stringify(entry);
  const head: RegistryHead = { lineage, revision, entry: digestOf([text]), policies, ...(gap && { gap }) };
  return [put(auditKey(revision), text), put(HEAD_KEY, JSON.stringify(head))];
}

function changesBetween(
  before: RegistryHead['policies'],
  documents: readonly PolicyDocument[],
): PolicyChange[] {
  const left = new Map(Object.entries(before));
  const changes: PolicyChange[] = [];
  for (const { policy, digest } of documents) {
    const from = left.get(policy);
    left.delete(policy);
    if (from !== digest) changes.push({ policy, ...(from !== undefined && { from }), to: digest });
  }
  for (const [policy, from] of left) changes.push({ policy, from });
  return changes;
}

type Put = Extract<StoreChange, { kind: 'put' }>;

function put(key: string, value: string): Put {
  return { kind: 'put', key, value };
}
