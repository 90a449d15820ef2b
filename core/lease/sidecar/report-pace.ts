// How soon a sidecar may send its next report to one owner. An owner that is overrun answers late, and is then left more time: what it
// grants is good for a second only, so behind a long line of reports it would allow nothing at all.

/**
 * A report of shares is always answered. What comes up meanwhile waits for that, at most so long, and then goes together: under a hot limit
 * each call would send a report of its own. An answer that takes longer is late.
 */
const USUAL_MS = 100;
/** Between two reports lies so many times what an answer is late. */
const PAUSES = 4;
/** Answers expire, and so do the grants of calls that wait. */
const MOST_PAUSE_MS = 900;
/** Reports whose answers are waited for. */
const MAX_SENT = 16;

/** Time is whole monotonic milliseconds. */
export class ReportPace {
  /** Reports that have no answer yet, oldest first. */
  #sent: { readonly seq: number; readonly atMs: number }[] = [];
  #last = { seq: 0, atMs: Number.NEGATIVE_INFINITY, isAwaited: false };
  #lateMs = 0;

  /** No report leaves before. */
  get quietUntilMs(): number {
    const { atMs, isAwaited } = this.#last;
    const pauseMs = Math.max(isAwaited ? USUAL_MS : 0, Math.min(PAUSES * this.#lateMs, MOST_PAUSE_MS));
    return pauseMs === 0 ? Number.NEGATIVE_INFINITY : atMs + pauseMs;
  }

  /** The report with this number leaves now. `isAwaited`: an owner answers it as soon as it has read it. */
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
    // An owner may hold a call, so other answers can only show that it is less late. Some sidecars never get any but these.
    this.#lateMs = Math.min(this.#lateMs, latenessOf(this.#last, nowMs));
  }

  /** A new owner has read the first report, and will answer none that left since. */
  adopted(nowMs: number): void {
    this.answered(this.#sent[0]?.seq ?? 0, nowMs);
    this.#sent = [];
    this.#last.isAwaited = false;
  }

  /** The next report leaves at once. */
  reset(): void {
    this.#sent = [];
    this.#last.isAwaited = false;
    this.#lateMs = 0;
  }
}

function latenessOf({ atMs }: { readonly atMs: number }, nowMs: number): number {
  return Math.max(0, nowMs - atMs - USUAL_MS);
}
