// The streams of a simulated owner with limited CPU. Like a replica, it reads them in turn, one report at a time.

import type { SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import type { Agenda } from './agenda.ts';

/** The cost of each reserve request, relative to that of a report without any. */
const REQUEST_COST = 0.1;

type Unread = { readonly report: SidecarReport; readonly apply: () => void };

export class OwnerInbox {
  /** The time that the owner needs for a report. With Infinity, it reads nothing. */
  reportMs: number;
  /** The cost of everything that the owner has read, in reports. */
  work = 0;
  /** The number of unread reports. */
  size = 0;
  readonly #agenda: Agenda;
  /** In the order of their turns. */
  readonly #streams = new Map<string, Unread[]>();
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
    this.#streams.getOrInsert(sidecar, []).push({ report, apply });
    this.size += 1;
    if (this.reportMs === 0) this.#readForOneMs();
    else this.#readAt(this.#agenda.nowMs + 1);
  }

  #readForOneMs(): void {
    this.#unfinished -= 1 / this.reportMs;
    for (const [sidecar, stream] of this.#streams) {
      if (this.#unfinished >= 0) break;
      const cost = this.#read(stream);
      this.work += cost;
      this.#unfinished += cost;
      this.#streams.delete(sidecar);
      if (stream.length > 0) this.#streams.set(sidecar, stream);
    }
    this.#unfinished = Math.max(0, this.#unfinished);
    if (this.size + this.#unfinished > 0) this.#readAt(this.#agenda.nowMs + 1);
  }

  /** Reads the first report of a stream, and returns its cost. */
  #read(stream: Unread[]): number {
    const { report, apply } = stream.shift() as Unread;
    const cost = 1 + REQUEST_COST * report.reserveRequests.length;
    this.size -= 1;
    apply();
    return cost;
  }
}
