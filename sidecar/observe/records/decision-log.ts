// The decision log: one line when a call is decided and one when it is settled. The latest decisions stay in memory for
// `explain`. A decision's id determines its row, so no index is needed. Lines are written in batches.

import { isUpstreamFailure } from '../../../core/denial/denial.ts';
import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import { toSequence } from '../../call/decision-id.ts';
import { LogFormat } from './log-format.ts';
import {
  type DecisionLine,
  type DecisionRecord,
  parseLogLine,
  type SettleLine,
  type SettlementRecord,
} from './log-line.ts';

export type DecisionLoggerOptions = {
  readonly clock: Clock;
  /**
   * Writes one or more complete lines, and returns false if it dropped them. If undefined, lines stay only in memory.
   */
  readonly write: ((lines: string) => boolean) | undefined;
  /** How many recent decisions `find` can return, assuming 768 bytes each. With longer lines it keeps fewer. */
  readonly capacity: number;
  /** Longest time in milliseconds before a line is handed to `write`. */
  readonly flushMs: number;
  /** Called with the number of lines that `write` dropped. */
  readonly onDropped: (lines: number) => void;
};

/** A decision and, once the call is over, its settlement. */
export type LogEntry = { readonly decision: DecisionLine; readonly settle: SettleLine | undefined };

/** An alias for the id of the last denial in `DecisionLogger.find`. */
export const LAST_DENIAL = 'last-denial';

export interface DecisionLogger {
  /** Appends the line of a decision. Call it exactly once per decision. */
  decide(decision: DecisionRecord): void;
  /**
   * Appends a settlement line. Call it after the decision with the same id has been logged. If `isLate` is set, another
   * process may have logged that decision.
   */
  settle(settlement: SettlementRecord, isLate?: boolean): void;
  /** Looks up a recent decision by id. Returns undefined if it is unknown or was evicted. */
  find(id: string): LogEntry | undefined;
  /** Passes all buffered lines to `write` immediately. */
  flush(): void;
  /** Flushes. Later lines are passed to `write` immediately. */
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
  let lastDenialId: string | undefined;
  return {
    decide(decision) {
      const { outcome, denial } = decision;
      if (outcome === 'deny' && !(denial && isUpstreamFailure(denial))) lastDenialId = decision.id;
      const line = format.decision(decision);
      ring.put(line, toSequence(decision.id), decisions);
      batch?.append(line);
    },
    settle(settlement, isLate) {
      // Store a late settlement only if its decision is known here, because an id from another process may have the
      // same sequence number.
      if (!isLate || this.find(settlement.id)) settlements.put(toSequence(settlement.id), settlement);
      batch?.append(format.settlement(settlement));
    },
    find(id) {
      if (id === LAST_DENIAL) return lastDenialId === undefined ? undefined : this.find(lastDenialId);
      const sequence = toSequence(id);
      const decision = parseLogLine(ring.get(sequence, decisions));
      // The id may come from another process and have the same sequence number.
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
  #timer: Timer | undefined;
  #closed = false;

  constructor(options: BatchOptions) {
    this.#options = options;
  }

  append(line: string): void {
    this.#text += line;
    this.#lines += 1;
    if (this.#closed || this.#text.length >= BATCH_LENGTH) this.flush();
    else this.#timer ??= this.#options.clock.after(this.#options.flushMs, () => this.flush()).unref();
  }

  flush(): void {
    this.#timer?.cancel();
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

/** The maximum number of UTF-8 bytes for one UTF-16 code unit. */
const MAX_UNIT_BYTES = 3;

// A ring buffer for the newest lines of text. It uses a fixed block of memory outside the garbage-collected heap. It
// allocates nothing per call, and does not touch unused pages of the block.

/**
 * Maps each sequence number to the position of its line in the ring. The row index is the sequence number modulo the
 * capacity.
 */
export class LineIndex {
  readonly sequences: Float64Array;
  /** Start positions in the ring, measured in total bytes written. */
  readonly starts: Float64Array;
  readonly lengths: Uint32Array;

  constructor(capacity: number) {
    this.sequences = new Float64Array(capacity).fill(-1);
    this.starts = new Float64Array(capacity);
    this.lengths = new Uint32Array(capacity);
  }
}

/** Stores lines by sequence number. Each kind of line has its own index. */
export class LineRing {
  readonly #block: Buffer;
  /** Total bytes written, including gaps. A position modulo the block's size is its offset in the block. */
  #head = 0;

  constructor(sizeBytes: number) {
    this.#block = Buffer.allocUnsafeSlow(sizeBytes);
  }

  /**
   * Stores a line. It is evicted after `capacity` newer sequence numbers or about one block of newer bytes, whichever
   * comes first. The line is dropped if its row already contains a newer line, or if it might not fit in the block.
   */
  put(line: string, sequence: number, index: LineIndex): void {
    const row = sequence % index.sequences.length;
    const size = this.#block.length;
    const roomBytes = line.length * MAX_UNIT_BYTES;
    if ((index.sequences[row] ?? 0) > sequence || roomBytes > size) return;
    const offset = this.#head % size;
    // A line never wraps around, so the rest of the block is skipped.
    if (offset + roomBytes > size) this.#head += size - offset;
    const start = this.#head;
    const length = this.#block.write(line, start % size);
    this.#head += length;
    index.sequences[row] = sequence;
    index.starts[row] = start;
    index.lengths[row] = length;
  }

  /** The line of that sequence; '' if it was never stored or has been evicted. */
  get(sequence: number, index: LineIndex): string {
    const row = sequence % index.sequences.length;
    const start = index.starts[row] ?? 0;
    if (index.sequences[row] !== sequence || this.#head - start > this.#block.length) return '';
    const offset = start % this.#block.length;
    return this.#block.toString('utf8', offset, offset + (index.lengths[row] ?? 0));
  }
}

const SEQUENCE = 0;
const WALL_MS = 1;
const STATUS = 2;
const INPUT_TOKENS = 3;
const CACHE_READ_TOKENS = 4;
const CACHE_WRITE_TOKENS = 5;
const OUTPUT_TOKENS = 6;
const COST_MICROS = 7;
const DURATION_MS = 8;
const ENDING = 9;
const COLUMNS = 10;

/** The non-numeric fields of a settlement. There are few distinct combinations. */
type SettlementKind = Pick<
  SettlementRecord,
  | 'outcome'
  | 'reason'
  | 'estimated'
  | 'isPriceGuessed'
  | 'isCostUnknown'
  | 'isFree'
  | 'isSubscription'
  | 'cut'
  | 'origin'
>;

// Keeps the newest settlements as rows of numbers. Few are ever read, so they are formatted only on demand.

/** A table of settlements, indexed by sequence number modulo the capacity. Unused memory is never touched. */
class SettlementTable {
  /** Sequences are stored plus 1, so that 0 marks an empty row. */
  readonly #rows: Float64Array;
  readonly #capacity: number;
  readonly #endings: SettlementKind[] = [];
  /** The hosts that failed, by the position of their row. */
  readonly #hosts = new Map<number, string>();

  constructor(capacity: number) {
    this.#rows = new Float64Array(capacity * COLUMNS);
    this.#capacity = capacity;
  }

  /** Stores a settlement, unless its row already has a newer one. */
  put(sequence: number, settlement: SettlementRecord): void {
    const rows = this.#rows;
    const at = (sequence % this.#capacity) * COLUMNS;
    if ((rows[at + SEQUENCE] ?? 0) > sequence + 1) return;
    rows[at + SEQUENCE] = sequence + 1;
    rows[at + WALL_MS] = settlement.wallMs;
    rows[at + STATUS] = settlement.status;
    rows[at + INPUT_TOKENS] = settlement.usage.inputTokens;
    rows[at + CACHE_READ_TOKENS] = settlement.usage.cacheReadTokens;
    rows[at + CACHE_WRITE_TOKENS] = settlement.usage.cacheWriteTokens;
    rows[at + OUTPUT_TOKENS] = settlement.usage.outputTokens;
    rows[at + COST_MICROS] = settlement.costMicros;
    rows[at + DURATION_MS] = settlement.durationMs;
    rows[at + ENDING] = this.#indexOf(settlement);
    if (settlement.host !== undefined) this.#hosts.set(at, settlement.host);
    else if (this.#hosts.size > 0) this.#hosts.delete(at);
  }

  /** The fields that the settlement's line shows. Undefined if it was never stored or has been evicted. */
  get(sequence: number): Omit<SettlementRecord, 'id'> | undefined {
    const cell = (column: number): number => this.#rows[(sequence % this.#capacity) * COLUMNS + column] ?? 0;
    const ending = this.#endings[cell(ENDING)];
    if (ending === undefined || cell(SEQUENCE) !== sequence + 1) return undefined;
    return {
      ...ending,
      host: this.#hosts.get((sequence % this.#capacity) * COLUMNS),
      wallMs: cell(WALL_MS),
      status: cell(STATUS),
      usage: {
        inputTokens: cell(INPUT_TOKENS),
        cacheReadTokens: cell(CACHE_READ_TOKENS),
        cacheWriteTokens: cell(CACHE_WRITE_TOKENS),
        outputTokens: cell(OUTPUT_TOKENS),
      },
      costMicros: cell(COST_MICROS),
      durationMs: cell(DURATION_MS),
    };
  }

  #indexOf({
    outcome,
    reason,
    estimated,
    isPriceGuessed,
    isCostUnknown,
    isFree,
    isSubscription,
    cut,
    origin,
  }: SettlementKind): number {
    const known = this.#endings.findIndex(
      (other) =>
        other.outcome === outcome &&
        other.reason === reason &&
        other.estimated === estimated &&
        other.isPriceGuessed === isPriceGuessed &&
        other.isCostUnknown === isCostUnknown &&
        other.isFree === isFree &&
        other.isSubscription === isSubscription &&
        other.cut === cut &&
        other.origin === origin,
    );
    return known >= 0
      ? known
      : this.#endings.push({
          outcome,
          reason,
          estimated,
          isPriceGuessed,
          isCostUnknown,
          isFree,
          isSubscription,
          cut,
          origin,
        }) - 1;
  }
}
