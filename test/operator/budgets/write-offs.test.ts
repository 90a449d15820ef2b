// Tests how shares that are lost with a sidecar appear in the budget history, events and notices.

import { expect, it } from 'vitest';
import { toRefundable } from '../../../cli/budgets/history.ts';
import { parseBudgetAction } from '../../../core/budgets/budget-action.ts';
import { toGiveBackWords } from '../../../core/budgets/write-off.ts';
import type { KeyLoss } from '../../../core/lease/owner/shard-books.ts';
import { type BudgetLoss, describeLoss, WriteOffNotices } from '../../../core/notices/write-off-notices.ts';
import { createInstruments } from '../../../lib/runtime/instruments.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import { BudgetRegister } from '../../../operator/budgets/budget-register.ts';
import type { EventObject, EventText } from '../../../operator/kube/api/events.ts';
import { recordWriteOff } from '../../../operator/kube/status/write-off-event.ts';
import { claimKey } from '../../../operator/membership/cluster-layout.ts';
import { CONTROL_METRICS } from '../../../operator/metrics.ts';
import { Ownership } from '../../../operator/shards/ownership.ts';
import { ShardStore } from '../../../operator/shards/shard-store.ts';
import { WriteOffRecorder } from '../../../operator/shards/write-off-recorder.ts';
import { KEY_PREFIX, type Store } from '../../../operator/store/store.ts';
import { SILENT } from '../../silent-log.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const clock = new VirtualClock();
const PERIOD_END_MS = clock.wallMs() + 1_000;
const metrics = createInstruments(CONTROL_METRICS, createTelemetry(clock));
const toCommand = (words: string): string => `flyball ${words}`;

/** Returns a lost share of $1.25 for one key of `team/money/day`. `more` overrides its fields. */
function lostShare(unitAndPer: string, value: string, more: Partial<KeyLoss> = {}): KeyLoss {
  const ruleId = `RateLimitPolicy/team/money/day/${unitAndPer}/Day`;
  return {
    cause: 'sidecar-lost',
    holder: 'a',
    occasion: 'a',
    bucket: { ruleId, kind: 'key', key: ['trusted', '', value], payer: '' },
    units: 1_250_000,
    periodEndMs: PERIOD_END_MS,
    figures: { limit: 9e6, extra: 0, spent: 2e6, left: 7e6 },
    ...more,
  };
}

function record(shares: readonly KeyLoss[]) {
  const recorder = new WriteOffRecorder({
    clock,
    log: SILENT,
    metrics,
    toCommand,
    nameOf: (instance) => `team/pod-${instance}`,
    onLoss: () => undefined,
  });
  const losses = recorder.prepare(shares);
  return { losses, writeOffs: losses.flatMap((loss) => loss.writeOffs) };
}

function eventsOf(shares: readonly KeyLoss[]): [EventObject, EventText][] {
  const events: [EventObject, EventText][] = [];
  const policies = [
    { kind: 'ClusterRateLimitPolicy', namespace: undefined, name: 'money', uid: 'other' },
    { kind: 'RateLimitPolicy', namespace: 'team', name: 'money', uid: 'own' },
  ] as const;
  for (const loss of record(shares).losses)
    recordWriteOff({ record: (object, event) => events.push([object, event]) }, policies, loss);
  return events;
}

it('a write-off is saved atomically with its usage before it is announced', async () => {
  const keys = new MemoryKeys();
  const store = createMemoryStore(clock, keys);
  const claim = keys.write([], [{ kind: 'put', key: claimKey(0), value: '' }]);
  let isDown = true;
  const write: Store['write'] = (...given) =>
    isDown ? Promise.reject(new Problem('UNAVAILABLE', 'no etcd')) : store.write(...given);
  const listed: BudgetLoss[] = [];
  const ownership = new Ownership(0, claim.kind === 'written' ? claim.revision : 0);
  const shard = new ShardStore({ ...store, write }, ownership, (loss) => listed.push(loss));
  const share = lostShare('USD/agent', 'coder');
  const { losses, writeOffs } = record([share]);
  const use = { ...share.bucket, used: 2e6, wallMs: 0, mostAllowed: 9e6, periodEndMs: PERIOD_END_MS };
  const due = { forgotten: [], records: [use], slots: [0], version: 1 };
  await expect(shard.save(due, { losses, corrected: [] })).rejects.toThrow('no etcd');
  expect(listed).toEqual([]);
  isDown = false;
  await shard.save(due, { losses, corrected: [] });
  expect(listed).toEqual(losses);
  expect(await new BudgetRegister(store, clock).history()).toMatchObject(writeOffs);
  const written = keys.read(KEY_PREFIX).entries.filter(({ key }) => key !== claimKey(0));
  expect(new Set(written.map(({ modRevision }) => modRevision)).size).toBe(1);
});

it('users cannot submit a write-off as an action', () => {
  const { writeOffs } = record([lostShare('USD/agent', 'coder')]);
  expect(writeOffs.map(({ act }) => parseBudgetAction(act))).toEqual([undefined]);
});

it.each([
  ['USD/user', "o'neil", 1, "add team/money/day --user 'o'\\''neil' 0.000001"],
  ['ComputeSeconds/agent', 'coder', 2_999, 'add team/money/day --agent coder 2'],
  ['ComputeSeconds/agent', 'coder', 999, undefined],
])(
  'builds the refund command for a lost %s share (key %s, %i base units): %s',
  (unitAndPer, value, units, words) => {
    const { writeOffs } = record([lostShare(unitAndPer, value, { units })]);
    expect(writeOffs.map((each) => toGiveBackWords(each)?.replace(/ --id back-\w+$/, ''))).toEqual([words]);
  },
);

it('the history offers no refund command once the period has ended', () => {
  const { writeOffs } = record([lostShare('USD/agent', 'coder')]);
  const rules = writeOffs.map(({ act }) => act.bucket.ruleId);
  const offered = [PERIOD_END_MS - 1, PERIOD_END_MS].map(
    (wallMs) => toRefundable(writeOffs, wallMs, rules).size,
  );
  expect(offered).toEqual([1, 0]);
});

it('the history offers no refund command once an edit has reset the budget', () => {
  const { writeOffs } = record([lostShare('USD/agent', 'coder')]);
  const edited = ['RateLimitPolicy/team/money/day/USD/agent/Hour'];
  expect(toRefundable(writeOffs, clock.wallMs(), edited).size).toBe(0);
});

it('the policy gets a Kubernetes event with the refund command', () => {
  expect(eventsOf([lostShare('USD/agent', 'coder')])).toEqual([
    [
      expect.objectContaining({ kind: 'RateLimitPolicy', namespace: 'team', name: 'money', uid: 'own' }),
      {
        type: 'Warning',
        reason: 'BudgetWrittenOff',
        message: expect.stringMatching(
          / \$1\.25 .*team\/pod-a is lost.*`kubectl flyball budget add team\/money\/day --agent coder 1\.25 --id back-/,
        ),
      },
    ],
  ]);
});

it.each([
  ['a user', [lostShare('USD/user', 'ann')], '$1.25'],
  ['a claim', [lostShare('USD/claim:email', 'ann')], '$1.25'],
  ['a tag', [lostShare('USD/tag:customer', 'ann')], '$1.25'],
  ['several keys', [lostShare('USD/agent', 'ann'), lostShare('USD/agent', 'ben')], '$2.50'],
])('a write-off for %s emits one event that omits the key and points to the history', (_, shares, amount) => {
  const messages = eventsOf(shares).map(([, { message }]) => message);
  expect(messages).toEqual([expect.stringContaining(amount)]);
  expect(messages[0]).toContain('kubectl flyball budget history');
  expect(messages[0]).not.toContain('ann');
});

it('many lost sidecars produce one notice, which resolves after 15 minutes', () => {
  const notices = new WriteOffNotices(toCommand);
  const shares = Array.from({ length: 30 }, (_, at) => lostShare('USD/agent', 'coder', { holder: `${at}` }));
  for (const loss of record(shares).losses) notices.add(loss);
  expect(notices.at(clock.wallMs()).map(({ cause }) => cause)).toEqual([
    expect.stringContaining('30 budget write-offs occurred in team'),
  ]);
  expect(notices.at(clock.wallMs() + 900_000)).toEqual([]);
});

it('a burst of write-offs is logged and announced once for each budget and cause', () => {
  const time = new VirtualClock();
  const [logged, announced]: [unknown[], BudgetLoss[]] = [[], []];
  const recorder = new WriteOffRecorder({
    clock: time,
    log: { ...SILENT, warn: (_, fields) => logged.push(fields) },
    metrics,
    toCommand,
    nameOf: (instance) => `team/pod-${instance}`,
    onLoss: (loss) => announced.push(loss),
  });
  for (let pod = 0; pod < 20; pod++) {
    const shares = ['ann', 'ben'].map((agent) => lostShare('USD/agent', agent, { holder: `${pod}` }));
    for (const loss of recorder.prepare(shares)) recorder.announce(loss);
    time.advance(1_000);
  }
  time.advance(1_000);
  expect(logged).toEqual([{ reason: 'sidecar-lost', limit: 'team/money/day', value: 50e6, count: 40 }]);
  expect(announced.map((loss) => describeLoss(loss, toCommand).cause)).toEqual([
    'The budget team/money/day counts $50.00 as spent across 2 keys, because the sidecar team/pod-0 is lost (and 19 more).',
  ]);
});
