// Calls that go on at the provider after their answer. What such a call used is learned when somebody asks the provider
// for it, through this sidecar; until then it is charged as reserved (docs/adr/0013-responses-whose-cost-shows-later.md).

import { RESERVATION_DEADLINE_MS } from '../../core/chain/engine.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { AnswerEnd, JobState, UsageReader } from '../protocol/protocol.ts';
import { whenRead } from '../protocol/when-read.ts';
import type { CallEnd, ForwardedCall } from './forwarded-call.ts';

/** Jobs kept at once, about 2 KB each. Beyond it the one without news for longest stays charged as reserved. */
export const MAX_JOBS = 4_096;

/** News within this time of the last are no news. */
const RENEWAL_INTERVAL_MS = 1_000;

/** Which call at which provider. An id means nothing to another agent, or at another upstream. */
export type JobKey = { readonly upstream: string; readonly agent: string; readonly id: string };

/** What is asked of a call that was taken over. */
export type KeptCall = Pick<ForwardedCall, 'renew' | 'settle'>;

type Job = {
  readonly call: KeptCall;
  readonly status: number;
  readonly renewedAtMs: number;
  readonly expiresAtMs: number;
};

/**
 * The jobs that are open. Each is settled exactly once: by the first answer about it that says it is over, or as reserved
 * when such an answer brings no usage, when there was no news of it for as long as a reservation lives, when there are
 * too many, or at the end. Whatever comes later finds nothing.
 */
export class BackgroundJobs {
  readonly #clock: Clock;
  /** The one without news for longest first. */
  readonly #jobs = new Map<string, Job>();
  #timer: NodeJS.Timeout | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Jobs that are open. */
  get size(): number {
    return this.#jobs.size;
  }

  /** True while a call of this agent is known to go on. */
  isOpen(key: JobKey): boolean {
    return this.#jobs.has(nameOf(key));
  }

  /**
   * Takes over a call whose exchange has ended, if its answer says that it goes on; else false, and the call is still
   * to be settled.
   */
  keep(owner: Omit<JobKey, 'id'>, call: KeptCall, { status, reader }: CallEnd): boolean {
    const job = reader?.job;
    if (job === undefined || job.isOver || status >= 400) return false;
    const name = nameOf({ ...owner, id: job.id });
    // The provider names two calls alike: which one an answer is about can no longer be told.
    this.#endAsReserved(name);
    if (this.#jobs.size >= MAX_JOBS) this.#endAsReserved(this.#jobs.keys().next().value ?? '');
    this.#renew(name, { call, status }, this.#clock.nowMs());
    if (this.#jobs.size === 1) this.#schedule();
    return true;
  }

  /** A reader of an answer about a job, over one that reads answers of its kind. */
  watch(key: JobKey, reader: UsageReader): UsageReader {
    return new JobReader(reader, (isEnd) => this.#hear(key, reader, isEnd));
  }

  /** Settles as reserved what there was no news of for too long. */
  sweep(): void {
    const nowMs = this.#clock.nowMs();
    for (const [name, { expiresAtMs }] of this.#jobs) {
      if (expiresAtMs > nowMs) break;
      this.#endAsReserved(name);
    }
    this.#schedule();
  }

  /** Settles all as reserved: nobody can ask through us any more. */
  close(): void {
    for (const name of this.#jobs.keys()) this.#endAsReserved(name);
    clearTimeout(this.#timer);
  }

  /** An answer about a job has come so far, or to its end. */
  #hear({ upstream, agent, id }: JobKey, reader: UsageReader, isEnd: boolean): void {
    const news = reader.job;
    if (news?.id !== id) return;
    const name = nameOf({ upstream, agent, id });
    const job = this.#jobs.get(name);
    if (job === undefined) return;
    const nowMs = this.#clock.nowMs();
    if (job.expiresAtMs <= nowMs) this.#endAsReserved(name);
    else if (news.isOver && isEnd) this.#end(name, reader);
    else if (!news.isOver && job.renewedAtMs + RENEWAL_INTERVAL_MS <= nowMs) this.#renew(name, job, nowMs);
  }

  /** It goes to the end of the line. */
  #renew(name: string, { call, status }: Pick<Job, 'call' | 'status'>, nowMs: number): void {
    call.renew();
    this.#jobs.delete(name);
    this.#jobs.set(name, {
      call,
      status,
      renewedAtMs: nowMs,
      expiresAtMs: nowMs + RESERVATION_DEADLINE_MS,
    });
  }

  #endAsReserved(name: string): void {
    this.#end(name, undefined);
  }

  #end(name: string, reader: UsageReader | undefined): void {
    const job = this.#jobs.get(name);
    if (job === undefined) return;
    this.#jobs.delete(name);
    const { call, status } = job;
    call.settle({ outcome: 'complete', wasSent: true, status, reader, isBackground: true });
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    const first = this.#jobs.values().next().value;
    if (first === undefined) return;
    const inMs = Math.max(1, first.expiresAtMs - this.#clock.nowMs());
    this.#timer = setTimeout(() => this.sweep(), inMs).unref();
  }
}

/** Ids and names hold no line breaks. */
function nameOf({ upstream, agent, id }: JobKey): string {
  return [upstream, agent, id].join('\n');
}

/** Passes an answer about a job through its reader and tells that there is news. */
class JobReader implements UsageReader {
  readonly #reader: UsageReader;
  readonly #heard: (isEnd: boolean) => void;

  constructor(reader: UsageReader, heard: (isEnd: boolean) => void) {
    this.#reader = reader;
    this.#heard = heard;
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
    this.#heard(false);
    return out;
  }

  end(): Buffer {
    const rest = this.#reader.end();
    this.whenRead(() => this.#heard(true));
    return rest;
  }

  whenRead(done: () => void): void {
    whenRead(this.#reader, done);
  }
}
