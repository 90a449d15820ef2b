// Settles calls whose cost is known only after they have ended. Each is settled exactly once, by whichever process sees
// its usage. core/jobs/job.ts explains the accounting.
//
// A process sends a claim to close the stored job, and reports the usage only if its claim succeeds. While the store is
// unavailable, jobs and usage are kept in memory and retried. The estimate stays charged in the meantime, so an outage
// never frees budget.

import { randomUUID } from 'node:crypto';
import { decisionOf, type Job, MAX_OPEN_JOBS } from '../../core/jobs/job.ts';
import type { JobStore } from '../../core/jobs/job-store.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { reportFull, type TableMetrics } from '../../lib/runtime/full-tables.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { within } from '../../lib/runtime/wait.ts';
import { LostFile } from '../../lib/state-file/manifest.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import type { CallObserver } from '../call/call-observer.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { correctionsOf, type JobUsage, reportJob } from './job-usage.ts';

export type JobSettlementsOptions = {
  readonly store: JobStore;
  readonly observer: Pick<CallObserver, 'settled'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: TableMetrics;
};

/** A job's call that still has an open reservation in this process. Exactly one of the methods is called. */
export type LiveCall = {
  /** Settles the reservation with the real usage, and reports it. The job then needs no corrections. */
  settle(): void;
  /** Settles the reservation at its estimate. */
  defer(): void;
};

/** A job's completion, as observed by this process. */
type Ending = {
  readonly claim: string;
  toUsage(job: Job): JobUsage;
  live: LiveCall | undefined;
  /**
   * A copy of the job. It is cached when a claim is sent, because a successful claim removes the job from the store.
   */
  job?: Job;
};

/** The pending writes for one key. */
type PendingWrites = {
  readonly key: string;
  /** A job started by this process, kept until the store confirms it. */
  unsaved: Job | undefined;
  /** Whether a write of `unsaved` got no reply, and so may have succeeded. */
  mayBeSaved: boolean;
  ending: Ending | undefined;
  /** The last attempt. Attempts for one key run one after another. */
  attempt: Promise<boolean>;
};

/** The denial detail when the maximum number of open jobs is reached. */
const TOO_MANY_JOBS = `Too many background responses and batches are open (the limit is ${MAX_OPEN_JOBS}): fetch their results through Flyball. \`flyball usage --since 1d\` lists them.`;

const JOBS_LOST =
  'The open jobs are lost, so none can start until an administrator restores them or runs flyball accept-loss.';

const RETRY_MS = 5_000;

/** Maximum time that a request waits for the store. */
const LOOKUP_MS = 1_000;

/** The store key of a job or note. Ids are scoped to the server that issued them, regardless of its upstream name. */
export function toJobStoreKey({ origin, paths }: Pick<Upstream, 'origin' | 'paths'>, id: string): string {
  return digestOf([origin, paths.root, id]).slice(0, 32);
}

/** Stores and settles jobs whose usage is reported later. No method throws or rejects. */
export class JobSettlements {
  readonly #options: JobSettlementsOptions;
  readonly #work = new Set<PendingWrites>();
  /** The most recent pending writes for each key. */
  readonly #byKey = new Map<string, PendingWrites>();
  /** Notes whose write is in progress. */
  readonly #notes = new Map<string, string>();
  /** The keys of the jobs that this process has started, and whose end it has not seen. The oldest come first. */
  readonly #started = new Set<string>();
  #unsavedJobs = 0;
  #retryTimer: Timer | undefined;
  #isRetrying = false;
  #isFailing = false;
  /** Whether the last lookup has failed because the stored jobs are lost. Unlike an outage, that does not pass. */
  #isLost = false;

  constructor(options: JobSettlementsOptions) {
    this.#options = options;
  }

  /** The denial detail for a job if `hasRoom` has just resolved to false. */
  get whyNoRoom(): string {
    return this.#isLost ? JOBS_LOST : TOO_MANY_JOBS;
  }

  /** Whether a job of this process may still be open. Another process may have fetched its result. */
  get hasStartedJobs(): boolean {
    return this.#started.size > 0;
  }

  /** Whether another job may start. Also closes some expired jobs at their estimate. */
  async hasRoom(): Promise<boolean> {
    const capacity = await this.#lookUp(this.#options.store.capacity());
    if (this.#isLost) return false;
    const expired = capacity?.expired ?? [];
    for (const { key, job } of expired) if (!this.#byKey.has(key)) this.#expire(key, job);
    const hasRoom = this.#unsavedJobs < MAX_OPEN_JOBS && (capacity?.hasRoom !== false || expired.length > 0);
    if (!hasRoom) reportFull(this.#options.metrics, 'jobs');
    return hasRoom;
  }

  /**
   * Returns a job's state. A job that never existed counts as closed. Resolves to undefined if the store does not
   * reply.
   */
  async stateOf(key: string): Promise<'open' | 'closed' | undefined> {
    if (this.#byKey.get(key)?.unsaved !== undefined) return 'open';
    return this.#lookUp(this.#options.store.get(key).then((job) => (job === undefined ? 'closed' : 'open')));
  }

  /** The open job with this key. Resolves to undefined if there is none, or the store does not reply. */
  async find(key: string): Promise<Job | undefined> {
    return this.#byKey.get(key)?.unsaved ?? this.#lookUp(this.#options.store.get(key));
  }

  /**
   * Stores a job that has run for `ranMs`. Each call must come from `AllowedCall.toChargedCall`. Afterwards, either end it
   * with `AllowedCall.defer`, or pass it to `settle` as a live call.
   */
  open(key: string, { id, calls }: Omit<Job, 'startedMs'>, ranMs: number): void {
    const job = { id, calls, startedMs: Math.floor(this.#options.clock.wallMs() - ranMs) };
    const work = this.#add(key, this.#byKey.get(key)?.attempt);
    work.unsaved = job;
    if (this.#started.add(key).size > MAX_OPEN_JOBS)
      this.#started.delete(this.#started.values().next().value ?? key);
    this.#unsavedJobs += 1;
    this.#start(work);
  }

  /**
   * Settles a job that has ended, unless it is unknown or already settled. `toUsage` may be called later and more than
   * once, and must not throw.
   */
  settle(key: string, toUsage: Ending['toUsage'], live?: LiveCall): void {
    this.#started.delete(key);
    const known = this.#byKey.get(key);
    // Limit the backlog during a store outage, because clients can add to it by fetching any finished response.
    const isFull = known === undefined && this.#work.size - this.#unsavedJobs >= MAX_OPEN_JOBS;
    if (known?.ending !== undefined || isFull) {
      live?.defer();
      return;
    }
    const work = known ?? this.#add(key);
    work.ending = { claim: randomUUID(), toUsage, live };
    this.#start(work);
  }

  /** Stores a note of JSON data for later requests, including those in other processes. */
  remember(key: string, data: unknown): void {
    const note = JSON.stringify(data);
    this.#notes.set(key, note);
    void this.#options.store
      .remember(key, note)
      .catch((error: unknown) => this.#failed(toProblem(error).message))
      .finally(() => this.#notes.delete(key));
  }

  /** The JSON text of a note. Resolves to undefined if there is none, or the store does not reply. */
  async recall(key: string): Promise<string | undefined> {
    return this.#notes.get(key) ?? this.#lookUp(this.#options.store.recall(key));
  }

  /**
   * Retries all pending writes for at most `graceMs`. Then reports the jobs that could not be stored for other
   * processes.
   */
  async close(graceMs: number): Promise<void> {
    this.#retryTimer?.cancel();
    await within(
      this.#options.clock,
      graceMs,
      Promise.all([...this.#work].map((work) => this.#attempt(work))),
    );
    if (this.#work.size > 0)
      this.#options.log.warn(
        'failed to store open jobs before shutdown: their estimated costs remain charged',
        {
          count: this.#work.size,
        },
      );
    for (const work of this.#work) this.#giveUp(work);
  }

  #add(key: string, after = Promise.resolve(true)): PendingWrites {
    const work = { key, unsaved: undefined, mayBeSaved: false, ending: undefined, attempt: after };
    this.#work.add(work);
    this.#byKey.set(key, work);
    return work;
  }

  #remove(work: PendingWrites): void {
    this.#markSaved(work);
    this.#work.delete(work);
    if (this.#byKey.get(work.key) === work) this.#byKey.delete(work.key);
  }

  #markSaved(work: PendingWrites): void {
    if (work.unsaved !== undefined) this.#unsavedJobs -= 1;
    work.unsaved = undefined;
  }

  #expire(key: string, job: Job): void {
    const work = this.#add(key);
    work.ending = { claim: randomUUID(), toUsage: () => [], live: undefined, job };
    this.#start(work);
  }

  #start(work: PendingWrites): void {
    this.#retryTimer ??= this.#options.clock.every(RETRY_MS, () => void this.#retry());
    void this.#attempt(work);
  }

  async #retry(): Promise<void> {
    if (this.#isRetrying) return;
    this.#isRetrying = true;
    for (const work of [...this.#work]) {
      if (await this.#attempt(work)) continue;
      // The remaining writes would probably fail too. Move this one to the end, so that it cannot block them.
      if (this.#work.delete(work)) this.#work.add(work);
      break;
    }
    this.#isRetrying = false;
  }

  /** Resolves to true if nothing remains to be done. */
  #attempt(work: PendingWrites): Promise<boolean> {
    work.attempt = work.attempt.then(async () => {
      try {
        if (this.#work.has(work)) await this.#write(work);
      } catch (error) {
        this.#failed(toProblem(error).message);
        this.#continueWithout(work);
      }
      return !this.#work.has(work);
    });
    return work.attempt;
  }

  async #write(work: PendingWrites): Promise<void> {
    if (work.unsaved !== undefined) await this.#save(work, work.unsaved);
    if (work.ending !== undefined) await this.#closeJob(work.key, work.ending);
    this.#remove(work);
    this.#isFailing = false;
  }

  async #save(work: PendingWrites, job: Job): Promise<void> {
    const { mayBeSaved } = work;
    work.mayBeSaved = true;
    const result = await this.#options.store.put(work.key, job);
    if (result.kind === 'stored') return this.#markSaved(work);
    work.mayBeSaved = mayBeSaved;
    if (result.kind === 'refused') throw new Problem('UNAVAILABLE', result.reason);
    // The provider has reused an id, so later responses are about the new job.
    await this.#closeJob(work.key, {
      claim: randomUUID(),
      toUsage: () => [],
      live: undefined,
      job: result.job,
    });
    return this.#save(work, job);
  }

  async #closeJob(key: string, ending: Ending): Promise<void> {
    const { store, observer, clock } = this.#options;
    const job = ending.job ?? (await store.get(key));
    if (job === undefined) return this.#takeLive(ending)?.defer();
    ending.job = job;
    const usage = ending.toUsage(job);
    const corrections = ending.live === undefined ? correctionsOf(job, usage) : [];
    const isOwn = await store.close({ key, decision: decisionOf(job), claim: ending.claim, corrections });
    const live = this.#takeLive(ending);
    if (!isOwn) live?.defer();
    else if (live !== undefined) live.settle();
    else reportJob(observer, job, usage, clock.wallMs());
  }

  /** Ends a live call after a store failure, so that its concurrency slot is not held until the store recovers. */
  #continueWithout(work: PendingWrites): void {
    const { ending, unsaved } = work;
    const isOnlyHere = unsaved !== undefined && !work.mayBeSaved;
    if (isOnlyHere && ending?.live !== undefined) {
      this.#remove(work);
      this.#takeLive(ending)?.settle();
    } else if (isOnlyHere && this.#unsavedJobs > 2 * MAX_OPEN_JOBS) {
      // Drop the job. This is safe because no limit applies to it. Otherwise it would have been denied by the `hasRoom`
      // check.
      this.#giveUp(work);
    } else if (ending !== undefined) this.#takeLive(ending)?.defer();
  }

  #giveUp(work: PendingWrites): void {
    const { observer, clock } = this.#options;
    const { ending, unsaved, mayBeSaved } = work;
    this.#remove(work);
    if (ending !== undefined) this.#takeLive(ending)?.defer();
    if (unsaved !== undefined && !mayBeSaved)
      reportJob(observer, unsaved, ending?.toUsage(unsaved) ?? [], clock.wallMs());
  }

  #takeLive(ending: Ending): LiveCall | undefined {
    const { live } = ending;
    ending.live = undefined;
    return live;
  }

  async #lookUp<Result>(lookup: Promise<Result>): Promise<Result | undefined> {
    try {
      const result = await within(this.#options.clock, LOOKUP_MS, lookup);
      this.#isLost = false;
      return result;
    } catch (error) {
      this.#isLost = error instanceof LostFile;
      this.#failed(toProblem(error).message);
      return undefined;
    }
  }

  #failed(reason: string): void {
    if (!this.#isFailing)
      this.#options.log.warn(
        'failed to store or read open jobs: estimated costs remain charged until a retry succeeds',
        {
          reason,
        },
      );
    this.#isFailing = true;
  }
}
