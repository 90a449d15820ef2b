// Restores an earlier state of etcd so that replicas and running sidecars can continue. See design/adr/0047-etcd.md.
//
// The restore acquires every claim without an etcd lease, and releases the claims last. So no replica serves a
// half-finished restore.

import { planShard } from '../../core/lease/owner/shard-rules.ts';
import { SHARDS } from '../../core/lease/protocol/shard.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { BOOKS, EtcdApprovalStore, toRestoredBook } from '../approvals/etcd-approval-store.ts';
import { toBackupRecord } from '../backup-status.ts';
import { readCapPolicies } from '../gateway/shared-keys.ts';
import { HEAD_KEY, readHead } from '../history/history-layout.ts';
import { toNewSalt } from '../kube/page/passes.ts';
import {
  CLAIMS,
  CLUSTER_PREFIX,
  claimKey,
  INSTALLATION_KEY,
  OFFSET_KEY,
  readCluster,
} from '../membership/cluster-layout.ts';
import { parseDocuments } from '../registry/policy-document.ts';
import { toNewest } from '../registry/publication.ts';
import { type AuditEntry, revisionAfter } from '../registry/registry-layout.ts';
import { RegistryReader, type RegistryReading } from '../registry/registry-reader.ts';
import { Ownership } from '../shards/ownership.ts';
import { UsageTable } from '../shards/usage-table.ts';
import { toRecoveryStart } from '../stops/stop-layout.ts';
import { isAsRead, KEY_PREFIX, type Reading, type Store, type StoreChange } from '../store/store.ts';
import { toWriteParts } from '../store/write-parts.ts';
import { type Backup, type BackupEntry, isTransient, RESTORE_HOLDER } from './backup.ts';
import { toRestoredUsage } from './restored-usage.ts';

export type RestoreOptions = {
  readonly store: Store;
  readonly clock: Clock;
  /**
   * The backup to restore. If it has no `entries`, etcd already has the data from an etcd snapshot taken at `takenMs`.
   */
  readonly from: Backup | Pick<Backup, 'takenMs'>;
  /** The percentage of each budget that counts as spent since the backup. */
  readonly spentPercent: number;
  /** The actor, for the audit log. */
  readonly by: string;
  /** How long to wait for stopped replicas to leave the member list. The default exceeds their lease TTL. */
  readonly patienceMs?: number;
};

/** The result of a restore. `budgetKeys` is the number of budget buckets that were charged. */
export type Restored = { readonly entry: AuditEntry; readonly budgetKeys: number };

const PATIENCE_MS = 15_000;
const POLL_MS = 250;

/**
 * After a restore, epochs and revisions are derived from the clock at this rate, which outpaces etcd writes and policy
 * publications. This is needed because sidecars accept only values higher than their own, and disconnected sidecars
 * cannot report their values.
 */
const EPOCHS_PER_MS = 1_000;
const MS_PER_REVISION = 10;

/** Writes changes in one transaction and resolves to its revision. */
type Write = (changes: readonly StoreChange[]) => Promise<number>;

/** Prefixes that can have many keys. The revision order of these keys does not matter. */
const UNORDERED = ['use/', 'registry/', 'tasks/', 'task-results/', 'late/', 'gateway/'].map(
  (name) => `${KEY_PREFIX}v1/${name}`,
);

/**
 * Restores a backup.
 *
 * @throws Problem on failure. Nothing has changed if replicas are running (CONFLICT) or the backup is unusable
 * (INVALID). After any other Problem, nothing is served until a restore succeeds.
 */
export async function restore(options: RestoreOptions): Promise<Restored> {
  const { store, clock, from, spentPercent } = options;
  if (from.takenMs > clock.wallMs())
    throw new Problem(
      'INVALID',
      "the backup's timestamp is in the future: check the timestamp and this machine's clock",
    );
  const cluster = await untilStopped(options);
  const registry = await readRegistry('entries' in from ? toReadable(from) : store);
  const published = toPolicies(registry);
  const epoch = await acquireClaims(store, cluster, clock.wallMs());
  const write = toWrite(store, epoch);
  // Read before the backup replaces the verdicts.
  const withdrawn = await readDeniedIds(store);
  if ('entries' in from) await loadBackup(store, write, from);
  await dropTransient(store, write);
  const books = (await store.read(BOOKS)).entries.map((book) => toRestoredBook(book, withdrawn));
  for (const part of toWriteParts(books)) await write(part);
  const policies = [...published, ...(await readCapPolicies(store))];
  let budgetKeys = 0;
  for (let shard = 0; shard < SHARDS; shard++) {
    const wallMs = Math.floor(clock.wallMs());
    const table = new UsageTable(store, new Ownership(shard, epoch));
    // This also deletes the previous owner's handover state, which is stale.
    const { saved } = await table.load(wallMs);
    const { rules } = planShard(policies, shard, registry.head.revision);
    const records = rules.flatMap((rule) => toRestoredUsage(rule, saved, spentPercent, wallMs));
    // A cluster may have spent or returned its lease since the backup. Delete the lease record, so that the hub counts
    // the entire lease as spent.
    await table.save({ forgotten: saved.filter(({ chunk }) => chunk !== undefined), records });
    budgetKeys += records.length;
  }
  const entry = toGapEntry(registry, options);
  await write([
    ...toNewest(entry, registry.head.policies),
    // Web UI links that were revoked after the backup must stay revoked.
    toNewSalt(),
    toRecoveryStart(clock.wallMs()),
    // A backup is recorded only after it has been taken, so it lacks its own record.
    toBackupRecord('saved', from.takenMs),
    // The data now belongs to the installation that starts next, which may be in a new cluster.
    { kind: 'delete', key: INSTALLATION_KEY },
    ...CLAIMS.map((claim): StoreChange => ({ kind: 'delete', key: claimKey(claim) })),
  ]);
  return { entry, budgetKeys };
}

/**
 * Waits until no replica is listed as a member, and returns the membership keys. After an etcd snapshot is restored,
 * its replicas stay listed until their leases expire.
 */
async function untilStopped({ store, clock, patienceMs = PATIENCE_MS }: RestoreOptions): Promise<Reading> {
  const endMs = clock.nowMs() + patienceMs;
  for (; ; await sleep(clock, POLL_MS)) {
    const reading = await store.read(CLUSTER_PREFIX);
    const { size } = readCluster(reading).members;
    if (size === 0) return reading;
    if (clock.nowMs() >= endMs)
      throw new Problem(
        'CONFLICT',
        `the control plane is still running (replicas: ${size}): stop it first; see docs/kubernetes/backup.md#restore-a-backup`,
      );
  }
}

function toReadable({ entries }: Backup): Pick<Store, 'read'> {
  const byKey = new Map(entries.map((entry) => [entry.key, { ...entry, createRevision: 0 }]));
  // The reader only looks up exact keys, not prefixes.
  return { read: async (key) => ({ revision: 0, entries: [byKey.get(key) ?? []].flat() }) };
}

async function readRegistry(store: Pick<Store, 'read'>): Promise<RegistryReading> {
  const reading = await new RegistryReader(store).read().catch((error: unknown) => {
    if (!(error instanceof Problem && error.code === 'CONFLICT')) throw error;
    throw new Problem('INVALID', 'the policy registry in this backup is corrupt: use another backup', error);
  });
  if (reading === undefined)
    throw new Problem('INVALID', 'no Flyball data found in etcd: restore the snapshot into etcd first');
  return reading;
}

function toPolicies({ policies: { documents } }: RegistryReading): Policy[] {
  const message =
    'the backup contains a policy that this version cannot parse: use the same version as the control plane';
  return parseDocuments(documents, () => new Problem('INVALID', message));
}

/** Acquires every claim. Resolves to their common epoch. */
async function acquireClaims(store: Store, cluster: Reading, wallMs: number): Promise<number> {
  const keys = CLAIMS.map(claimKey);
  const entries = new Map(cluster.entries.map((entry) => [entry.key, entry]));
  const offset = Math.max(Math.floor(wallMs) * EPOCHS_PER_MS, readCluster(cluster).offset ?? 0);
  const value = JSON.stringify({ replica: RESTORE_HOLDER, lease: 'none' });
  const written = await store.write(
    keys.map((key) => isAsRead(key, entries.get(key))),
    [
      ...keys.map((key): StoreChange => ({ kind: 'put', key, value })),
      { kind: 'put', key: OFFSET_KEY, value: String(offset) },
    ],
  );
  if (written.kind === 'written') return written.revision;
  throw new Problem(
    'CONFLICT',
    'a replica or another restore has just started: stop it, and run the restore again',
  );
}

function toWrite(store: Store, epoch: number): Write {
  const fence = { kind: 'unchanged', key: claimKey('publisher'), modRevision: epoch } as const;
  return async (changes) => {
    const written = await store.write([fence], changes);
    if (written.kind === 'written') return written.revision;
    throw new Problem('CONFLICT', 'restore aborted: another restore has started');
  };
}

async function readDeniedIds(store: Store): Promise<ReadonlySet<string>> {
  const verdicts = await new EtcdApprovalStore(store).history();
  return new Set(verdicts.filter(({ state }) => state === 'denied').map(({ id }) => id));
}

async function dropTransient(store: Store, write: Write): Promise<void> {
  const keys = (await store.read(KEY_PREFIX)).entries.map(({ key }) => key);
  const dropped = keys.filter((key) => isTransient(key) && !key.startsWith(CLUSTER_PREFIX));
  for (const part of toWriteParts(dropped.map((key) => ({ kind: 'delete', key })))) await write(part);
}

function toGapEntry({ head, policies }: RegistryReading, options: RestoreOptions): AuditEntry {
  const { clock, from, spentPercent, by } = options;
  const revision = revisionAfter(head);
  const nextRevision = Math.max(revision + 1, Math.ceil(clock.wallMs() / MS_PER_REVISION));
  return {
    revision,
    at: new Date(clock.wallMs()).toISOString(),
    by,
    lineage: head.lineage,
    changes: [],
    digest: policies.digest,
    previous: head.entry,
    gap: { since: new Date(from.takenMs).toISOString(), nextRevision, spentPercent },
  };
}

/** Writes the backup to the store, skipping transient keys. Rejects if the store or `write` fails; safe to retry. */
async function loadBackup(store: Pick<Store, 'read'>, write: Write, { entries }: Backup): Promise<void> {
  const old = (await store.read(KEY_PREFIX)).entries.filter(({ key }) => !isTransient(key));
  for (const part of toWriteParts(old.map(({ key }) => ({ kind: 'delete', key })))) await write(part);
  const isUnordered = ({ key }: BackupEntry): boolean => UNORDERED.some((prefix) => key.startsWith(prefix));
  for (const part of toWriteParts(entries.filter(isUnordered).map(toPut))) await write(part);
  const ordered = entries
    .filter((entry) => !isUnordered(entry))
    .sort((a, b) => a.modRevision - b.modRevision);
  const revisions = new Map<number, number>();
  for (const [before, together] of Map.groupBy(ordered, ({ modRevision }) => modRevision)) {
    const puts = together.map((entry) => toPut(entry.key === HEAD_KEY ? rebased(entry, revisions) : entry));
    for (const part of toWriteParts(puts)) revisions.set(before, await write(part));
  }
}

function toPut({ key, value }: BackupEntry): StoreChange {
  return { kind: 'put', key, value };
}

/**
 * The head of the usage history refers to store revisions. This translates them using `revisions`, which maps old
 * revisions to new ones in ascending order.
 */
function rebased(entry: BackupEntry, revisions: ReadonlyMap<number, number>): BackupEntry {
  const head = readHead({ revision: 0, entries: [{ ...entry, createRevision: 0 }] });
  const toNew = (revision: number): number => [...revisions].findLast(([old]) => old <= revision)?.[1] ?? 0;
  const folding = head.folding && { ...head.folding, revision: toNew(head.folding.revision) };
  return { ...entry, value: JSON.stringify({ ...head, folded: 0, folding }) };
}
