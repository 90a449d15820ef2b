// Who comes back. A refused caller has a place in the line of its limits, and must be known again when it repeats its call. Few clients
// count their repeats, and many repeat on a new connection: the same call of the same agent, after a refusal, is its repeat.

import { hashString } from '../../core/common/hash-string.ts';

/** Calls remembered. Beyond it all are forgotten, and who comes back is a newcomer. */
const MAX_REMEMBERED = 4_096;

/** Who does not come within this time after its wait does not come back. */
const EXPIRY_MS = 5_000;

/** Callers that begin together are refused one after the other: so soon after a refusal an equal call may be another's. */
const TOGETHER_MS = 1_000;

/** A connection of a caller. */
export type CallerConnection = { readonly id: number; readonly isOpen: boolean };

/** A call as it names its caller. */
export type RepeatableCall = {
  /** The same for the same call of the same agent, user and session. */
  readonly digest: number;
  readonly connection: CallerConnection;
  /** How often the caller has made it before, by its own count; undefined where it does not count. Some count 0 each time. */
  readonly repeats: number | undefined;
};

type Absent = {
  readonly caller: number;
  readonly connection: CallerConnection;
  readonly refusedMs: number;
  readonly dueMs: number;
};

/** The refused callers that are expected back. */
export class DeniedCallers {
  /** Who is due first is first. */
  readonly #absentByDigest = new Map<number, Absent[]>();
  #remembered = 0;
  #callers = 0;

  /** Calls that are remembered. */
  get size(): number {
    return this.#remembered;
  }

  /**
   * A 32-bit number for the caller: of a repeat the number that the same call was refused under, of any other call a new one. Ask once
   * per call: who is back is not expected any more.
   */
  numberOf(call: RepeatableCall, nowMs: number): number {
    this.#dropExpired(call.digest, nowMs);
    const absent = this.#absentByDigest.get(call.digest) ?? [];
    const returning = findReturning(absent, call, nowMs);
    if (returning === undefined) return hashString(`#${++this.#callers}\n${call.digest}`);
    this.#drop(call.digest, absent, absent.indexOf(returning), 1);
    return returning.caller;
  }

  /** What `numberOf` would say of a repeat, changing nothing; undefined for any other call. */
  preview(call: RepeatableCall, nowMs: number): number | undefined {
    const absent = this.#absentByDigest.get(call.digest)?.filter((each) => !isExpired(each, nowMs));
    return findReturning(absent ?? [], call, nowMs)?.caller;
  }

  /** The caller is refused at `nowMs`, and told to come back at `dueMs`. */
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

/** When a caller is refused, and when it may come back. */
export type RefusedTimes = { readonly nowMs: number; readonly dueMs: number };

/** Whose repeat the call is: on its own connection that caller's, else that of the first who may have sent it. */
function findReturning(
  absent: readonly Absent[],
  { connection, repeats }: RepeatableCall,
  nowMs: number,
): Absent | undefined {
  if (repeats !== undefined && repeats > 0) return absent[0];
  const isLater = ({ refusedMs }: Absent): boolean => nowMs - refusedMs >= TOGETHER_MS;
  const own = absent.find((each) => each.connection.id === connection.id);
  // Who counts from 0 may be the next caller of a program that shares its connections.
  if (own !== undefined && (repeats === undefined || isLater(own))) return own;
  return absent.find((each) => !each.connection.isOpen || isLater(each));
}

function isExpired({ dueMs }: Absent, nowMs: number): boolean {
  return dueMs + EXPIRY_MS < nowMs;
}
