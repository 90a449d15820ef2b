// Reports usage and agent activity to the control plane. It runs on a timer, so it adds no work to a call.

import { mergeUsersInSteps } from '../../core/history/coarse-sums.ts';
import type { HourSum } from '../../core/history/hour-sum.ts';
import type { AgentActivity } from '../../core/page/agent-activity.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { inSlices, runToCompletion, type Steps } from '../../lib/runtime/slices.ts';
import { MAX_DECISIONS, toActivityText } from '../../lib/wire/activity-message.ts';
import {
  countFitting,
  MAX_REPORT_ROWS,
  toUsageMessageInSteps,
  type UsageMessage,
} from '../../lib/wire/usage-message.ts';
import type { UsageStored } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

/** The source of the reports. */
export type UsageSource = {
  readonly sums: { drain(): readonly HourSum[] };
  /** Returns the activity of each agent, and also updates the usage sums. */
  activity(): readonly AgentActivity[];
};

export type ReportStream = Pick<ReplicaStream, 'reportEveryMs' | 'isFull' | 'send'>;

/** Bounds for the report interval that a replica requests. */
const SHORTEST_MS = 1_000;
const LONGEST_MS = 60_000;

/** An unacknowledged report is sent again after this time. */
const REPEAT_MS = 10_000;

/**
 * Dividing this by the report interval gives the number of decisions per report. A replica with many sidecars requests
 * a longer interval, and so receives fewer decisions from each sidecar.
 */
const DECISIONS_INTERVAL_PRODUCT_MS = 150_000;

/** Sends periodic usage reports once `start` is called. */
export class UsageReporter {
  readonly #streams: () => readonly ReportStream[];
  readonly #clock: Clock;
  readonly #outbox = new UsageOutbox(() => this.#source?.sums.drain() ?? []);
  /** For each stream, the last activity sent on it. */
  readonly #sentActivity = new WeakMap<ReportStream, string>();
  readonly #life = { isOpen: true };
  #source: UsageSource | undefined;
  #sent: { readonly message: UsageMessage; readonly by: ReportStream; readonly atMs: number } | undefined;
  #everyMs = SHORTEST_MS;
  #timer: Timer | undefined;

  /** `streams` returns the streams that are connected now. */
  constructor(streams: () => readonly ReportStream[], clock: Clock) {
    this.#streams = streams;
    this.#clock = clock;
  }

  start(source: UsageSource): void {
    this.#source = source;
    this.#report();
  }

  /** Call this when the streams may have changed. A new stream gets a report immediately. */
  connect(): void {
    if (this.#streams().some((stream) => !this.#sentActivity.has(stream))) this.#report();
  }

  /** Reports the activity at once, for a change that people should not have to wait for. */
  reportActivity(): void {
    if (this.#source !== undefined) this.#sendActivity(this.#source.activity(), this.#streamsWithRoom());
  }

  stored({ seq, reportEveryMs }: Pick<UsageStored, 'seq' | 'reportEveryMs'>): void {
    this.#outbox.stored(seq);
    this.#setPace(reportEveryMs);
    if (this.#outbox.hasBacklog) this.#report();
  }

  /** Sends the last activity and usage; call it before closing the streams. They are lost if no replica is connected. */
  close(): void {
    if (!this.#life.isOpen) return;
    this.#timer?.cancel();
    // A Job may exit right after a denial, before the next report is due.
    this.reportActivity();
    const last = this.#outbox.last(this.#clock.wallMs());
    this.#source = undefined;
    this.#life.isOpen = false;
    // Send to all replicas, because any one of them may be shutting down too.
    for (const stream of this.#streams())
      for (const value of last) stream.send({ message: { case: 'usage', value } });
  }

  #report(): void {
    const source = this.#source;
    if (source === undefined) return;
    const streams = this.#streamsWithRoom();
    if (streams.length > 0) {
      this.#sendActivity(source.activity(), streams);
      inSlices(this.#outbox.nextInSteps(this.#clock.wallMs()), this.#life, (message) =>
        this.#sendUsage(message),
      );
    }
    this.#timer?.cancel();
    // Jitter spreads out sidecars that connected together.
    this.#timer = this.#clock.after(this.#everyMs * (0.75 + Math.random() / 2), () => this.#report()).unref();
  }

  #sendActivity(activity: readonly AgentActivity[], streams: readonly ReportStream[]): void {
    for (const stream of streams) if (!this.#sentActivity.has(stream)) this.#setPace(stream.reportEveryMs);
    const agents = toActivityText(
      activity,
      Math.min(MAX_DECISIONS, DECISIONS_INTERVAL_PRODUCT_MS / this.#everyMs),
    );
    for (const stream of streams) {
      if (this.#sentActivity.get(stream) !== agents)
        stream.send({ message: { case: 'activity', value: { agents } } });
      this.#sentActivity.set(stream, agents);
    }
  }

  #streamsWithRoom(): readonly ReportStream[] {
    return this.#streams().filter(({ isFull }) => !isFull);
  }

  #sendUsage(message: UsageMessage | undefined): void {
    const [streams, atMs] = [this.#streamsWithRoom(), this.#clock.nowMs()];
    const sent = this.#sent;
    const by = streams[Math.floor(Math.random() * streams.length)];
    if (message === undefined || by === undefined) return;
    if (sent?.message === message && streams.includes(sent.by) && atMs - sent.atMs < REPEAT_MS) return;
    by.send({ message: { case: 'usage', value: message } });
    this.#sent = { message, by, atMs };
  }

  #setPace(everyMs: number): void {
    this.#everyMs = Math.min(LONGEST_MS, Math.max(SHORTEST_MS, everyMs));
  }
}

/**
 * Keeps the single usage report that is in flight. Until a replica has stored it, newer usage accumulates in the
 * source, whose size is bounded. Usage that fits in one report only without customers or denials is sent in several.
 */
export class UsageOutbox {
  readonly #takeSums: () => readonly HourSum[];
  #seq = 0;
  #open: UsageMessage | undefined;
  /** The sums that were taken from the source, but did not fit in the open report. */
  #backlog: HourSum[] = [];
  /** The remaining steps of the report that is being built. */
  #buildSteps: Steps | undefined;

  /** `take` must return each hourly sum only once. */
  constructor(take: () => readonly HourSum[]) {
    this.#takeSums = take;
  }

  /** Whether the next report should follow without a pause. */
  get hasBacklog(): boolean {
    return this.#open === undefined && this.#backlog.length > 0;
  }

  /**
   * Returns the report to send, or undefined if there is no new usage. The same report is returned until a replica has
   * stored it.
   */
  next(wallMs: number): UsageMessage | undefined {
    return runToCompletion(this.nextInSteps(wallMs));
  }

  /** Like `next`, in steps. Concurrent callers continue building the same report. */
  *nextInSteps(wallMs: number): Steps<UsageMessage | undefined> {
    if (this.#open === undefined) this.#buildSteps ??= this.#build(wallMs);
    while (this.#buildSteps?.next().done === false) yield;
    return this.#open;
  }

  /** Records that a replica has stored this report. */
  stored(seq: bigint): void {
    if (this.#open?.seq === seq) this.#open = undefined;
  }

  /**
   * Returns all reports that may not be stored yet. Send them in this order on one stream, and send nothing afterwards.
   */
  last(wallMs: number): UsageMessage[] {
    const open = this.next(wallMs);
    this.#open = undefined;
    // Merge the rest into one report, because a replica drops what exceeds its queue, and nothing can be resent.
    const rest = [...this.#backlog.splice(0), ...this.#takeSums()];
    const last =
      rest.length > 0 ? runToCompletion(toUsageMessageInSteps(++this.#seq, rest, wallMs)) : undefined;
    return [open, last].filter((message) => message !== undefined);
  }

  *#build(wallMs: number): Steps {
    if (this.#backlog.length === 0)
      this.#backlog = yield* mergeUsersInSteps(this.#takeSums(), MAX_REPORT_ROWS);
    const sums = this.#backlog.splice(0, countFitting(this.#backlog));
    if (sums.length > 0) this.#open = yield* toUsageMessageInSteps(++this.#seq, sums, wallMs);
    this.#buildSteps = undefined;
  }
}
