// One sidecar and the successive owners of one shard. The test scripts message loss and crashes.

import type { Unit } from '../../../core/call/unit.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import { ShardOwner } from '../../../core/lease/owner/shard-owner.ts';
import type { Draw, DrawReply } from '../../../core/lease/protocol/chunk-messages.ts';
import type { ReserveReply } from '../../../core/lease/protocol/reserve-messages.ts';
import { ReserveClient } from '../../../core/lease/sidecar/reserve-client.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { Disk } from '../decide/crashing-process.ts';
import { costOf, createCall } from '../sample-rules.ts';

/** Longer than an owner waits before it grants anything. */
const SETTLED_MS = 2_000;

/** Replies to a lease request (a draw) synchronously. Returns undefined if the request fails. */
type Hub = (draw: Draw) => DrawReply | undefined;

/** Starts with an owner that is ready to grant. */
export class OneSidecar {
  readonly client = new ReserveClient(0);
  readonly disk = new Disk();
  /** Whether the owner's replies are dropped. */
  isDeaf = false;
  /** Whether the store is unavailable, so that nothing is saved. */
  isStoreAway = false;
  /** Whether the sidecar applies policy updates. */
  appliesPolicies = true;
  /** How often the sidecar had to adopt a new session. */
  sessions = 0;
  /** The call used for subsequent requests. */
  call = createCall();
  readonly #hub: Hub | undefined;
  #rules: readonly LimitRule[];
  #revision = 1;
  #appliedRevision = 1;
  #owner: ShardOwner;
  #epoch = 1;
  #session = '';
  #nowMs = 0;

  constructor(rules: readonly LimitRule[], hub?: Hub) {
    this.#hub = hub;
    this.#rules = rules;
    this.#owner = this.#takeOver([], undefined);
    this.pass(SETTLED_MS);
  }

  get owner(): ShardOwner {
    return this.#owner;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Reserves a call under one rule, or under several. */
  ask(
    rules: LimitRule | readonly LimitRule[],
    cost: Partial<Record<Unit, number>>,
    maxHoldMs = 0,
    prefersHold = false,
  ): number {
    return this.client.reserve(
      {
        rules: [rules].flat().map(({ id }) => id),
        call: this.call,
        metering: 'complete',
        maxHoldMs,
        prefersHold,
        callerHash: 1,
        cost: Array.from(costOf(cost)),
      },
      this.#nowMs,
    );
  }

  /** Updates the policies on the owner. */
  change(rules: readonly LimitRule[]): void {
    this.#rules = rules;
    this.#revision += 1;
    this.#apply(this.#owner);
  }

  /** Kills the owner and starts its replacement. */
  replaceOwner(): void {
    this.#epoch += 1;
    this.#owner = this.#takeOver(['s'], undefined);
    this.client.repeat();
  }

  /** Shuts the owner down gracefully once its grants expire. The next one has these rules. Returns the handover. */
  moveOwner(rules = this.#rules): readonly UsageRecord[] | undefined {
    this.#epoch += 1;
    const handedOver = this.#owner.handover(this.#nowMs);
    this.#rules = rules;
    this.#owner = this.#takeOver(['s'], handedOver);
    this.client.repeat();
    return handedOver;
  }

  /** Advances time by `ms` and returns the replies received. */
  pass(ms: number): ReserveReply[] {
    const answers: ReserveReply[] = [];
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; this.#nowMs += 10)
      answers.push(...this.#talk());
    return answers;
  }

  /** Advances time by `ms` in a single step. */
  skip(ms: number): void {
    this.#nowMs += ms;
    this.#owner.wake(this.#nowMs, this.#nowMs);
  }

  #takeOver(expected: readonly string[], handedOver: readonly UsageRecord[] | undefined): ShardOwner {
    const start = {
      shard: 0,
      epoch: this.#epoch,
      isFirst: false,
      saved: this.disk.records,
      handedOver,
      expected: new Set(expected),
      chunks: this.#hub && ({ kind: 'cluster', id: `owner${this.#epoch}` } as const),
    };
    const owner = new ShardOwner(start, { nowMs: this.#nowMs, wallMs: this.#nowMs });
    this.#apply(owner);
    return owner;
  }

  #apply(owner: ShardOwner): void {
    owner.apply({ revision: this.#revision, rules: this.#rules, tools: [] }, this.#nowMs);
  }

  #draw(): void {
    const { holder } = this.#owner;
    const draw = holder?.takeDraw(this.#nowMs);
    if (draw === undefined) return;
    const reply = this.#hub?.(draw);
    if (reply === undefined) holder?.failed(this.#nowMs);
    else holder?.applyReply(reply, this.#nowMs);
  }

  #talk(): ReserveReply[] {
    if (this.appliesPolicies) this.#appliedRevision = this.#revision;
    const report = this.client.takeReport(this.#appliedRevision, this.#nowMs);
    if (report !== undefined) this.#owner.applyReport('s', report, this.#nowMs);
    this.#draw();
    this.#owner.wake(this.#nowMs, this.#nowMs);
    const due = this.#owner.takeDueUsage();
    if (due !== undefined && this.isStoreAway) this.#owner.usageSaveFailed(this.#nowMs);
    else if (due !== undefined) {
      this.disk.save(due);
      this.#owner.usageSaved(due, this.#nowMs);
    }
    return [...this.#owner.takeReplies(this.#nowMs).values()].flatMap((reply) => {
      const session = `${reply.epoch} ${reply.session}`;
      if (session !== this.#session) this.sessions += 1;
      this.#session = session;
      return this.isDeaf ? [] : this.client.applyReply(reply, this.#nowMs);
    });
  }
}
