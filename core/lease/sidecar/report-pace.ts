// Paces a sidecar's reports to one owner. If the owner answers late, the sidecar reports less often. A grant is valid
// for only a second, so an owner with a long backlog of reports would allow nothing at all.
// Invariant: no pause is longer than MOST_PAUSE_MS, which is less than a grant is valid.

/**
 * A share report is always answered. The next report waits for that answer, at most this long, and batches what has
 * come up. Otherwise each call under a hot limit would send its own report. An answer that takes longer is late.
 */
const USUAL_MS = 100;
/** The pause between two reports is this multiple of the lateness. */
const PAUSES = 4;
/** The pause is bounded because answers and grants expire. */
const MOST_PAUSE_MS = 900;
/** The most unanswered reports that are tracked. */
const MAX_SENT = 16;

export class ReportPace {
  /** Reports that have no answer yet, oldest first. */
  #sent: { readonly seq: number; readonly atMs: number }[] = [];
  #last = { seq: 0, atMs: Number.NEGATIVE_INFINITY, isAwaited: false };
  #lateMs = 0;

  /** The earliest time for the next report. */
  get quietUntilMs(): number {
    const { atMs, isAwaited } = this.#last;
    const pauseMs = Math.max(isAwaited ? USUAL_MS : 0, Math.min(PAUSES * this.#lateMs, MOST_PAUSE_MS));
    return pauseMs === 0 ? Number.NEGATIVE_INFINITY : atMs + pauseMs;
  }

  /** Records that a report is sent. `isAwaited`: the owner answers it as soon as it has read it. */
  sent(seq: number, isAwaited: boolean, nowMs: number): void {
    this.#last = { seq, atMs: nowMs, isAwaited };
    const [oldest] = this.#sent;
    if (oldest !== undefined) this.#lateMs = Math.max(this.#lateMs, latenessOf(oldest, nowMs));
    if (isAwaited && this.#sent.length < MAX_SENT) this.#sent.push({ seq, atMs: nowMs });
  }

  /** The owner has read all reports up to this one. */
  answered(seq: number, nowMs: number): void {
    const newest = this.#sent.findLast((sent) => sent.seq <= seq);
    if (newest !== undefined) {
      this.#lateMs = latenessOf(newest, nowMs);
      this.#sent = this.#sent.filter((sent) => sent.seq > seq);
    }
    if (seq < this.#last.seq) return;
    this.#last.isAwaited = false;
    // An owner may hold a call, so other answers can only lower the lateness. Some sidecars get only such answers.
    this.#lateMs = Math.min(this.#lateMs, latenessOf(this.#last, nowMs));
  }

  /** A new owner has read the first report. It will not answer the reports that were sent since. */
  adopted(nowMs: number): void {
    this.answered(this.#sent[0]?.seq ?? 0, nowMs);
    this.#sent = [];
    this.#last.isAwaited = false;
  }

  /** Lets the next report go out at once. */
  reset(): void {
    this.#sent = [];
    this.#last.isAwaited = false;
    this.#lateMs = 0;
  }
}

function latenessOf({ atMs }: { readonly atMs: number }, nowMs: number): number {
  return Math.max(0, nowMs - atMs - USUAL_MS);
}
