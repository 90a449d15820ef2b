// Keeps the newest settlements as rows of numbers. Few are ever read, so they are formatted only on demand.

import type { SettlementRecord } from './log-line.ts';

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
  'outcome' | 'reason' | 'estimated' | 'isPriceGuessed' | 'cut' | 'origin'
>;

/** A row for each sequence number modulo the capacity. Memory that was never needed is never touched. */
export class SettlementTable {
  /** Sequences are stored plus 1, so that 0 marks an empty row. */
  readonly #rows: Float64Array;
  readonly #capacity: number;
  readonly #endings: SettlementKind[] = [];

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
  }

  /** The fields that the settlement's line shows. Undefined if it was never stored or has been evicted. */
  get(sequence: number): Omit<SettlementRecord, 'id'> | undefined {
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

  #indexOf({ outcome, reason, estimated, isPriceGuessed, cut, origin }: SettlementKind): number {
    const known = this.#endings.findIndex(
      (other) =>
        other.outcome === outcome &&
        other.reason === reason &&
        other.estimated === estimated &&
        other.isPriceGuessed === isPriceGuessed &&
        other.cut === cut &&
        other.origin === origin,
    );
    return known >= 0
      ? known
      : this.#endings.push({ outcome, reason, estimated, isPriceGuessed, cut, origin }) - 1;
  }
}
