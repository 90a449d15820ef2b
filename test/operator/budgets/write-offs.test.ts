// How shares that were lost with a sidecar become lines of the history, events and notices.

import { expect, it, onTestFinished, vi } from 'vitest';
import { toGiveBacks } from '../../../cli/budgets/budget-words.ts';
import { parseBudgetAction } from '../../../core/budgets/budget-action.ts';
import { toGiveBackWords, type WriteOff } from '../../../core/budgets/write-off.ts';
import type { KeyLoss } from '../../../core/lease/owner/shard-books.ts';
import { type BudgetLoss, WriteOffNotices } from '../../../core/notices/write-off-notices.ts';
import { createInstruments } from '../../../lib/runtime/instruments.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import { BudgetRegister } from '../../../operator/budgets/budget-register.ts';
import { WriteOffRecorder } from '../../../operator/budgets/write-off-recorder.ts';
import type { EventObject, EventText } from '../../../operator/kube/api/events.ts';
import { recordWriteOff } from '../../../operator/kube/status/write-off-event.ts';
import { CONTROL_METRICS } from '../../../operator/metrics.ts';
import { createFakeClock } from '../../lib/runtime/fake-clock.ts';
import { SILENT } from '../../silent-log.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const clock = createFakeClock();
const PERIOD_END_MS = clock.wallMs() + 1_000;
const metrics = createInstruments(CONTROL_METRICS, createTelemetry(clock));
const toCommand = (words: string): string => `flyball ${words}`;

/** $1.25 of one key of `team/money/day`, unless `more` says otherwise. */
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

function record(shares: readonly KeyLoss[], failures = 0) {
  const store = createMemoryStore(clock, new MemoryKeys());
  onTestFinished(() => store.close());
  const register = new BudgetRegister(store, clock);
  let attempts = 0;
  const writeOff = (writeOffs: readonly WriteOff[]): Promise<void> =>
    attempts++ < failures
      ? Promise.reject(new Problem('UNAVAILABLE', 'no etcd'))
      : register.writeOff(writeOffs);
  const losses: BudgetLoss[] = [];
  const recorder = new WriteOffRecorder({
    register: { writeOff },
    clock,
    log: SILENT,
    metrics,
    toCommand,
    nameOf: (instance) => `team/pod-${instance}`,
    onLoss: (loss) => losses.push(loss),
  });
  recorder.record(shares);
  return { recorder, register, losses, writeOffs: losses.flatMap((loss) => loss.writeOffs) };
}

function eventsOf(shares: readonly KeyLoss[]): [EventObject, EventText][] {
  const events: [EventObject, EventText][] = [];
  const policies = [
    { kind: 'ClusterRateLimitPolicy', namespace: undefined, name: 'money', uid: 'other' },
    { kind: 'RateLimitPolicy', namespace: 'team', name: 'money', uid: 'own' },
  ] as const;
  for (const loss of record(shares).losses)
    recordWriteOff({ record: (...event) => events.push(event) }, policies, loss);
  return events;
}

it('a write-off enters the history once the store answers, and only once', async () => {
  const share = lostShare('USD/agent', 'coder');
  const { recorder, register, writeOffs } = record([share], 1);
  recorder.record([share]);
  await vi.waitFor(async () => expect(await register.history()).toEqual(writeOffs), 30_000);
});

it('only the newest 10,000 write-offs wait for the store', async () => {
  const shares = Array.from({ length: 10_001 }, (_, place) => lostShare('USD/user', `user-${place}`));
  const saved: WriteOff[] = [];
  const recorder = new WriteOffRecorder({
    register: { writeOff: async (writeOffs) => void saved.push(...writeOffs) },
    clock,
    log: SILENT,
    metrics,
    toCommand,
    nameOf: String,
    onLoss: () => undefined,
  });
  recorder.record(shares);
  await recorder.close();
  expect([saved.length, saved[0]?.act.bucket.key.at(-1)]).toEqual([10_000, 'user-1']);
});

it('no person can send a write-off as an action', () => {
  const { writeOffs } = record([lostShare('USD/agent', 'coder')]);
  expect(writeOffs.map(({ act }) => parseBudgetAction(act))).toEqual([undefined]);
});

it.each([
  ['USD/user', "o'neil", 1, "add team/money/day --user 'o'\\''neil' 0.000001"],
  ['ComputeSeconds/agent', 'coder', 2_999, 'add team/money/day --agent coder 2'],
  ['ComputeSeconds/agent', 'coder', 999, undefined],
])('the command that gives back a share of %s of %s of %i steps is %s', (unitAndPer, value, units, words) => {
  const { writeOffs } = record([lostShare(unitAndPer, value, { units })]);
  expect(writeOffs.map((each) => toGiveBackWords(each)?.replace(/ --id back-\w+$/, ''))).toEqual([words]);
});

it('the history offers no command once the period is over', () => {
  const { writeOffs } = record([lostShare('USD/agent', 'coder')]);
  const rules = writeOffs.map(({ act }) => act.bucket.ruleId);
  const offered = [PERIOD_END_MS - 1, PERIOD_END_MS].map(
    (wallMs) => toGiveBacks(writeOffs, wallMs, rules).size,
  );
  expect(offered).toEqual([1, 0]);
});

it('the history offers no command once an edit has started the budget at 0', () => {
  const { writeOffs } = record([lostShare('USD/agent', 'coder')]);
  const edited = ['RateLimitPolicy/team/money/day/USD/agent/Hour'];
  expect(toGiveBacks(writeOffs, clock.wallMs(), edited).size).toBe(0);
});

it('the policy gets a Kubernetes event with the command', () => {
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
])('the one event about %s names no key, and points to the history', (_, shares, amount) => {
  const messages = eventsOf(shares).map(([, { message }]) => message);
  expect(messages).toEqual([expect.stringContaining(amount)]);
  expect(messages[0]).toContain('kubectl flyball budget history');
  expect(messages[0]).not.toContain('ann');
});

it('many lost sidecars are one notice, which ends after a quarter of an hour', () => {
  const notices = new WriteOffNotices(toCommand);
  const shares = Array.from({ length: 30 }, (_, at) => lostShare('USD/agent', 'coder', { holder: `${at}` }));
  for (const loss of record(shares).losses) notices.add(loss);
  expect(notices.at(clock.wallMs()).map(({ cause }) => cause)).toEqual([
    expect.stringContaining('30 amounts of budgets were written off in team'),
  ]);
  expect(notices.at(clock.wallMs() + 900_000)).toEqual([]);
});
