// The newest settlements as rows of numbers: few are ever looked at, so none is made into text before.

import type { Settlement } from './log-line.ts';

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

/** What a settlement says beside its numbers. There are few different ones. */
type Ending = Pick<Settlement, 'outcome' | 'reason' | 'estimated' | 'cut' | 'origin'>;

/** A row for each sequence number modulo the capacity. Memory that was never needed is never touched. */
export class SettlementTable {
  /** Sequences count from 1 here, so that an empty row is none. */
  readonly #rows: Float64Array;
  readonly #capacity: number;
  readonly #endings: Ending[] = [];

  constructor(capacity: number) {
    this.#rows = new Float64Array(capacity * COLUMNS);
    this.#capacity = capacity;
  }

  /** One that comes after a newer one of its row is left out. */
  put(sequence: number, settlement: Settlement): void {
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
  }

  /** As far as its line tells of it; undefined when it is not here, or no longer. */
  get(sequence: number): Omit<Settlement, 'id'> | undefined {
    const cell = (column: number): number => this.#rows[(sequence % this.#capacity) * COLUMNS + column] ?? 0;
    const ending = this.#endings[cell(ENDING)];
    if (ending === undefined || cell(SEQUENCE) !== sequence + 1) return undefined;
    return {
      ...ending,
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

  #indexOf({ outcome, reason, estimated, cut, origin }: Ending): number {
    const known = this.#endings.findIndex(
      (other) =>
        other.outcome === outcome &&
        other.reason === reason &&
        other.estimated === estimated &&
        other.cut === cut &&
        other.origin === origin,
    );
    return known >= 0 ? known : this.#endings.push({ outcome, reason, estimated, cut, origin }) - 1;
  }
}
