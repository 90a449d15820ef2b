// Reads and verifies the registry. Documents and entries must match their digests. The registry must also be unchanged
// since the last read, or be a later state of the same registry. This detects an etcd that was restored, emptied or
// edited.

import { Problem } from '../../lib/runtime/problem.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import type { Store, StoreEntry } from '../store/store.ts';
import {
  type AuditEntry,
  auditKey,
  documentKey,
  HEAD_KEY,
  type RegistryHead,
  readEntry,
  readHead,
  revisionAfter,
} from './registry-layout.ts';

/** All policies of one revision. */
export type PublishedPolicies = {
  /** The id of the registry. A registry that starts again from empty has a new one. */
  readonly lineage: string;
  /** The revision number, which increases monotonically. */
  readonly revision: number;
  /** Digest of the documents: `Policies.digest` of control_service.proto. */
  readonly digest: string;
  /** One line of JSON for each policy, sorted by policy id. */
  readonly documents: readonly string[];
  /** Set if the policies come from a backup, and nothing was published since the restore. */
  readonly isRestored?: true;
};

/** The active policies, with the head that names them. */
export type RegistryReading = {
  readonly head: RegistryHead;
  /** The etcd revision of the head's key. */
  readonly modRevision: number;
  readonly policies: PublishedPolicies;
};

/** The maximum number of concurrent reads. Starting thousands in one turn of the event loop would delay calls. */
const MAX_CONCURRENT_READS = 64;

/** Reads and verifies the registry against the newest state that it has already read. */
export class RegistryReader {
  readonly #store: Pick<Store, 'read'>;
  #known: RegistryHead | undefined;
  /** The active documents, by digest. */
  #documents = new Map<string, string>();

  constructor(store: Pick<Store, 'read'>) {
    this.#store = store;
  }

  /**
   * Reads the active policies, or returns undefined before the first publication.
   *
   * @throws Problem (CONFLICT) with a message for users if verification fails, or the store's error.
   */
  async read(): Promise<RegistryReading | undefined> {
    const known = this.#known;
    const stored = await this.#headEntry();
    if (stored === undefined) {
      if (known !== undefined) throw toIntegrityProblem(`is empty, but was at revision ${known.revision}`);
      return undefined;
    }
    const head = readHead(stored.value);
    if (head === undefined) throw toIntegrityProblem('has an unreadable head');
    if (known !== undefined) await this.#recognise(known, head);
    const policies = await this.#load(head);
    this.#known = head;
    return { head, modRevision: stored.modRevision, policies };
  }

  /** Reads the head's key, and verifies that no audit entry is newer. */
  async #headEntry(): Promise<StoreEntry | undefined> {
    const stored = await this.#get(HEAD_KEY);
    const next = revisionAfter(stored && readHead(stored.value));
    if ((await this.#get(auditKey(next))) === undefined) return stored;
    // Either a publication happened between the two reads, or the head was moved back.
    const again = await this.#get(HEAD_KEY);
    if (again?.modRevision === stored?.modRevision)
      throw toIntegrityProblem('has audit entries that are newer than its head');
    return this.#headEntry();
  }

  async #get(key: string): Promise<StoreEntry | undefined> {
    const { entries } = await this.#store.read(key);
    return entries.find((entry) => entry.key === key);
  }

  /** Verifies that `head` is the known head or a later state of the same registry, and rejects otherwise. */
  async #recognise(known: RegistryHead, head: RegistryHead): Promise<void> {
    if (head.lineage !== known.lineage) throw toIntegrityProblem('was replaced by a different registry');
    if (head.revision < known.revision) {
      throw toIntegrityProblem(`was rolled back from revision ${known.revision} to ${head.revision}`);
    }
    await this.#entryOf(known);
  }

  /** Reads the audit entry that the head points to. */
  async #entryOf({ revision, entry }: RegistryHead): Promise<AuditEntry> {
    const stored = await this.#get(auditKey(revision));
    const read =
      stored !== undefined && digestOf([stored.value]) === entry ? readEntry(stored.value) : undefined;
    if (read === undefined) throw toIntegrityProblem(`has a missing or modified audit entry ${revision}`);
    return read;
  }

  async #load(head: RegistryHead): Promise<PublishedPolicies> {
    const { lineage, revision } = head;
    const { digest, gap } = await this.#entryOf(head);
    const active = Object.entries(head.policies).sort(([a], [b]) => (a < b ? -1 : 1));
    const documents: string[] = [];
    for (let at = 0; at < active.length; at += MAX_CONCURRENT_READS) {
      const some = active.slice(at, at + MAX_CONCURRENT_READS);
      documents.push(...(await Promise.all(some.map(([policy, sha]) => this.#document(policy, sha)))));
    }
    if (digestOf(documents) !== digest)
      throw toIntegrityProblem(`has active policies that differ from those of revision ${revision}`);
    this.#documents = new Map(active.map(([, sha], i) => [sha, documents[i] ?? '']));
    return { lineage, revision, digest, documents, ...(gap && { isRestored: true }) };
  }

  async #document(policy: string, digest: string): Promise<string> {
    const known = this.#documents.get(digest);
    if (known !== undefined) return known;
    const stored = await this.#get(documentKey(policy, digest));
    if (stored === undefined || digestOf([stored.value]) !== digest) {
      throw toIntegrityProblem(`has a missing or modified document for ${policy}`);
    }
    return stored.value;
  }
}

function toIntegrityProblem(what: string): Problem {
  const advice =
    'keeping the current policies. Run `flyball audit verify`; if etcd was restored or emptied on purpose, restart the control plane as described in docs/help/troubleshooting.md#etcd-lost-its-data';
  return new Problem('CONFLICT', `the registry ${what}: ${advice}`);
}
