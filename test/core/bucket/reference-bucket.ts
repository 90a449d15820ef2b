// The reference model of a bucket. It keeps every event, and computes the level from the whole history on each read, in
// whole numerators of 1 / window. A settled call counts as if its actual cost had been charged when it was allowed.
// Usage beyond the reservation counts from the moment when it was charged. Of several such charges, the latest is
// refunded first.
//
// Changing the limit does not change the usage. If the change alone would cause debt, the debt is forgiven and no
// earlier charge is refunded. A limit that is raised later gives that much less, until the refill of a full bucket has
// paid it off.

import type { BucketShape } from '../../../core/bucket/bucket-shape.ts';

type Happening =
  | { readonly kind: 'charge'; readonly atMs: number; readonly charge: ReferenceCharge }
  | {
      readonly kind: 'reshape';
      readonly atMs: number;
      readonly shape: BucketShape;
      /** Units that no longer count as used. Negative when forgiven debt is reclaimed. */
      readonly forgiven: number;
    };

/** One charge of a reference bucket. */
type ReferenceCharge = { charged: number; isFinal: boolean };

/** One reservation of a reference bucket: its initial charge, then the charges for usage beyond it. */
export type ReferenceCall = { readonly reserved: number; readonly charges: ReferenceCharge[] };

/** A bucket that starts with `level` of its capacity. */
export class ReferenceBucket {
  readonly #first: BucketShape;
  readonly #level: number;
  readonly #startMs: number;
  readonly #past: Happening[] = [];
  #shape: BucketShape;
  /** Forgiven debt that is not yet paid off, as a numerator over the window. */
  #forgiven = 0n;
  #passedMs: number;

  constructor(shape: BucketShape, level: number, startMs: number) {
    this.#first = shape;
    this.#level = Math.min(level, shape.capacity);
    this.#startMs = startMs;
    this.#shape = shape;
    this.#passedMs = startMs;
  }

  /** Advances time. Refill that overflows a full bucket pays off the forgiven debt. */
  pass(nowMs: number): void {
    const { capacity, limit, windowMs } = this.#shape;
    const room = BigInt(capacity) * BigInt(windowMs) - this.numerator(this.#passedMs);
    const surplus = BigInt(limit) * BigInt(nowMs - this.#passedMs) - room;
    if (surplus > 0n) this.#forgiven = surplus < this.#forgiven ? this.#forgiven - surplus : 0n;
    this.#passedMs = nowMs;
  }

  charge(amount: number, atMs: number): ReferenceCall {
    return { reserved: amount, charges: [this.#charge(amount, atMs)] };
  }

  /** Charges any part of `used` that the call has not been charged for yet. */
  reportProgress({ charges }: ReferenceCall, used: number, atMs: number): void {
    const more = used - sum(charges);
    if (more > 0) charges.push(this.#charge(more, atMs));
  }

  /** Settles the call at `used`. An overcharge is refunded retroactively; any remainder is charged now. */
  settle(call: ReferenceCall, used: number, atMs: number): void {
    this.reportProgress(call, used, atMs);
    let left = used;
    for (const charge of call.charges) {
      if (!charge.isFinal) charge.charged = Math.min(charge.charged, left);
      left = Math.max(0, left - charge.charged);
    }
  }

  #charge(amount: number, atMs: number): ReferenceCharge {
    const charge = { charged: amount, isFinal: false };
    this.#past.push({ kind: 'charge', atMs, charge });
    return charge;
  }

  reshape(shape: BucketShape, atMs: number): void {
    const window = BigInt(shape.windowMs);
    const level = this.level(atMs);
    const more = shape.capacity - this.#shape.capacity;
    const owed = Number((this.#forgiven + window - 1n) / window);
    const forgiven = more > 0 ? -Math.min(owed, more) : Math.max(0, Math.min(-more, -(level + more)));
    this.#past.push({ kind: 'reshape', atMs, shape, forgiven });
    this.#shape = shape;
    this.#forgiven += BigInt(forgiven) * window;
    if (this.#forgiven < 0n) this.#forgiven = 0n;
    if (forgiven > 0) for (const each of this.#past) if (each.kind === 'charge') each.charge.isFinal = true;
  }

  /** The exact level as a numerator over the window. */
  numerator(nowMs: number): bigint {
    let { capacity, limit, windowMs } = this.#first;
    const window = BigInt(windowMs);
    let used = BigInt(capacity - this.#level) * window;
    let atMs = this.#startMs;
    const earnUntil = (untilMs: number): void => {
      if (untilMs <= atMs) return;
      const left = used - BigInt(limit) * BigInt(untilMs - atMs);
      used = left > 0n ? left : 0n;
      atMs = untilMs;
    };
    for (const happening of this.#past) {
      earnUntil(happening.atMs);
      if (happening.kind === 'charge') used += BigInt(happening.charge.charged) * window;
      else {
        ({ capacity, limit } = happening.shape);
        used -= BigInt(happening.forgiven) * window;
      }
    }
    earnUntil(nowMs);
    return BigInt(capacity) * window - used;
  }

  /** Whole units left, rounded down. */
  level(nowMs: number): number {
    const window = BigInt(this.#first.windowMs);
    const numerator = this.numerator(nowMs);
    const floor = numerator / window;
    return Number(numerator < 0n && floor * window !== numerator ? floor - 1n : floor);
  }
}

function sum(charges: readonly ReferenceCharge[]): number {
  return charges.reduce((total, { charged }) => total + charged, 0);
}
