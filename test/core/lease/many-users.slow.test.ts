// How an owner handles many unverified users of one busy agent.

import { expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { toMessage } from '../../../core/denial/message.ts';
import { ShardOwner } from '../../../core/lease/owner/shard-owner.ts';
import type { ReserveReply } from '../../../core/lease/protocol/reserve-messages.ts';
import { toFullDenial } from '../../../core/lease/protocol/shared-denial.ts';
import { ReserveClient } from '../../../core/lease/sidecar/reserve-client.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { heapBytes } from '../heap-bytes.ts';
import { costOf, createCall } from '../sample-rules.ts';
import { createBudget, createRate } from './figures.ts';

const USERS = 100_000;
const AT_ONCE = 100;
const PER_USER = { per: ['user'], unit: 'Requests' } as const;
const HOUR = createRate(1, HOUR_MS, { ...PER_USER, id: 'hour', limit: 'hour' });
const DAY = createBudget(1, { ...PER_USER, id: 'day', limit: 'day' });
const COST = Array.from(costOf({ Requests: 1 }));

/** An owner, and a sidecar that reserves each call. `elsewhere`: buckets of the replica's other shards. */
function createOwner(rules: readonly LimitRule[], elsewhere = 0) {
  const start = {
    shard: 0,
    epoch: 1,
    isFirst: true,
    saved: [],
    expected: new Set<string>(),
  };
  const owner = new ShardOwner({ ...start, bucketsElsewhere: () => elsewhere }, { nowMs: 0, wallMs: 0 });
  owner.apply({ revision: 1, rules, tools: [] }, 0);
  const client = new ReserveClient(0);
  const wanted = { rules: rules.map(({ id }) => id), cost: COST, maxHoldMs: 0, callerHash: 1 };
  let nowMs = 0;
  const talk = (more = {}): ReserveReply[] => {
    nowMs += 100;
    const report = client.takeReport(1, nowMs);
    if (report !== undefined) owner.applyReport('s', { ...report, ...more }, nowMs);
    const due = owner.takeDueUsage();
    if (due !== undefined) owner.usageSaved(due, nowMs);
    return [...owner.takeReplies(nowMs).values()].flatMap((reply) => client.applyReply(reply, nowMs));
  };
  /** Makes one call per user, adding `more` to the reports. Returns the denials as callers see them. */
  const call = (first: number, count: number, more = {}): string[] => {
    for (let user = first; user < first + count; user++)
      client.reserve(
        {
          ...wanted,
          metering: 'complete',
          call: createCall({ user: `user-${user}@example.com` }),
        },
        nowMs,
      );
    const answers: ReserveReply[] = [];
    while (answers.length < count) answers.push(...talk(more));
    for (const { id } of answers) client.end(id, undefined);
    return answers.flatMap((each) => (each.kind === 'refused' ? toMessage(toFullDenial(each, rules)) : []));
  };
  /** Makes calls for this many users, pausing after every hundred. */
  const callAll = (users: number, pauseMs: number): void => {
    for (let first = 0; first < users; first += AT_ONCE) {
      expect(call(first, AT_ONCE)).toEqual([]);
      nowMs += pauseMs;
      owner.wake(nowMs, nowMs);
    }
  };
  return { owner, call, callAll };
}

it(`each of ${USERS} daily users has a separate hourly limit and daily budget`, async ({ annotate }) => {
  const { owner, call, callAll } = createOwner([HOUR, DAY]);
  const emptyBytes = heapBytes();
  callAll(USERS, (23 * HOUR_MS * AT_ONCE) / USERS);
  const grownBytes = heapBytes() - emptyBytes;
  await annotate(`${owner.bucketsOf('claimed')} buckets, ${Math.round(grownBytes / 2 ** 20)} MiB`);
  expect(grownBytes).toBeLessThan(180 * 2 ** 20);
  expect(call(0, 1)).toEqual([expect.not.stringContaining('share one bucket')]);
});

it('tracks 1,000 users separately even when other shards use all key capacity, and reports a shared bucket for later users', () => {
  const { call, callAll } = createOwner([HOUR, DAY], Number.POSITIVE_INFINITY);
  callAll(1_000, 0);
  expect(call(1_000, 2)).toEqual([expect.stringContaining('some share one bucket')]);
});

it('uses little memory to charge every bucket for what a sidecar may have spent', () => {
  const rule = createRate(3, 24 * HOUR_MS, PER_USER);
  const { call, callAll } = createOwner([rule]);
  callAll(15_000, 2_000);
  const beforeBytes = heapBytes();
  const equal = {
    rule: rule.id,
    session: 1,
    acked: 0,
    allowance: 0,
    isIdle: false,
    silentMs: 0,
    spentBefore: 2,
  };
  expect(call(0, 1, { equalAllowances: [equal] })).toHaveLength(1);
  expect(heapBytes() - beforeBytes).toBeLessThan(20 * 2 ** 20);
  expect(call(14_000, 1)).toHaveLength(1);
});

it('a bucket evicted during a write is deleted by the next write', () => {
  const { owner, call, callAll } = createOwner([HOUR]);
  callAll(200, HOUR_MS / 3);
  // One more call reports the completion of the previous ones.
  call(199, 1);
  owner.wake(1.5 * HOUR_MS, 1.5 * HOUR_MS);
  const due = owner.takeDueUsage();
  expect(due?.forgotten).toHaveLength(100);
  owner.wake(2 * HOUR_MS, 2 * HOUR_MS);
  if (due !== undefined) owner.usageSaved(due, 2 * HOUR_MS);
  expect(owner.takeDueUsage()?.forgotten).toHaveLength(100);
});
