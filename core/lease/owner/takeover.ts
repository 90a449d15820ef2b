// What a new owner cannot know yet: what earlier owners granted last, and which calls go on with it. Sidecars tell, and time does.

import { RESERVATION_DEADLINE_MS } from '../../chain/engine.ts';
import { SLOW_MS, type UseRecord } from '../../key/durable-use.ts';
import type { KeyBounds, Past } from '../../key/key-table.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { atOwnerMs, GRANT_MEMORY_MS } from '../protocol/clocks.ts';

/** How an ownership begins. */
export type OwnerStart = {
  readonly shard: number;
  /** Higher than that of any earlier owner. */
  readonly epoch: number;
  /** Nobody has owned the shard before: nothing is in use, and every bucket is full. */
  readonly isFirst: boolean;
  /** Use that earlier owners saved. */
  readonly saved: readonly UseRecord[];
  /** All other use, by the owner just before: every bucket that is not there is full. Undefined where it did not end in order. */
  readonly handedOver?: readonly UseRecord[] | undefined;
  /** Sidecars that may have calls running which an earlier owner granted. */
  readonly expected: ReadonlySet<string>;
  /** It may give shares: every replica knows them. */
  readonly spreads?: boolean;
  /** Those of the replica's other shards. */
  readonly bucketsElsewhere?: KeyBounds['bucketsElsewhere'];
};

/** The longest wait for sidecars to say which calls they have running: quota.md 3.9. */
const LEARNING_MS = atOwnerMs(10_000);

/** By then calls of a sidecar that is cut off are over, as far as any owner counts them. */
const OUTLIVED_MS = atOwnerMs(RESERVATION_DEADLINE_MS);

/** See above. Time is whole monotonic milliseconds. */
export class Takeover {
  /** What the buckets begin with. */
  readonly past: Past;
  /** By then whatever an earlier owner granted is used, or never will be. Nothing is granted before. */
  readonly grantsFromMs: number;
  /** From then on it is known what is used of every bucket. */
  readonly knowsAllFromMs: number;
  readonly startedAtMs: number;
  /** Sidecars that may have something of an earlier owner, and were not heard. */
  readonly #strangers: Set<string>;

  /** What was handed over of limits that were not in force here yet. */
  #unclaimed: readonly UseRecord[];

  constructor({ isFirst, saved, handedOver, expected }: OwnerStart, nowMs: number) {
    const knowsAll = isFirst || handedOver !== undefined;
    this.grantsFromMs = isFirst ? nowMs : nowMs + GRANT_MEMORY_MS;
    this.knowsAllFromMs = knowsAll ? nowMs : this.grantsFromMs + SLOW_MS;
    this.past = { saved, handedOver, emptyAtMs: knowsAll ? undefined : this.grantsFromMs };
    this.#unclaimed = handedOver ?? [];
    this.startedAtMs = nowMs;
    this.#strangers = new Set(isFirst ? [] : expected);
  }

  /** When every bucket that is not saved was empty. -Infinity: it is known what was left. */
  get emptyAtMs(): number {
    return this.past.emptyAtMs ?? Number.NEGATIVE_INFINITY;
  }

  /** By then every sidecar that can reach the owner has been heard; -Infinity once all are. */
  get heardByMs(): number {
    return this.hasStrangers ? this.startedAtMs + LEARNING_MS : Number.NEGATIVE_INFINITY;
  }

  get hasStrangers(): boolean {
    return this.#strangers.size > 0;
  }

  /** The sidecar has told all that it has of an earlier owner. Returns whether it was the last one missing. */
  heard(sidecar: string): boolean {
    return this.#strangers.delete(sidecar) && this.#strangers.size === 0;
  }

  /** These limits are in force: their buckets begin with what was handed over. */
  claim(rules: readonly LimitRule[]): void {
    this.#unclaimed = this.#unclaimed.filter(({ ruleId }) => !rules.some(({ id }) => id === ruleId));
  }

  /** What was handed over and nobody has claimed, for the next owner: nothing once those buckets are full. */
  unclaimed(nowMs: number): readonly UseRecord[] {
    return nowMs < this.startedAtMs + SLOW_MS ? this.#unclaimed : [];
  }

  /**
   * The part of a limit, from 0 to 1, on which strangers may be living at most: all of it at first, and what is theirs by their number later.
   * `heard`: sidecars that were.
   */
  strangePart({ failureMode }: Pick<LimitRule, 'failureMode'>, heard: number, nowMs: number): number {
    const untilMs = this.startedAtMs + (failureMode === 'Closed' ? OUTLIVED_MS : LEARNING_MS);
    const { size } = this.#strangers;
    return nowMs < untilMs && size > 0 ? 1 : size / Math.max(1, size + heard);
  }

  /** While there are strangers: may one have calls that hold slots of this limit? */
  isInDoubt({ shape, failureMode }: LimitRule, nowMs: number): boolean {
    if (shape.windowMs !== 0) return false;
    return nowMs < this.startedAtMs + (failureMode === 'Closed' ? OUTLIVED_MS : LEARNING_MS);
  }
}
