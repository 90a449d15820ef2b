// Tracks background jobs: calls that keep running at the provider after their response has ended. The sidecar learns a
// job's usage when the agent polls the provider through it. Until then the job is charged as reserved. It keeps its
// concurrency slot, or background calls would bypass that limit. Polling takes none, or it could never get one.

import { RESERVATION_DEADLINE_MS } from '../../../core/chain/engine.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { AnswerEnd, JobState, UsageReader } from '../../protocol/protocol.ts';
import type { ServedByHeaders } from '../../protocol/served-usage.ts';
import { whenRead } from '../../protocol/when-read.ts';
import type { ForwardedCall, ForwardedEnd } from './forwarded-call.ts';

/**
 * The most jobs that are tracked, about 2 KB each. Beyond that, the least recently renewed job is charged as reserved.
 */
export const MAX_JOBS = 4_096;

/** A job is renewed at most once in this interval. */
const RENEWAL_INTERVAL_MS = 1_000;

/** Identifies a job. Its id is valid only for one agent at one upstream. */
export type JobKey = { readonly upstream: string; readonly agent: string; readonly id: string };

/** The methods that a job needs of its call. */
export type KeptCall = Pick<ForwardedCall, 'renew' | 'settle'>;

type Job = {
  readonly call: KeptCall;
  readonly status: number;
  /** What the headers of its first answer said. Those of a poll may not repeat it. */
  readonly served: ServedByHeaders | undefined;
  readonly renewedAtMs: number;
  readonly expiresAtMs: number;
};

/** A later answer about a job. */
type Poll = { readonly reader: UsageReader; readonly served: ServedByHeaders | undefined };

/**
 * The open background jobs. Each job is settled exactly once, by the first answer that reports its end. It is settled
 * as reserved if that answer has no usage, if its reservation expires without an update, if there are too many jobs, or
 * at shutdown. Later answers are ignored.
 */
export class BackgroundJobs {
  readonly #clock: Clock;
  /** Ordered by last renewal, oldest first. */
  readonly #jobs = new Map<string, Job>();
  #timer: NodeJS.Timeout | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The number of open jobs. */
  get size(): number {
    return this.#jobs.size;
  }

  /** Whether the job is tracked and not yet settled. */
  isOpen(key: JobKey): boolean {
    return this.#jobs.has(nameOf(key));
  }

  /**
   * Takes over a call whose exchange has ended, if its answer reports that it is still running. Otherwise returns
   * false, and the caller must settle the call.
   */
  keep(owner: Omit<JobKey, 'id'>, call: KeptCall, { status, reader, served }: ForwardedEnd): boolean {
    const job = reader?.job;
    if (job === undefined || job.isOver || status >= 400) return false;
    const name = nameOf({ ...owner, id: job.id });
    // If the provider gave two calls the same id, later answers are ambiguous. So settle the earlier call now.
    this.#endAsReserved(name);
    if (this.#jobs.size >= MAX_JOBS) this.#endAsReserved(this.#jobs.keys().next().value ?? '');
    this.#renew(name, { call, status, served }, this.#clock.nowMs());
    if (this.#jobs.size === 1) this.#schedule();
    return true;
  }

  /** Wraps the reader of an answer about a job, so that the answer renews or settles the job. */
  watch(key: JobKey, reader: UsageReader, served?: ServedByHeaders): UsageReader {
    return new JobReader(reader, (isEnd) => this.#update(key, { reader, served }, isEnd));
  }

  /** Settles expired jobs as reserved. */
  sweep(): void {
    const nowMs = this.#clock.nowMs();
    for (const [name, { expiresAtMs }] of this.#jobs) {
      if (expiresAtMs > nowMs) break;
      this.#endAsReserved(name);
    }
    this.#schedule();
  }

  /** Settles all jobs as reserved, because agents can no longer poll through this sidecar. */
  close(): void {
    for (const name of this.#jobs.keys()) this.#endAsReserved(name);
    clearTimeout(this.#timer);
  }

  /** Renews or settles a job after each chunk of an answer about it, and at the end of that answer. */
  #update({ upstream, agent, id }: JobKey, poll: Poll, isEnd: boolean): void {
    const state = poll.reader.job;
    if (state?.id !== id) return;
    const name = nameOf({ upstream, agent, id });
    const job = this.#jobs.get(name);
    if (job === undefined) return;
    const nowMs = this.#clock.nowMs();
    if (job.expiresAtMs <= nowMs) this.#endAsReserved(name);
    else if (state.isOver && isEnd) this.#end(name, poll);
    else if (!state.isOver && job.renewedAtMs + RENEWAL_INTERVAL_MS <= nowMs) this.#renew(name, job, nowMs);
  }

  /** Extends the job's deadline and moves the job to the end of `#jobs`. */
  #renew(
    name: string,
    { call, status, served }: Pick<Job, 'call' | 'status' | 'served'>,
    nowMs: number,
  ): void {
    call.renew();
    this.#jobs.delete(name);
    this.#jobs.set(name, {
      call,
      status,
      served,
      renewedAtMs: nowMs,
      expiresAtMs: nowMs + RESERVATION_DEADLINE_MS,
    });
  }

  #endAsReserved(name: string): void {
    this.#end(name, undefined);
  }

  #end(name: string, poll: Poll | undefined): void {
    const job = this.#jobs.get(name);
    if (job === undefined) return;
    this.#jobs.delete(name);
    const { call, status } = job;
    const served = poll?.served ?? job.served;
    call.settle({
      outcome: 'complete',
      wasSent: true,
      status,
      reader: poll?.reader,
      served,
      isBackground: true,
    });
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    const first = this.#jobs.values().next().value;
    if (first === undefined) return;
    const inMs = Math.max(1, first.expiresAtMs - this.#clock.nowMs());
    this.#timer = setTimeout(() => this.sweep(), inMs).unref();
  }
}

/** The map key of a job. Ids and names contain no line breaks. */
function nameOf({ upstream, agent, id }: JobKey): string {
  return [upstream, agent, id].join('\n');
}

/** Passes an answer about a job to its reader, and calls back after each chunk and at the end. */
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

  get ending(): AnswerEnd {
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
