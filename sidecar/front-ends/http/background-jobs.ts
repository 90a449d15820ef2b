// Background responses: calls that keep running at the provider after their HTTP response has ended. Their usage
// appears in a later response, when an agent polls the provider. sidecar/jobs/ stores and settles them.
//
// This process keeps the call's reservation open while it sees that the job is running. The job therefore keeps its
// concurrency slot; otherwise background calls would bypass concurrency limits. Polls need no slot, because the job
// itself may occupy the last one.

import { isPlausible } from '../../../core/call/plausible-usage.ts';
import type { CostVector } from '../../../core/call/unit.ts';
import { RESERVATION_DEADLINE_MS } from '../../../core/chain/engine.ts';
import { type Job, MAX_OPEN_JOBS } from '../../../core/jobs/job.ts';
import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import { type JobSettlements, toJobStoreKey } from '../../jobs/job-settlements.ts';
import type { PriceSource } from '../../protocol/meter/prices.ts';
import type { JobState, ResponseEnding, UsageReader } from '../../protocol/protocol.ts';
import type { ServedByHeaders } from '../../protocol/served-usage.ts';
import { whenRead } from '../../protocol/when-read.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { priceResponse } from './background-price.ts';
import type { ForwardedCall, ForwardedEnd } from './forwarded-call.ts';

/** A reservation is renewed at most once in this interval. */
const RENEWAL_INTERVAL_MS = 1_000;

/** How often reservations are checked, and the maximum number of jobs looked up in the store each time. */
const SWEEP_MS = 10_000;
const LOOKUPS_PER_SWEEP = 100;

/** End a reservation before the governor expires it, because expiry might charge an amount other than the estimate. */
const MAX_RESERVATION_MS = RESERVATION_DEADLINE_MS - 2 * SWEEP_MS;

type JobUpstream = Pick<Upstream, 'origin' | 'paths' | 'seller'>;

/** Identifies a job. */
export type JobKey = { readonly upstream: JobUpstream; readonly id: string };

export type BackgroundContext = {
  readonly settlements: Pick<JobSettlements, 'open' | 'settle' | 'stateOf'>;
  readonly prices: PriceSource;
  readonly clock: Clock;
};

/** The subset of a call that a job needs. */
export type JobCall = Pick<ForwardedCall, 'renew' | 'settle' | 'pricedBy' | 'progressAt'> & {
  readonly allowed: Pick<ForwardedCall['allowed'], 'toChargedCall' | 'defer' | 'ranMs'>;
};

/** A job whose reservation is open in this process. */
type ReservedJob = {
  readonly call: JobCall;
  readonly estimate: CostVector;
  readonly status: number;
  /** The model and tier from the first response's headers. Poll responses may omit them. */
  readonly served: ServedByHeaders | undefined;
  readonly renewedAtMs: number;
};

/** The response to a request that polls a job. */
type Poll = { readonly reader: UsageReader; readonly served: ServedByHeaders | undefined };

/**
 * Keeps the reservations of running background jobs open. Each reservation ends exactly once, normally when a response
 * first reports that the job has ended. The estimate is charged instead if another process has settled the job, if no
 * response is seen for about 15 minutes, if too many jobs are open, or at shutdown.
 */
export class BackgroundJobs {
  readonly #context: BackgroundContext;
  /** Keyed by `toJobStoreKey`. Ordered by last renewal, oldest first. */
  readonly #reservedJobs = new Map<string, ReservedJob>();
  #timer: Timer | undefined;

  constructor(context: BackgroundContext) {
    this.#context = context;
  }

  /** Whether the job is open: some process has started it, and no process has settled it. */
  async isOpen({ upstream, id }: JobKey): Promise<boolean> {
    const key = toJobStoreKey(upstream, id);
    return this.#reservedJobs.has(key) || (await this.#context.settlements.stateOf(key)) === 'open';
  }

  /**
   * Takes over a call after its exchange has ended, if the response reports that the job is still running. Otherwise
   * returns false, and the caller must settle the call.
   */
  keep(upstream: JobUpstream, call: JobCall, { status, reader, served }: ForwardedEnd): boolean {
    const job = reader?.job;
    if (job === undefined || job.isOver || status >= 400) return false;
    const key = toJobStoreKey(upstream, job.id);
    // If the provider reuses an id, later responses refer to the new call.
    this.#defer(key);
    if (this.#reservedJobs.size >= MAX_OPEN_JOBS) this.#defer(this.#reservedJobs.keys().next().value ?? '');
    const progress = call.progressAt(reader?.outputBytes ?? 0);
    const stored = call.allowed.toChargedCall({ ...call.pricedBy, served }, progress);
    this.#context.settlements.open(key, { id: job.id, calls: [stored] }, call.allowed.ranMs);
    this.#renew(key, { call, estimate: stored.estimate, status, served });
    this.#timer ??= this.#context.clock.every(SWEEP_MS, () => this.#sweep());
    return true;
  }

  /** Wraps the reader of a response about a job, so that the response renews or settles the job. */
  watch({ upstream, id }: JobKey, reader: UsageReader, served?: ServedByHeaders): UsageReader {
    const key = toJobStoreKey(upstream, id);
    return new JobReader(reader, (isEnd) => {
      const state = reader.job;
      if (state?.id !== id) return;
      if (!state.isOver) this.#keepRunning(key);
      else if (isEnd) this.#settle(key, upstream, { reader, served });
    });
  }

  /** Ends all reservations, charging their estimates. */
  close(): void {
    for (const key of this.#reservedJobs.keys()) this.#defer(key);
    this.#timer?.cancel();
  }

  #keepRunning(key: string): void {
    const job = this.#reservedJobs.get(key);
    if (job !== undefined && job.renewedAtMs + RENEWAL_INTERVAL_MS <= this.#context.clock.nowMs())
      this.#renew(key, job);
  }

  /** Extends the reservation's deadline and moves the job to the end of `#reservedJobs`. */
  #renew(key: string, job: Omit<ReservedJob, 'renewedAtMs'>): void {
    job.call.renew();
    this.#reservedJobs.delete(key);
    this.#reservedJobs.set(key, { ...job, renewedAtMs: this.#context.clock.nowMs() });
  }

  #settle(key: string, { seller }: JobUpstream, { reader, served }: Poll): void {
    const { settlements, prices } = this.#context;
    const usage = reader.usage();
    const toUsage = (job: Job) => [usage && priceResponse(job, usage, { prices, seller, served })];
    const reservedJob = this.#reservedJobs.get(key);
    if (reservedJob === undefined || usage === undefined || !isPlausible(usage)) {
      this.#defer(key);
      settlements.settle(key, toUsage);
      return;
    }
    this.#reservedJobs.delete(key);
    const { call, estimate, status } = reservedJob;
    // Renew the reservation so that it does not expire during the store request.
    call.renew();
    const end = { outcome: 'complete', wasSent: true, isBackground: true, status, reader } as const;
    settlements.settle(key, toUsage, {
      settle: () => call.settle({ ...end, served: served ?? reservedJob.served }),
      defer: () => call.allowed.defer(estimate, status),
    });
  }

  #defer(key: string): void {
    const job = this.#reservedJobs.get(key);
    this.#reservedJobs.delete(key);
    job?.call.allowed.defer(job.estimate, job.status);
  }

  #sweep(): void {
    const nowMs = this.#context.clock.nowMs();
    let lookups = 0;
    for (const [key, job] of this.#reservedJobs) {
      const idleMs = nowMs - job.renewedAtMs;
      if (idleMs >= MAX_RESERVATION_MS) this.#defer(key);
      else if (idleMs < SWEEP_MS || lookups++ === LOOKUPS_PER_SWEEP) break;
      else void this.#deferIfClosed(key, job);
    }
  }

  /** Frees the slot of a job that another process has settled. */
  async #deferIfClosed(key: string, job: ReservedJob): Promise<void> {
    const state = await this.#context.settlements.stateOf(key);
    if (state === 'closed' && this.#reservedJobs.get(key) === job) this.#defer(key);
  }
}

/** Passes a response about a job to its reader, and calls back after each chunk and at the end. */
class JobReader implements UsageReader {
  readonly #reader: UsageReader;
  readonly #onUpdate: (isEnd: boolean) => void;

  constructor(reader: UsageReader, onUpdate: (isEnd: boolean) => void) {
    this.#reader = reader;
    this.#onUpdate = onUpdate;
  }

  get outputBytes(): number {
    return this.#reader.outputBytes;
  }

  get leastTokens(): number | undefined {
    return this.#reader.leastTokens;
  }

  get ending(): ResponseEnding {
    return this.#reader.ending ?? 'open';
  }

  get isBehind(): boolean {
    return this.#reader.isBehind === true;
  }

  get job(): JobState | undefined {
    return this.#reader.job;
  }

  usage(): ReturnType<UsageReader['usage']> {
    return this.#reader.usage();
  }

  push(chunk: Buffer): Buffer {
    const out = this.#reader.push(chunk);
    this.#onUpdate(false);
    return out;
  }

  end(): Buffer {
    const rest = this.#reader.end();
    this.whenRead(() => this.#onUpdate(true));
    return rest;
  }

  whenRead(done: () => void): void {
    whenRead(this.#reader, done);
  }
}
