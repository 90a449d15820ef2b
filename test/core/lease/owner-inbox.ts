// The streams of a simulated owner with limited CPU. Like a replica, it reads them in turn, one report at a time.

import type { SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import { isAboveNormal } from '../../../core/policy/priority.ts';
import { MessageBacklog } from '../../../operator/sidecars/message-backlog.ts';
import type { Agenda } from './agenda.ts';

/** The cost of each reserve request, relative to that of a report without any. */
const REQUEST_COST = 0.1;

/** A report that is skipped must still be received and decoded. */
const SKIP_COST = 0.4;

type Unread = { readonly report: SidecarReport; readonly apply: () => void };

class Stream {
  readonly arrived: Unread[] = [];
  readonly backlog = new MessageBacklog(() => this.arrived.shift());

  get length(): number {
    return this.arrived.length + this.backlog.length;
  }
}

export class OwnerInbox {
  /** The time that the owner needs for a report. With Infinity, it reads nothing. */
  reportMs: number;
  /** The cost of everything that the owner has read, in reports. */
  work = 0;
  /** The number of unread reports. */
  size = 0;
  readonly #agenda: Agenda;
  /** The streams of high priorities and the others, in the order of their turns. */
  readonly #urgent = new Map<string, Stream>();
  readonly #others = new Map<string, Stream>();
  #wasUrgent = false;
  readonly #readAt: (atMs: number) => void;
  /** The work that the owner has yet to finish before it reads the next report. */
  #unfinished = 0;

  constructor(agenda: Agenda, reportMs: number) {
    this.#agenda = agenda;
    this.reportMs = reportMs;
    this.#readAt = agenda.createTimer(() => this.#readForOneMs());
  }

  /** Queues a report, and calls `apply` when the owner reads it. */
  add(sidecar: string, report: SidecarReport, apply: () => void): void {
    const streams = isAboveNormal(report.priorities) ? this.#urgent : this.#others;
    streams.getOrInsertComputed(sidecar, () => new Stream()).arrived.push({ report, apply });
    this.size += 1;
    if (this.reportMs === 0) this.#readForOneMs();
    else this.#readAt(this.#agenda.nowMs + 1);
  }

  #readForOneMs(): void {
    this.#unfinished -= 1 / this.reportMs;
    while (this.#unfinished < 0 && this.size > 0) {
      this.#wasUrgent = !this.#wasUrgent;
      this.#readNext(this.#wasUrgent ? this.#urgent : this.#others);
    }
    this.#unfinished = Math.max(0, this.#unfinished);
    if (this.size + this.#unfinished > 0) this.#readAt(this.#agenda.nowMs + 1);
  }

  #readNext(streams: Map<string, Stream>): void {
    const [next] = streams;
    if (next === undefined) return;
    const [sidecar, stream] = next;
    const { length } = stream;
    const { report, apply } = stream.backlog.take() as Unread;
    const skipped = length - stream.length - 1;
    const cost = (1 + SKIP_COST * skipped) * (1 + REQUEST_COST * report.reserveRequests.length);
    this.size -= 1 + skipped;
    this.work += cost;
    this.#unfinished += cost;
    streams.delete(sidecar);
    if (stream.length > 0) streams.set(sidecar, stream);
    apply();
  }
}
