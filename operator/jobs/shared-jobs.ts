// The open jobs of all namespaces, in the store of the control plane. Every replica serves all of them.

import {
  ABANDONED_MS,
  decisionOf,
  JOB_LIFETIME_MS,
  type Job,
  NOTE_LIFETIME_MS,
} from '../../core/jobs/job.ts';
import {
  type Closing,
  type JobStore,
  MAX_EXPIRED_PER_CALL,
  type PutResult,
} from '../../core/jobs/job-store.ts';
import { type OpenJob, toOpenJobs } from '../../core/jobs/open-job.ts';
import { formatJob, parseJob } from '../../core/jobs/parse-job.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import { toQueueWrites } from '../shards/correction-queue.ts';
import {
  deleteUnchanged,
  isAsRead,
  MAX_WRITE_CHANGES,
  type Store,
  type StoreChange,
  type StoreEntry,
} from '../store/store.ts';
import { type JobEntryKind, prefixOf, readDated, toDatedPut } from './job-layout.ts';
import { NamespaceQuota } from './namespace-quota.ts';

/** How long the record of a closed job is kept. Sidecars retry a write every few seconds. */
const CLOSED_MS = 15 * 60_000;

/**
 * Jobs may exceed the quota by this factor. This leaves room for calls that were allowed just below the quota, and for
 * calls that no limit counts.
 */
const HARD_QUOTA = 2;

type ReadKey = { readonly key: string; readonly entry: StoreEntry | undefined };

/** The current entries of one job. */
type JobEntries = { readonly open: ReadKey; readonly closed: ReadKey };

/**
 * Stores the open jobs of all namespaces.
 *
 * @throws From any method, if the store operation fails.
 */
export class SharedJobs {
  readonly #store: Store;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #log: Log;
  #jobs = new NamespaceQuota();
  #notes = new NamespaceQuota();
  /** The start time of each job found in the last sweep, by key. */
  #started = new Map<string, { readonly modRevision: number; readonly startedMs: number }>();

  constructor(store: Store, clock: Pick<Clock, 'wallMs'>, log: Log) {
    this.#store = store;
    this.#clock = clock;
    this.#log = log;
  }

  /** The store of one namespace. Keys must match JOB_STORE_KEY. */
  forNamespace(namespace: string): JobStore {
    const read = (kind: JobEntryKind, key: string) => this.#read(prefixOf(kind, namespace) + key);
    const entriesOf = async (key: string): Promise<JobEntries> => {
      // Order matters: a job that is closed between the two reads must be seen as closed.
      const open = await read('jobs', key);
      return { open, closed: await read('closed', key) };
    };
    return {
      capacity: () => this.#capacity(prefixOf('jobs', namespace)),
      put: async (key, job) => this.#put(await entriesOf(key), job, prefixOf('jobs', namespace)),
      get: async (key) => parseJob((await read('jobs', key)).entry?.value ?? ''),
      close: async (closing) => this.#close(await entriesOf(closing.key), closing),
      remember: (key, note) => this.#remember(prefixOf('notes', namespace), key, note),
      recall: async (key) => {
        const { note } = readDated((await read('notes', key)).entry);
        return typeof note === 'string' ? note : undefined;
      },
    };
  }

  /** The open jobs of all namespaces. */
  async list(): Promise<OpenJob[]> {
    return toOpenJobs((await this.#readAll('jobs')).flatMap(({ value }) => parseJob(value) ?? []));
  }

  /** Loads the writes of other replicas. Call it every few seconds. */
  async refresh(): Promise<void> {
    const [jobs, notes] = await Promise.all([this.#readAll('jobs'), this.#readAll('notes')]);
    [this.#jobs, this.#notes] = [toQuota(jobs), toQuota(notes)];
    // Parse only what has changed: thousands of jobs would hold up the calls of sidecars.
    const startOf = ({ key, value, modRevision }: StoreEntry) => {
      const known = this.#started.get(key);
      if (known?.modRevision === modRevision) return known;
      return { modRevision, startedMs: parseJob(value)?.startedMs ?? Number.POSITIVE_INFINITY };
    };
    this.#started = new Map(jobs.map((entry) => [entry.key, startOf(entry)]));
  }

  /** Deletes expired entries. One replica should call it every few minutes. */
  async prune(): Promise<void> {
    const nowMs = this.#clock.wallMs();
    const olderThan = async (kind: JobEntryKind, ageMs: number): Promise<StoreEntry[]> =>
      (await this.#readAll(kind)).filter((entry) => Number(readDated(entry).wallMs) < nowMs - ageMs);
    const abandoned = (await this.#readAll('jobs')).filter(
      ({ value }) => (parseJob(value)?.startedMs ?? nowMs) < nowMs - ABANDONED_MS,
    );
    const old = [...(await olderThan('closed', CLOSED_MS)), ...(await olderThan('notes', NOTE_LIFETIME_MS))];
    await deleteUnchanged(this.#store, [...old, ...abandoned]);
    if (abandoned.length > 0)
      this.#log.warn(
        'deleted jobs that were open for 90 days: their estimates are not in the usage history',
        {
          count: abandoned.length,
        },
      );
  }

  async #capacity(prefix: string): ReturnType<JobStore['capacity']> {
    const untilMs = this.#clock.wallMs() - JOB_LIFETIME_MS;
    const keys = [...this.#started]
      .filter(([key, { startedMs }]) => startedMs <= untilMs && key.startsWith(prefix))
      .slice(0, MAX_EXPIRED_PER_CALL);
    const found = await Promise.all(keys.map(([key]) => this.#read(key)));
    const expired = found.flatMap(({ key, entry }) => {
      const job = parseJob(entry?.value ?? '');
      return job !== undefined && job.startedMs <= untilMs ? [{ key: key.slice(prefix.length), job }] : [];
    });
    return { hasRoom: this.#jobs.usedFraction(prefix) < 1, expired };
  }

  async #put({ open, closed }: JobEntries, job: Job, prefix: string): Promise<PutResult> {
    if (readDated(closed.entry).decision === decisionOf(job)) return { kind: 'stored' };
    const earlier = parseJob(open.entry?.value ?? '');
    if (earlier !== undefined)
      return decisionOf(earlier) === decisionOf(job) ? { kind: 'stored' } : { kind: 'taken', job: earlier };
    if (this.#jobs.usedFraction(prefix) >= HARD_QUOTA)
      return { kind: 'refused', reason: 'too many jobs are open' };
    // Clamp the start time: a job with a future timestamp would never expire.
    const value = formatJob({ ...job, startedMs: Math.min(job.startedMs, Math.ceil(this.#clock.wallMs())) });
    await this.#write({ open, closed }, [{ kind: 'put', key: open.key, value }]);
    this.#jobs.set(open.key, value);
    return { kind: 'stored' };
  }

  /**
   * Closes a job. If a sidecar gets no reply, it settles its open reservation at the estimate and retries the claim,
   * this time with corrections. So the corrections of a retry are queued if the first attempt had none.
   */
  async #close({ open, closed }: JobEntries, { decision, claim, corrections }: Closing): Promise<boolean> {
    const before = readDated(closed.entry);
    const job = parseJob(open.entry?.value ?? '');
    const isOpen = job !== undefined && decisionOf(job) === decision && before.decision !== decision;
    const isRepeated = before.claim === claim;
    const hasCorrections = corrections.length > 0;
    if (!isRepeated && !isOpen) return false;
    const addsCorrections = hasCorrections && before.hasCorrections !== true;
    if (isRepeated && !addsCorrections) return true;
    await this.#write({ open, closed }, [
      ...(isOpen ? [{ kind: 'delete', key: open.key } as const] : []),
      toDatedPut(closed.key, { decision, claim, hasCorrections }, this.#clock.wallMs()),
      ...toQueueWrites(digestOf([open.key, claim]).slice(0, 32), corrections),
    ]);
    this.#jobs.delete(open.key);
    this.#started.delete(open.key);
    return true;
  }

  async #remember(prefix: string, key: string, note: string): Promise<void> {
    const changes = [toDatedPut(prefix + key, { note }, this.#clock.wallMs())];
    this.#notes.delete(prefix + key);
    while (this.#notes.usedFraction(prefix) >= 1 && changes.length < MAX_WRITE_CHANGES) {
      const oldest = this.#notes.oldestOf(prefix);
      if (oldest === undefined) break;
      this.#notes.delete(oldest);
      changes.push({ kind: 'delete', key: oldest });
    }
    this.#notes.set(prefix + key, note);
    await this.#store.write([], changes);
  }

  async #write({ open, closed }: JobEntries, changes: readonly StoreChange[]): Promise<void> {
    const conditions = [open, closed].map(({ key, entry }) => isAsRead(key, entry));
    if ((await this.#store.write(conditions, changes)).kind === 'conflict')
      throw new Problem('CONFLICT', 'another sidecar has changed the job; try again');
  }

  async #read(key: string): Promise<ReadKey> {
    return { key, entry: (await this.#store.read(key)).entries[0] };
  }

  async #readAll(kind: JobEntryKind): Promise<readonly StoreEntry[]> {
    return (await this.#store.read(prefixOf(kind))).entries;
  }
}

function toQuota(entries: readonly StoreEntry[]): NamespaceQuota {
  const quota = new NamespaceQuota();
  for (const { key, value } of entries.toSorted((a, b) => a.modRevision - b.modRevision))
    quota.set(key, value);
  return quota;
}
