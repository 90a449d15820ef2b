// Recognizes the retry of a denied call, so that its caller keeps its position in the retry queue.
// Few clients count their retries, and many retry on a new connection. So the same call by the same agent after a
// denial counts as its retry.

import { hashString } from '../../core/common/hash-string.ts';

/** Most calls that are remembered. Beyond it all are dropped, and their retries count as new calls. */
const MAX_REMEMBERED = 4_096;

/** A caller that has not retried this long after its wait is no longer expected. */
const EXPIRY_MS = 5_000;

/**
 * Callers that start together are denied in quick succession. Within this time, an equal call may be another caller's.
 */
const TOGETHER_MS = 1_000;

/** A connection of a caller. */
export type CallerConnection = { readonly id: number; readonly isOpen: boolean };

/** The attributes by which a retry is recognized. */
export type RepeatableCall = {
  /** The same for the same call of the same agent, user and session. */
  readonly digest: number;
  readonly connection: CallerConnection;
  /** The client's own retry count; undefined if it sends none. Some clients always send 0. */
  readonly repeats: number | undefined;
};

type Absent = {
  readonly caller: number;
  readonly connection: CallerConnection;
  readonly refusedMs: number;
  readonly dueMs: number;
};

/** The denied callers that are expected to retry. */
export class DeniedCallers {
  /** Each list is sorted by `dueMs`. */
  readonly #absentByDigest = new Map<number, Absent[]>();
  #remembered = 0;
  #callers = 0;

  /** Calls that are remembered. */
  get size(): number {
    return this.#remembered;
  }

  /**
   * A 32-bit number for the caller: for a retry the number under which the call was denied, otherwise a new one. Call
   * it once per call, because it consumes the match.
   */
  numberOf(call: RepeatableCall, nowMs: number): number {
    this.#dropExpired(call.digest, nowMs);
    const absent = this.#absentByDigest.get(call.digest) ?? [];
    const returning = findReturning(absent, call, nowMs);
    if (returning === undefined) return hashString(`#${++this.#callers}\n${call.digest}`);
    this.#drop(call.digest, absent, absent.indexOf(returning), 1);
    return returning.caller;
  }

  /** What `numberOf` would return for a retry; undefined for any other call. Changes nothing. */
  preview(call: RepeatableCall, nowMs: number): number | undefined {
    const absent = this.#absentByDigest.get(call.digest)?.filter((each) => !isExpired(each, nowMs));
    return findReturning(absent ?? [], call, nowMs)?.caller;
  }

  /** Records that the caller was denied at `nowMs` and may retry at `dueMs`. */
  expect({ digest, connection }: RepeatableCall, caller: number, { nowMs, dueMs }: RefusedTimes): void {
    if (this.#remembered === MAX_REMEMBERED) this.#forgetAll();
    const absent = this.#absentByDigest.get(digest) ?? [];
    this.#absentByDigest.set(digest, absent);
    let at = absent.length;
    while (at > 0 && (absent[at - 1] as Absent).dueMs > dueMs) at -= 1;
    absent.splice(at, 0, { caller, connection, refusedMs: nowMs, dueMs });
    this.#remembered += 1;
  }

  #dropExpired(digest: number, nowMs: number): void {
    const absent = this.#absentByDigest.get(digest);
    if (absent === undefined) return;
    const kept = absent.findIndex((each) => !isExpired(each, nowMs));
    this.#drop(digest, absent, 0, kept < 0 ? absent.length : kept);
  }

  #drop(digest: number, absent: Absent[], at: number, count: number): void {
    absent.splice(at, count);
    this.#remembered -= count;
    if (absent.length === 0) this.#absentByDigest.delete(digest);
  }

  #forgetAll(): void {
    this.#absentByDigest.clear();
    this.#remembered = 0;
  }
}

/** When a caller is denied, and when it may retry. */
export type RefusedTimes = { readonly nowMs: number; readonly dueMs: number };

/**
 * The caller that is retrying: the one on the same connection, otherwise the first one that could have sent the call.
 */
function findReturning(
  absent: readonly Absent[],
  { connection, repeats }: RepeatableCall,
  nowMs: number,
): Absent | undefined {
  if (repeats !== undefined && repeats > 0) return absent[0];
  const isLater = ({ refusedMs }: Absent): boolean => nowMs - refusedMs >= TOGETHER_MS;
  const own = absent.find((each) => each.connection.id === connection.id);
  // A call with a retry count of 0 may come from another caller in a program that pools its connections.
  if (own !== undefined && (repeats === undefined || isLater(own))) return own;
  return absent.find((each) => !each.connection.isOpen || isLater(each));
}

function isExpired({ dueMs }: Absent, nowMs: number): boolean {
  return dueMs + EXPIRY_MS < nowMs;
}
