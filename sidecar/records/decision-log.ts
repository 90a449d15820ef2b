// The decision log: one line when a call is decided and one when it is settled. The latest decisions stay in memory for
// `explain`. A decision's id determines its slot, so no index is needed. Lines are written in batches.

import { toSequence } from '../call/decision-id.ts';
import { LineIndex, LineRing } from './line-ring.ts';
import { LogFormat } from './log-format.ts';
import {
  type DecisionLine,
  type DecisionRecord,
  parseLogLine,
  type SettleLine,
  type SettlementRecord,
} from './log-line.ts';
import { SettlementTable } from './settlement-table.ts';

export type DecisionLoggerOptions = {
  /** Writes one or more whole lines, and returns false if it dropped them. Undefined: lines stay only in memory. */
  readonly write: ((lines: string) => boolean) | undefined;
  /** How many decisions `find` can look back, at 768 bytes each. With longer lines it finds fewer. */
  readonly capacity: number;
  /** Longest time in milliseconds before a line is handed to `write`. */
  readonly flushMs: number;
  /** Called with the number of lines that `write` dropped. */
  readonly onDropped: (lines: number) => void;
};

/** A decision and, once the call is over, its settlement. */
export type LogEntry = { readonly decision: DecisionLine; readonly settle: SettleLine | undefined };

export interface DecisionLogger {
  /** Appends the line of a decision. Call it exactly once per decision. */
  decide(decision: DecisionRecord): void;
  /** Appends the line of a settlement, after the decision of the same id. */
  settle(settlement: SettlementRecord): void;
  /** One of the last decisions by its id; undefined for older and unknown ones. */
  find(id: string): LogEntry | undefined;
  /** Hands everything to `write` now. */
  flush(): void;
  /** Flushes. Later lines are passed to `write` at once. */
  close(): void;
}

/** Bytes kept per decision. A decision with one limit takes about 550. */
const BYTES_PER_DECISION = 768;

export function createDecisionLogger(options: DecisionLoggerOptions): DecisionLogger {
  const ring = new LineRing(options.capacity * BYTES_PER_DECISION);
  const decisions = new LineIndex(options.capacity);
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

/** A write costs about 10 us whatever its size, so lines are batched. */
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
