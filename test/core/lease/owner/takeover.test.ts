// Tests a new owner with sidecars that have slots that the owner has not learned about yet.

import { beforeEach, describe, expect, it } from 'vitest';
import { ShardOwner } from '../../../../core/lease/owner/shard-owner.ts';
import type { OwnerStart } from '../../../../core/lease/owner/takeover.ts';
import type { NewRequest, OwnerReply } from '../../../../core/lease/protocol/reserve-messages.ts';
import { atOwnerMs, GRANT_MS } from '../../../../core/lease/protocol/safety.ts';
import { ReserveClient } from '../../../../core/lease/sidecar/reserve-client.ts';
import type { LimitRule } from '../../../../core/policy/plan.ts';
import { costOf, createCall, createRule } from '../../sample-rules.ts';

const MINUTE = 60_000;

const slotsOf = (max: number, failureMode: LimitRule['failureMode'] = 'Share') =>
  createRule({ unit: 'Concurrency', shape: { capacity: max, limit: 0, windowMs: 0 }, failureMode });

let nowMs: number;
let owner: ShardOwner;
let sidecars: Map<string, ReserveClient>;
beforeEach(() => {
  nowMs = 0;
  sidecars = new Map(['one', 'two'].map((name) => [name, new ReserveClient(0)]));
});

function begin(rule: LimitRule, epoch: number, start: Partial<OwnerStart> = {}): void {
  const expected = new Set(sidecars.keys());
  owner = new ShardOwner(
    { shard: 0, epoch, isFirst: epoch === 1, saved: [], expected, ...start },
    { nowMs, wallMs: nowMs },
  );
  owner.apply({ revision: 1, rules: [rule], tools: [] }, nowMs);
  for (const sidecar of sidecars.values()) sidecar.repeat();
}

function report(name: string, sidecar: ReserveClient): void {
  const said = sidecar.takeReport(1, nowMs);
  if (said !== undefined) owner.applyReport(name, said, nowMs);
}

/** Delivers a reply to this sidecar and returns the number of calls granted. */
function hear(name: string, reply: OwnerReply): number {
  const answers = sidecars.get(name)?.applyReply(reply, nowMs) ?? [];
  return answers.filter(({ kind }) => kind === 'granted').length;
}

/** Advances time and returns the number of calls granted. `silent` lists disconnected sidecars. */
function pass(ms: number, silent: readonly string[] = []): number {
  let granted = 0;
  for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 10) {
    for (const [name, sidecar] of sidecars) if (!silent.includes(name)) report(name, sidecar);
    owner.wake(nowMs, nowMs);
    for (const [name, reply] of owner.takeReplies(nowMs)) granted += hear(name, reply);
  }
  return granted;
}

function ask(name: string, rule: LimitRule, calls = 1): number[] {
  const wanted: NewRequest = {
    rules: [rule.id],
    call: createCall(),
    metering: 'complete',
    maxHoldMs: 0,
    callerHash: 1,
    cost: Array.from(costOf({ Concurrency: 1 })),
  };
  return Array.from({ length: calls }, () => (sidecars.get(name) as ReserveClient).reserve(wanted, nowMs));
}

describe('a new owner', () => {
  it('announces in its first reply that it holds requests', () => {
    const rule = slotsOf(1);
    begin(rule, 1);
    pass(100);
    ask('one', rule);
    begin(rule, 2);
    report('one', sidecars.get('one') as ReserveClient);
    expect([...owner.takeReplies(nowMs)]).toMatchObject([
      ['one', { inReplyTo: 0, holdsMs: Math.ceil(atOwnerMs(GRANT_MS)) }],
    ]);
  });

  it('grants no slot until all running calls are reported, however many reports that takes', () => {
    const rule = slotsOf(350);
    begin(rule, 1);
    ask('one', rule, 350);
    expect(pass(1_000)).toBe(350);
    begin(rule, 2);
    const grantsMs = atOwnerMs(GRANT_MS);
    pass(grantsMs - 10, ['one']);
    ask('two', rule);
    expect(pass(3_000)).toBe(0);
  });

  it('does not wait for further reports from sidecars with no running calls', () => {
    const rule = slotsOf(1);
    begin(rule, 1);
    ask('one', rule).forEach((id) => {
      pass(100);
      sidecars.get('one')?.end(id, undefined);
    });
    pass(100);
    begin(rule, 2);
    ask('two', rule);
    expect(pass(atOwnerMs(GRANT_MS) + 500)).toBe(1);
  });

  it('counts running calls even if their slots were reassigned, and grants no slot until one is free', () => {
    const rule = slotsOf(2);
    begin(rule, 1);
    const [first = 0, second = 0] = ask('one', rule, 2);
    pass(100);
    begin(rule, 2);
    pass(11_000, ['one']);
    const [third = 0] = ask('two', rule);
    expect(pass(1_000, ['one'])).toBe(1);
    pass(1_000);
    // Three calls are running, but there are only two slots.
    for (const [name, id, granted] of [
      ['one', first, 0],
      ['two', third, 1],
    ] as const) {
      sidecars.get(name)?.end(id, undefined);
      pass(500);
      ask('two', rule);
      expect(pass(1_000)).toBe(granted);
    }
    sidecars.get('one')?.end(second, undefined);
  });

  it.each([
    ['Share', 10_000],
    ['Open', 10_000],
    ['Closed', 15 * MINUTE],
  ] as const)('waits for a partitioned sidecar according to failureMode %s', (failureMode, waitMs) => {
    const rule = slotsOf(1, failureMode);
    begin(rule, 1);
    ask('one', rule);
    pass(100);
    begin(rule, 2);
    ask('two', rule);
    expect(pass(waitMs - 10, ['one'])).toBe(0);
    expect(pass(atOwnerMs(waitMs) - waitMs + 1_500, ['one'])).toBe(1);
  });

  it('stops waiting again once the sidecar whose report was dropped has reported', () => {
    const rule = slotsOf(1, 'Share');
    begin(rule, 2, { expected: new Set(['lost', 'late']) });
    pass(MINUTE);
    owner.reportDropped('late', nowMs);
    ask('two', rule);
    expect(pass(1_000)).toBe(0);
    owner.markUnused('late', nowMs);
    expect(pass(1_000)).toBe(1);
  });

  it('does not wait for sidecars that are dead or never reserved anything', () => {
    const rule = slotsOf(1, 'Closed');
    begin(rule, 2, { expected: new Set(['dead', 'idle']) });
    owner.removeSidecar('dead', nowMs);
    ask('two', rule);
    expect(pass(2_000)).toBe(0);
    owner.markUnused('idle', nowMs);
    expect(pass(1_000)).toBe(1);
  });
});

describe('a pause in which a new owner receives no reports', () => {
  it.each([
    ['Share', 5_000, 6_000, true],
    ['Share', 11_000, MINUTE, false],
    ['Share', 14.5 * MINUTE, 15.2 * MINUTE, false],
    ['Closed', 5_000, 6_000, true],
    ['Closed', MINUTE, 2 * MINUTE, false],
    ['Closed', 14.5 * MINUTE, 14.9 * MINUTE, true],
    ['Closed', 14.5 * MINUTE, 15.2 * MINUTE, true],
    ['Closed', 16 * MINUTE, 17 * MINUTE, false],
  ] as const)(
    'under %s, from %i to %i ms, cuts short the wait for missing sidecars: %s',
    (mode, fromMs, toMs, isCut) => {
      begin(slotsOf(1, mode), 2);
      expect(owner.isWaitCutShort(fromMs, toMs)).toBe(isCut);
      for (const name of sidecars.keys()) owner.markUnused(name, nowMs);
      expect(owner.isWaitCutShort(fromMs, toMs)).toBe(false);
    },
  );
});
