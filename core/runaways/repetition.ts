// Finds two kinds of loop in which some results are new, so that a streak of known results never forms. The evidence is
// weaker than such a streak, so these loops are held but never stopped.

/** What the model did in one turn, and what came back, as signed 32-bit hashes. */
export type Move =
  /** Tool calls, or an action that is written as text. An `edit` writes a file. */
  | { readonly kind: 'call' | 'edit'; readonly call: number; readonly result: number }
  /** A response without an action, followed by a message that asks the model to continue. */
  | { readonly kind: 'idle'; readonly message: number; readonly isLong: boolean };

export type RepetitionLoop = {
  /** `repeats`: most recent calls repeat an earlier one. `idle`: the model only talks, and is told to continue. */
  readonly pattern: 'repeats' | 'idle';
  /** The number of calls that show the pattern. */
  readonly calls: number;
};

/** A loop has at least MIN_REPEATS repeats among this many calls. Healthy recorded runs had up to 9. */
export const REPEAT_WINDOW = 12;
const MIN_REPEATS = 10;

/**
 * A call is held only if it occurs MIN_EARLIER times among the last MEMORY calls. That spares a routine of five or more
 * fixed steps for each new item.
 */
const MEMORY = 16;
const MIN_EARLIER = 3;

const MIN_IDLE = 8;

/** The recent moves of one conversation. */
export class Repetition {
  /** The loop that the last move belongs to, if any. */
  loop: RepetitionLoop | undefined;
  /** True once users have been notified of a loop. The new results within a loop do not reset it. */
  isNotified = false;
  /** The hashes of recent calls and of their results, oldest first. */
  readonly #calls: number[] = [];
  readonly #results: number[] = [];
  /** One bit for each call in the window, which is set for a repeat. */
  #repeats = 0;
  #followsSameEdit = false;
  #message = 0;
  #idleCalls = 0;

  /** Records the next turn. A turn without a move ends any loop. */
  record(move: Move | undefined): void {
    if (move?.kind === 'idle') this.#recordIdle(move);
    else if (move === undefined) this.reset();
    else this.#recordCall(move);
    if (this.#repeats === 0 && this.#idleCalls <= 1) this.isNotified = false;
  }

  /** Restarts the counts. */
  reset(): void {
    this.loop = undefined;
    this.isNotified = false;
    this.#repeats = 0;
    this.#idleCalls = 0;
    this.#followsSameEdit = false;
  }

  #recordIdle({ message, isLong }: Extract<Move, { kind: 'idle' }>): void {
    // If the model has never taken an action, long texts are probably its job.
    if (isLong && this.#calls.length === 0) {
      this.reset();
      return;
    }
    this.#idleCalls = message === this.#message ? this.#idleCalls + 1 : 1;
    this.#message = message;
    this.loop = this.#idleCalls < MIN_IDLE ? undefined : { pattern: 'idle', calls: this.#idleCalls };
  }

  #recordCall({ kind, call, result }: Exclude<Move, { kind: 'idle' }>): void {
    const last = this.#calls.lastIndexOf(call);
    const hasChanged = last >= 0 && this.#results[last] !== result;
    // A repeated call whose result has changed is a poll that shows progress, unless the agent has just written the
    // same file again, which polling does not need.
    const isProgress = hasChanged && (kind === 'edit' || !this.#followsSameEdit);
    this.#repeats = isProgress ? 0 : (2 * this.#repeats + Number(last >= 0)) % 2 ** REPEAT_WINDOW;
    const calls = countBits(this.#repeats);
    const isLoop = calls >= MIN_REPEATS && this.#calls.filter((each) => each === call).length >= MIN_EARLIER;
    this.loop = isLoop ? { pattern: 'repeats', calls } : undefined;
    this.#followsSameEdit = kind === 'edit' && last >= 0 && !hasChanged;
    this.#idleCalls = 0;
    if (this.#calls.push(call) > MEMORY) this.#calls.shift();
    if (this.#results.push(result) > MEMORY) this.#results.shift();
  }
}

function countBits(bits: number): number {
  let count = 0;
  for (let rest = bits; rest !== 0; rest >>= 1) count += rest & 1;
  return count;
}
