// Recognizes the retry of a denied call, so that its caller keeps its position in the retry queue. Few clients send a
// retry count, and many retry on a new connection. A call therefore counts as a retry if the same agent was denied an
// identical call before.

import type { Call } from '../../core/call/call.ts';
import { hashString } from '../../core/common/hash-string.ts';
import type { Clock } from '../../lib/runtime/clock.ts';

/**
 * Maximum number of calls tracked. When it is exceeded, all entries are dropped and their retries count as new calls.
 */
const MAX_REMEMBERED = 4_096;

/** An entry expires if the caller has not retried within this time after the retry delay ends. */
const EXPIRY_MS = 5_000;

/**
 * An identical call within this time after a denial may come from a different caller, because callers that start
 * together are denied in quick succession.
 */
const SIMULTANEOUS_START_MS = 1_000;

/** The client connection on which a call arrived. */
export type CallerConnection = { readonly id: number; readonly isOpen: boolean };

/** The attributes by which a retry is recognized. */
export type RepeatableCall = {
  /** See `retryDigestOf`. */
  readonly digest: number;
  readonly connection: CallerConnection;
  /** The client's own retry count; undefined if it sends none. Some clients always send 0. */
  readonly repeats: number | undefined;
};

/**
 * Hashes a call's agent, user and session with its `content`: whatever stays the same in a retry, and tells the call
 * apart from the caller's other calls.
 */
export function retryDigestOf({ agent, user, session }: Call, ...content: readonly unknown[]): number {
  return hashString([agent, user, session, ...content].join('\n'));
}

type ExpectedCaller = {
  readonly caller: number;
  readonly connection: CallerConnection;
  readonly deniedMs: number;
  readonly dueMs: number;
};

/** The denied callers that are expected to retry. */
export class DeniedCallers {
  /** Each list is sorted by `dueMs`. */
  readonly #expectedByDigest = new Map<number, ExpectedCaller[]>();
  #remembered = 0;
  #callers = 0;

  /** The number of calls being tracked. */
  get size(): number {
    return this.#remembered;
  }

  /**
   * Returns a 32-bit caller id: the original id for a retry, otherwise a new one. Call it once per call, because it
   * consumes the match.
   */
  numberOf(call: RepeatableCall, nowMs: number): number {
    this.#dropExpired(call.digest, nowMs);
    const expected = this.#expectedByDigest.get(call.digest) ?? [];
    const returning = findReturning(expected, call, nowMs);
    if (returning === undefined) return hashString(`#${++this.#callers}\n${call.digest}`);
    this.#drop(call.digest, expected, expected.indexOf(returning), 1);
    return returning.caller;
  }

  /** Like `numberOf`, but does not consume the match. Returns undefined if the call is not a retry. */
  preview(call: RepeatableCall, nowMs: number): number | undefined {
    const expected = this.#expectedByDigest.get(call.digest)?.filter((each) => !isExpired(each, nowMs));
    return findReturning(expected ?? [], call, nowMs)?.caller;
  }

  /** Records that the caller was denied at `nowMs` and may retry at `dueMs`. */
  expect({ digest, connection }: RepeatableCall, caller: number, { nowMs, dueMs }: DenialTimes): void {
    if (this.#remembered === MAX_REMEMBERED) this.#forgetAll();
    const expected = this.#expectedByDigest.getOrInsert(digest, []);
    let at = expected.length;
    while (at > 0 && (expected[at - 1] as ExpectedCaller).dueMs > dueMs) at -= 1;
    expected.splice(at, 0, { caller, connection, deniedMs: nowMs, dueMs });
    this.#remembered += 1;
  }

  #dropExpired(digest: number, nowMs: number): void {
    const expected = this.#expectedByDigest.get(digest);
    if (expected === undefined) return;
    const kept = expected.findIndex((each) => !isExpired(each, nowMs));
    this.#drop(digest, expected, 0, kept < 0 ? expected.length : kept);
  }

  #drop(digest: number, expected: ExpectedCaller[], at: number, count: number): void {
    expected.splice(at, count);
    this.#remembered -= count;
    if (expected.length === 0) this.#expectedByDigest.delete(digest);
  }

  #forgetAll(): void {
    this.#expectedByDigest.clear();
    this.#remembered = 0;
  }
}

/** The caller of one call. Nothing is looked up until `number` is called, because most callers are never denied. */
export type ReturningCaller = {
  /** A 32-bit number that is the same for a call and its retries. */
  number(): number;
  /**
   * Records that the call was denied and may be retried after `waitMs` (0 means never). Does nothing unless `number`
   * was called.
   */
  denied(waitMs: number): void;
};

/** Returns a lazy handle for the caller of one call. `describe` is called at most once. */
export function toReturningCaller(
  denied: DeniedCallers,
  clock: Clock,
  describe: () => RepeatableCall,
): ReturningCaller {
  let call: RepeatableCall | undefined;
  let number: number | undefined;
  return {
    number: () => {
      call ??= describe();
      number ??= denied.numberOf(call, clock.nowMs());
      return number;
    },
    denied: (waitMs) => {
      const nowMs = clock.nowMs();
      if (call && number !== undefined && waitMs > 0)
        denied.expect(call, number, { nowMs, dueMs: nowMs + waitMs });
    },
  };
}

/** When a caller is denied, and when it may retry. */
export type DenialTimes = { readonly nowMs: number; readonly dueMs: number };

/**
 * Finds the denied caller that is now retrying. It prefers a caller on the same connection, and otherwise picks the
 * first plausible one.
 */
function findReturning(
  expected: readonly ExpectedCaller[],
  { connection, repeats }: RepeatableCall,
  nowMs: number,
): ExpectedCaller | undefined {
  if (repeats !== undefined && repeats > 0) return expected[0];
  const isLater = ({ deniedMs }: ExpectedCaller): boolean => nowMs - deniedMs >= SIMULTANEOUS_START_MS;
  const own = expected.find((each) => each.connection.id === connection.id);
  // If the retry count is 0, the same connection does not prove that this is the same caller, because a program may
  // pool its connections.
  if (own !== undefined && (repeats === undefined || isLater(own))) return own;
  return expected.find((each) => !each.connection.isOpen || isLater(each));
}

function isExpired({ dueMs }: ExpectedCaller, nowMs: number): boolean {
  return dueMs + EXPIRY_MS < nowMs;
}
