// The ledger: one line when a call is decided, one when it is settled, and the last decisions at hand for `explain`.
// The id of a decision says its slot, so there is no index to maintain; lines go to the file in batches.

import { toSequence } from '../call/decision-id.ts';
import { LinePlaces, LineRing } from './line-ring.ts';
import { LogFormat } from './log-format.ts';
import {
  type Decision,
  type DecisionLine,
  parseLogLine,
  type SettleLine,
  type Settlement,
} from './log-line.ts';
import { SettlementTable } from './settlement-table.ts';

export type DecisionLoggerOptions = {
  /** Takes one or more whole lines. False = they were dropped. Undefined: they are only remembered. */
  readonly write: ((lines: string) => boolean) | undefined;
  /** How many decisions `find` can look back, at 768 bytes each; longer lines shorten it. */
  readonly capacity: number;
  /** Longest time in milliseconds before a line is handed to `write`. */
  readonly flushMs: number;
  /** Told how many lines `write` dropped. */
  readonly onDropped: (lines: number) => void;
};

/** A decision and, once the call is over, its settlement. */
export type LogEntry = { readonly decision: DecisionLine; readonly settle: SettleLine | undefined };

export interface DecisionLogger {
  /** Appends the line of a decision. Every decision exactly once. */
  decide(decision: Decision): void;
  /** Appends the line of a settlement, after the decision of the same id. */
  settle(settlement: Settlement): void;
  /** One of the last decisions by its id; undefined for older and unknown ones. */
  find(id: string): LogEntry | undefined;
  /** Hands everything to `write` now. */
  flush(): void;
  /** Flushes; lines that still come are handed to `write` at once. */
  close(): void;
}

/** Bytes kept per decision. One with one limit takes about 550. */
const BYTES_PER_DECISION = 768;

export function createDecisionLogger(options: DecisionLoggerOptions): DecisionLogger {
  const ring = new LineRing(options.capacity * BYTES_PER_DECISION);
  const decisions = new LinePlaces(options.capacity);
  const settlements = new SettlementTable(options.capacity);
  const format = new LogFormat();
  const { write } = options;
  const batch = write && new Batch({ ...options, write });
  return {
    decide(decision) {
      const line = format.decision(decision);
      ring.put(line, toSequence(decision.id), decisions);
      batch?.append(line);
    },
    settle(settlement) {
      settlements.put(toSequence(settlement.id), settlement);
      batch?.append(format.settlement(settlement));
    },
    find(id) {
      const sequence = toSequence(id);
      const decision = parseLogLine(ring.get(sequence, decisions));
      // The slot may belong to a decision of another process with the same count.
      if (decision?.event !== 'decision' || decision.id !== id) return undefined;
      const settlement = settlements.get(sequence);
      const settle = settlement && parseLogLine(format.settlement({ ...settlement, id }));
      return { decision, settle: settle?.event === 'settle' ? settle : undefined };
    },
    flush: () => batch?.flush(),
    close: () => batch?.close(),
  };
}

/** Handing on costs about 10 us whatever the size, so lines travel together. */
const BATCH_LENGTH = 32 * 1_024;

type BatchOptions = DecisionLoggerOptions & { readonly write: NonNullable<DecisionLoggerOptions['write']> };

class Batch {
  readonly #options: BatchOptions;
  #text = '';
  #lines = 0;
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(options: BatchOptions) {
    this.#options = options;
  }

  append(line: string): void {
    this.#text += line;
    this.#lines += 1;
    if (this.#closed || this.#text.length >= BATCH_LENGTH) this.flush();
    else this.#timer ??= setTimeout(() => this.flush(), this.#options.flushMs).unref();
  }

  flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#lines === 0) return;
    const lines = this.#lines;
    const text = this.#text;
    this.#text = '';
    this.#lines = 0;
    if (!this.#options.write(text)) this.#options.onDropped(lines);
  }

  close(): void {
    this.#closed = true;
    this.flush();
  }
}
