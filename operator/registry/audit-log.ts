// Exports and verifies the audit log of the registry. Each line is a stored value: first the audit entries in order,
// then the documents that they refer to, then the head. An exported file can therefore be verified just like etcd
// itself.

import { digestOf } from '../../lib/wire/digest.ts';
import type { Store } from '../store/store.ts';
import {
  type AuditEntry,
  REGISTRY_PREFIX,
  type RegistryHead,
  readEntry,
  readHead,
  revisionAfter,
} from './registry-layout.ts';

/**
 * Returns a consistent snapshot of the registry, one value per line.
 *
 * @throws If the store operation fails.
 */
export async function readAuditLog(store: Pick<Store, 'read'>): Promise<string[]> {
  const { entries } = await store.read(REGISTRY_PREFIX);
  // Flyball never writes line feeds, so a value that has one was modified by another writer. Its digest still reveals
  // the change after this replacement.
  return entries.map(({ value }) => value.replaceAll('\n', ' '));
}

/** Extracts the audit entries from `lines`, in order. */
export function entriesOf(lines: readonly string[]): AuditEntry[] {
  return lines.flatMap((line) => readEntry(line) ?? []);
}

/**
 * The result of verifying the audit log. `newest` is the digest of the newest entry. Keeping a copy of it elsewhere
 * lets users prove that no earlier entry was rewritten.
 */
export type AuditVerdict =
  | { readonly kind: 'unbroken'; readonly entries: number; readonly newest: string }
  /** Nothing was published, or everything was deleted. */
  | { readonly kind: 'empty' }
  /** `problem` names the first broken link of the chain. */
  | { readonly kind: 'broken'; readonly problem: string };

/** Walks the chain from the first entry to the head, and checks that every document it names exists. */
export function verifyAuditLog(lines: readonly string[]): AuditVerdict {
  if (lines.length === 0) return { kind: 'empty' };
  const documents = new Set(lines.map((line) => digestOf([line])));
  const links = lines.flatMap((line) => {
    const entry = readEntry(line);
    return entry === undefined ? [] : [{ entry, digest: digestOf([line]) }];
  });
  const active = new Map<string, string>();
  let previous = '';
  for (const [i, { entry, digest }] of links.entries()) {
    const problem =
      misplaced(entry, revisionAfter(links[i - 1]?.entry), links) ??
      unlinked(entry, links[i - 1]) ??
      lostDocument(entry, documents);
    if (problem !== undefined) return { kind: 'broken', problem };
    for (const { policy, to } of entry.changes) {
      if (to === undefined) active.delete(policy);
      else active.set(policy, to);
    }
    previous = digest;
  }
  const head = lines.map(readHead).find((found) => found !== undefined);
  const problem = wrongHead(head, links.at(-1), active);
  return problem === undefined
    ? { kind: 'unbroken', entries: links.length, newest: previous }
    : { kind: 'broken', problem };
}

type Link = { readonly entry: AuditEntry; readonly digest: string };

function misplaced({ revision }: AuditEntry, expected: number, links: readonly Link[]): string | undefined {
  if (revision === expected) return undefined;
  return links.some(({ entry }) => entry.revision === expected)
    ? `entries are out of order: expected entry ${expected}, found entry ${revision}`
    : missing(expected);
}

function missing(revision: number): string {
  return `entry ${revision} is missing or corrupt`;
}

function unlinked({ revision, previous }: AuditEntry, before: Link | undefined): string | undefined {
  return previous === (before?.digest ?? '')
    ? undefined
    : `entry ${revision} does not link to entry ${before?.entry.revision ?? 0}: one of them was modified`;
}

function lostDocument({ revision, changes }: AuditEntry, documents: ReadonlySet<string>): string | undefined {
  const lost = changes.find(({ to }) => to !== undefined && !documents.has(to));
  return lost && `the document of ${lost.policy} at entry ${revision} is missing or was modified`;
}

function wrongHead(
  head: RegistryHead | undefined,
  newest: Link | undefined,
  active: ReadonlyMap<string, string>,
): string | undefined {
  if (head === undefined) return 'the head, which points to the newest entry, is missing or corrupt';
  const revision = newest?.entry.revision ?? 0;
  if (head.revision > revision) return missing(revisionAfter(newest?.entry));
  if (head.revision < revision)
    return `the head points to entry ${head.revision}, but entry ${revision} is newer`;
  if (head.entry !== newest?.digest)
    return `entry ${revision} was modified: its digest does not match the head`;
  const policies = Object.entries(head.policies);
  const hasSamePolicies =
    policies.length === active.size && policies.every(([policy, digest]) => active.get(policy) === digest);
  const isSame = head.lineage === newest.entry.lineage && revisionAfter(head) === revisionAfter(newest.entry);
  return hasSamePolicies && isSame
    ? undefined
    : `the head was modified: its active policies differ from those of entry ${revision}`;
}
