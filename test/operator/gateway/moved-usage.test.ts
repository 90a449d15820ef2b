import { expect, it } from 'vitest';
import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import { DAY_MS } from '../../../core/common/time-units.ts';
import {
  MAX_MOVED_PER_REQUEST,
  type MovedUsage,
  parseMovedUsage,
} from '../../../core/gateway/moved-usage.ts';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { MovedUsageRegister } from '../../../operator/gateway/moved-usage.ts';
import {
  CORRECTIONS_PREFIX,
  readCorrections,
  shardsWithCorrections,
  toBatch,
} from '../../../operator/shards/correction-queue.ts';
import type { Ownership } from '../../../operator/shards/ownership.ts';
import { ShardStore } from '../../../operator/shards/shard-store.ts';
import { readSavedUsage } from '../../../operator/shards/usage-table.ts';
import type { Store } from '../../../operator/store/store.ts';
import { UsageMover } from '../../../sidecar/control/usage-mover.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, useVirtualTime } from '../../time/virtual-time.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const clock = useVirtualTime();

const RULE_ID = 'RateLimitPolicy/team/test/daily/Requests/user/Day';
const SHARD = shardOf(partsOfRule(RULE_ID));
const RULES = [{ id: RULE_ID } as LimitRule];

const movedOf = (at: number): MovedUsage => ({
  id: at.toString(16).padStart(16, '0'),
  bucket: { ruleId: RULE_ID, kind: 'key', key: ['trusted', `u${at}`, `u${at}`], payer: '' },
  used: 3,
  untilMs: Math.floor(clock.wallMs()) + DAY_MS,
});

/** A register whose budget has no owner. */
function createRegister() {
  const store = createMemoryStore(clock, new MemoryKeys());
  const register = new MovedUsageRegister(store, clock);
  const codeOf = (moved: readonly MovedUsage[], namespace = 'team') =>
    register.charge(namespace, moved).catch(({ code }) => code);
  return { store, codeOf, queued: () => readCorrections(store, SHARD) };
}

it('moved usage stays queued for ten minutes while the owner lacks its budget', async () => {
  const { codeOf, queued } = createRegister();
  expect([await codeOf([movedOf(1)]), await codeOf([movedOf(1)])]).toEqual(['UNAVAILABLE', 'UNAVAILABLE']);
  const [entries, wallMs] = [await queued(), clock.wallMs()];
  expect(entries).toMatchObject([{ corrections: [{ units: 3 }] }]);
  const batches = [
    toBatch(entries, [], wallMs),
    toBatch(entries, RULES, wallMs),
    toBatch(entries, [], wallMs + 600_000),
  ];
  expect(batches).toEqual([[], entries, entries]);
});

it('moved usage is queued in a format that an owner of version 0.7 leaves alone, but this version finds', async () => {
  const { store, codeOf } = createRegister();
  await codeOf([movedOf(1)]);
  const reading = await store.read(CORRECTIONS_PREFIX);
  expect(reading.entries.map(({ value }) => JSON.parse(value).format)).toEqual([2]);
  expect([...shardsWithCorrections(reading)]).toEqual([SHARD]);
});

it('a budget whose move fails delays no other, and is retried', async () => {
  const rules = ['first', 'second'].map(
    (name) =>
      ({ id: RULE_ID.replace('daily', name), namespace: 'team', shape: { calendar: {} } }) as LimitRule,
  );
  const keys = rules.map(({ id }) => ({ ...movedOf(1).bucket, ruleId: id, used: 3, periodEndMs: Infinity }));
  const [moved, failing] = [[] as string[], new Set(['first'])];
  const moveUsage = async ([entry]: readonly MovedUsage[]) => {
    const { limit } = partsOfRule(entry?.bucket.ruleId ?? '');
    if (failing.has(limit)) throw new Problem('UNAVAILABLE', 'no owner');
    moved.push(limit);
  };
  await new UsageMover(
    { source: 'a', keys },
    { namespace: 'team', store: { moveUsage }, clock, log: SILENT, rules: () => rules },
  ).move();
  expect(moved).toEqual(['second']);
  failing.clear();
  await advance(1_000);
  expect(moved).toEqual(['second', 'first']);
});

it('an owner that crashes within a large save has saved the usage of each entry that it has deleted', async () => {
  const { store, codeOf, queued } = createRegister();
  await codeOf([movedOf(1)]);
  let writes = 0;
  const write: Store['write'] = (...given) =>
    writes++ > 0 ? Promise.reject(new Error('crash')) : store.write(...given);
  const ownership = { shard: SHARD, fence: { kind: 'absent', key: 'claim' } } as Ownership;
  const all = Array.from({ length: 400 }, (_, at) => movedOf(400 - at).bucket);
  const usage = { used: 3, wallMs: 0, mostAllowed: 10, periodEndMs: DAY_MS };
  const due = {
    forgotten: all.slice(0, 200),
    records: all.slice(200).map((name) => ({ ...name, ...usage })),
  };
  const shard = new ShardStore({ ...store, write }, ownership, () => undefined);
  await expect(shard.save(due, { losses: [], corrected: await queued() })).rejects.toThrow('crash');
  expect(await queued()).toEqual([]);
  expect(await readSavedUsage(store, SHARD)).toContainEqual(expect.objectContaining(movedOf(1).bucket));
});

it("a gateway can neither charge another namespace's budget, nor fill etcd", async () => {
  const { codeOf, queued } = createRegister();
  const many = Array.from({ length: 1_025 }, (_, at) => movedOf(at));
  expect([await codeOf([movedOf(1)], 'other'), await codeOf(many)]).toEqual(['FORBIDDEN', 'EXHAUSTED']);
  expect(await queued()).toEqual([]);
});

it.each([
  ['a refund', () => [{ ...movedOf(1), used: -1 }]],
  ['an id that is a path', () => [{ ...movedOf(1), id: '../secret' }]],
  ['a repeated id', () => [movedOf(1), movedOf(1)]],
  ['too many entries', () => Array.from({ length: MAX_MOVED_PER_REQUEST + 1 }, (_, at) => movedOf(at))],
])('a request with %s is invalid', (_, create) => {
  expect(parseMovedUsage(create())).toBeUndefined();
});
