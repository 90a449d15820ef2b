// Which wait a refused caller is told. Callers refused on a bucket are told places one behind the other, so that those
// who obey do not come back together and collide. Promises are bounded; retry-time.ts says which time is next.

import type { Slot } from '../bucket/bucket-shape.ts';
import { isKept, nextDueMs, type Promised, type Promises, type WantedPlace } from './retry-time.ts';

/** Promises kept per bucket. Beyond it callers are told the end of the line, which then stays where it is. */
export const MAX_PROMISES = 1_024;

/** Promises kept for all buckets together, beside FEW_PROMISES for each: about 10 MB. */
export const MAX_ALL_PROMISES = 65_536;

/** Promises that every bucket may keep, so that a flood at others does not take the line from it. */
export const FEW_PROMISES = 8;

/** A caller that comes later than this after its time is a newcomer again. */
export const PROMISE_EXPIRY_MS = 5_000;

type Line = Promises & { readonly promises: Promised[]; readonly byCaller: Map<number, Promised> };

/** The places promised to refused callers, by bucket. */
export class RetryQueue {
  readonly #lines = new Map<Slot, Line>();
  #promises = 0;

  /**
   * The time at which this caller should come back, in whole milliseconds.
   *
   * A caller that comes back early is told the same time again, unless it now asks for more. One that came in time and
   * was refused nevertheless, because somebody without a promise took what it counted on, is told the first time at
   * which the others leave it enough.
   */
  promise(slot: Slot, wanted: WantedPlace, nowMs: number): number {
    const line = this.#lineOf(slot, nowMs);
    const { callerHash, amount } = wanted;
    const promised = line.byCaller.get(callerHash);
    if (promised !== undefined && isKept(promised, wanted, nowMs)) {
      promised.toldMs = toldMs(promised, wanted, nowMs);
      return promised.toldMs;
    }
    if (promised !== undefined) this.#counted(line, () => take(line, promised));
    const wasPutOff = promised !== undefined;
    const dueMs = nextDueMs(line, wanted, wasPutOff, nowMs);
    const told = Math.min(dueMs, wanted.latestMs ?? dueMs);
    if (this.#hasRoom(line))
      this.#counted(line, () =>
        add(line, { callerHash, amount, dueMs, isReturning: wasPutOff, toldMs: told }),
      );
    return told;
  }

  /** What `promise` would tell this caller, promising nothing. */
  preview(slot: Slot, wanted: WantedPlace, nowMs: number): number {
    const promises = (this.#lines.get(slot)?.promises ?? []).filter((each) => !isExpired(each, nowMs));
    const promised = promises.find(({ callerHash }) => callerHash === wanted.callerHash);
    if (promised !== undefined && isKept(promised, wanted, nowMs)) return toldMs(promised, wanted, nowMs);
    const others = promises.filter((each) => each !== promised);
    const dueMs = nextDueMs({ promises: others, end: undefined }, wanted, promised !== undefined, nowMs);
    return Math.min(dueMs, wanted.latestMs ?? dueMs);
  }

  /** Does this caller come when it was told to? */
  isExpected(slot: Slot, callerHash: number, nowMs: number): boolean {
    const promised = this.#lines.get(slot)?.byCaller.get(callerHash);
    return promised !== undefined && promised.toldMs <= nowMs && !isExpired(promised, nowMs);
  }

  /** Promises kept, over all lines. */
  get promises(): number {
    return this.#promises;
  }

  /** Buckets with a line. */
  get size(): number {
    return this.#lines.size;
  }

  /** Is anybody promised a place at this bucket? */
  has(slot: Slot): boolean {
    return this.#lines.has(slot);
  }

  /** The caller was served: its next call is a newcomer. */
  keep(slot: Slot, callerHash: number): void {
    const line = this.#lines.get(slot);
    const promised = line?.byCaller.get(callerHash);
    if (line === undefined || promised === undefined) return;
    this.#counted(line, () => take(line, promised));
    if (line.promises.length === 0) this.#lines.delete(slot);
  }

  /** The bucket is gone or has other numbers: what was promised says nothing any more. */
  forget(slot: Slot): void {
    this.#promises -= this.#lines.get(slot)?.promises.length ?? 0;
    this.#lines.delete(slot);
  }

  /** Drops promises that have expired. */
  sweep(nowMs: number): void {
    for (const [slot, line] of this.#lines) {
      this.#counted(line, () => dropExpired(line, nowMs));
      if (line.promises.length === 0) this.#lines.delete(slot);
    }
  }

  #hasRoom({ promises: { length } }: Line): boolean {
    return length < FEW_PROMISES || (length < MAX_PROMISES && this.#promises < MAX_ALL_PROMISES);
  }

  #counted(line: Line, change: () => void): void {
    this.#promises -= line.promises.length;
    change();
    this.#promises += line.promises.length;
  }

  #lineOf(slot: Slot, nowMs: number): Line {
    const line = this.#lines.get(slot);
    if (line !== undefined) {
      this.#counted(line, () => dropExpired(line, nowMs));
      return line;
    }
    const created: Line = { promises: [], byCaller: new Map(), end: undefined };
    this.#lines.set(slot, created);
    return created;
  }
}

/** A caller whose place is kept is told the same time again until that has come, and then the rest. */
function toldMs(promised: Promised, { latestMs = promised.dueMs }: WantedPlace, nowMs: number): number {
  return nowMs < promised.toldMs ? promised.toldMs : Math.min(promised.dueMs, latestMs);
}

function add(line: Line, promised: Promised): void {
  let at = line.promises.length;
  while (at > 0 && (line.promises[at - 1] as Promised).dueMs > promised.dueMs) at--;
  line.promises.splice(at, 0, promised);
  line.end = undefined;
  line.byCaller.set(promised.callerHash, promised);
}

function take(line: Line, promised: Promised): void {
  line.promises.splice(line.promises.indexOf(promised), 1);
  line.end = undefined;
  line.byCaller.delete(promised.callerHash);
}

function isExpired({ dueMs }: Promised, nowMs: number): boolean {
  return dueMs + PROMISE_EXPIRY_MS < nowMs;
}

function dropExpired(line: Line, nowMs: number): void {
  let expired = 0;
  for (const promised of line.promises) {
    if (!isExpired(promised, nowMs)) break;
    line.byCaller.delete(promised.callerHash);
    expired += 1;
  }
  if (expired === 0) return;
  line.promises.splice(0, expired);
  line.end = undefined;
}
