// Approvals under a control plane.

import { create } from '@bufbuild/protobuf';
import { expect, it, onTestFinished } from 'vitest';
import { REQUEST_MS } from '../../../core/approvals/approval.ts';
import { ApprovalKeeper, subjectOf } from '../../../lib/admin/approval-keeper.ts';
import { handleApprovalRequest } from '../../../operator/approvals/approval-requests.ts';
import { EtcdApprovalStore } from '../../../operator/approvals/etcd-approval-store.ts';
import { BudgetRegister } from '../../../operator/budgets/budget-register.ts';
import { ApprovalRequestSchema } from '../../../proto/gen/flyball/v1/approval_pb.ts';
import { startControlled, startScripted } from '../../sidecar/control/controlled.ts';
import { HASTY, pay, payments, startFleet, untilParked } from '../../sidecar/steps/approvals/world.ts';
import { advance, idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const clock = useVirtualTime();

const BIG = { amount: 500, to: 'secret-ann' };
const QUESTION = {
  namespace: 'a',
  agent: 'coder',
  user: 'ann',
  policy: 'a/p',
  what: 'pay',
  digest: 'd',
  shown: 'secret',
};

const BUDGET = {
  rule: 'RateLimitPolicy/a/p/day/USD/agent/Day',
  key: ['trusted', '', 'coder'],
  payer: '',
  unit: 'USD',
  amount: 1,
} as const;

function createKeeper(keys = new MemoryKeys()) {
  const store = createMemoryStore(clock, keys);
  const books = new EtcdApprovalStore(store);
  books.watch();
  onTestFinished(() => store.close());
  return {
    store,
    books,
    keeper: new ApprovalKeeper({
      store: books,
      clock,
      budgets: { act: () => ({ outcome: 'unknown' }) },
      onVerdict: () => undefined,
    }),
  };
}

it('one approval releases only one call across two sidecars, and requests survive a replica shutdown', async () => {
  const { sidecars, replicas, person } = await startFleet(
    payments(['{name: a, unit: Concurrency, per: [pod], max: 9}']),
  );
  const paying = sidecars.map((sidecar) => pay(sidecar, BIG));
  await Promise.all(sidecars.map((sidecar) => untilParked(sidecar, 1)));
  const first = await person.next();
  expect(await person.list()).toEqual([first]);
  expect((await sidecars[0].person.answer(first.id, true)).ok).toBe(false);
  await person.answer(first.id, true);
  expect(await Promise.race(paying)).toBe('paid');
  const second = await person.next();
  await replicas[0].close();
  await person.answer(second.id, false);
  expect((await Promise.all(paying)).sort()).toEqual(['APPROVAL_DENIED', 'paid']);
  expect(sidecars.flatMap(({ bank }) => bank.calls)).toHaveLength(1);
});

it('every replica says whether a call is waiting for a request, whatever its age', async () => {
  const { sidecars, replicas, person } = await startFleet(
    payments(['{name: a, unit: Concurrency, per: [pod], max: 9}']),
  );
  const waits = () => Promise.all(replicas.map(async ({ admin }) => (await admin.approvals())[0]?.isWaiting));
  await settled();
  const leaving = new AbortController();
  const paying = pay(sidecars[0], BIG, { signal: leaving.signal });
  await advance(500);
  expect(await waits()).toEqual([true, true]);
  leaving.abort();
  await expect(paying).rejects.toThrow();
  await advance(500);
  expect(await waits()).toEqual([false, false]);
  await advance(660_000);
  const again = pay(sidecars[1], BIG);
  await advance(500);
  expect(await waits()).toEqual([true, true]);
  await person.answerNext(true);
  expect(await again).toBe('paid');
});

it('a sidecar cannot choose the pod that its request names', async () => {
  const { keeper } = createKeeper();
  const question = JSON.stringify({ ...QUESTION, pod: 'forged', workload: 'job/forged' });
  const request = create(ApprovalRequestSchema, { question, claim: 'c'.repeat(16) });
  await handleApprovalRequest(keeper, 'a', request, { pod: 'real' });
  expect(await keeper.list()).toMatchObject([{ pod: 'real', workload: undefined }]);
});

it('a lookup fails as soon as the stream to its replica closes', async () => {
  // The scripted control plane never replies to a lookup.
  const control = await startScripted(payments(['{name: a, unit: Concurrency, per: [pod], max: 9}']));
  const governed = await startControlled([control.address], { upstreams: { bank: '/tools' } });
  const paying = pay(governed, BIG, { headers: HASTY });
  await advance(100);
  const cutAtMs = clock.nowMs();
  control.cut();
  expect([await paying, clock.nowMs() - cutAtMs]).toEqual(['APPROVAL_UNAVAILABLE', 0]);
});

it('only one of several concurrent claims across replicas gets the approval', async () => {
  const keys = new MemoryKeys();
  const { keeper, store } = createKeeper(keys);
  const { id } = await keeper.consult(QUESTION, 'first');
  await keeper.recordVerdict({ id, isYes: true, by: 'bob' });
  expect(JSON.stringify(await store.read('/'))).not.toContain('secret');
  const verdicts = await Promise.all(
    [...'abcdefgh'].map((claim) => createKeeper(keys).keeper.consult(QUESTION, claim)),
  );
  expect(verdicts.map(({ kind }) => kind).sort()).toEqual([...Array(7).fill('open'), 'yes']);
  expect(await keeper.history()).toMatchObject([{ id, by: 'bob', state: 'approved' }]);
});

it("an approval that 0.7 stored in its namespace's book allows one call", async () => {
  const { keeper, store } = createKeeper();
  const verdict = { state: 'approved', by: 'bob', answeredMs: 1, claim: '', isNotified: true, shown: '' };
  const times = { askedMs: clock.wallMs(), untilMs: clock.wallMs() + REQUEST_MS };
  const requests = [{ ...QUESTION, ...verdict, ...times, id: 'old', subject: subjectOf(QUESTION) }];
  await store.write(
    [],
    [{ kind: 'put', key: '/flyball/v1/approvals/books/a/', value: JSON.stringify({ requests }) }],
  );
  await idle();
  expect(await keeper.consult(QUESTION, 'first')).toEqual({ kind: 'yes', id: 'old', by: 'bob' });
  expect((await keeper.consult(QUESTION, 'second')).kind).toBe('open');
});

it('an expired request is deleted with its arguments', async () => {
  const { keeper, books, store } = createKeeper();
  await keeper.consult(QUESTION, 'first', () => 'the whole call');
  await idle();
  await books.sweepCalls(clock.wallMs());
  expect((await store.read('/')).entries).toHaveLength(2);
  await advance(REQUEST_MS);
  await keeper.sweep();
  await books.sweepCalls(clock.wallMs());
  expect((await store.read('/')).entries).toEqual([]);
});

it('a sidecar can request approval only in its own namespace and cannot rename a budget', async () => {
  const { keeper } = createKeeper();
  const problemOf = async (question: object): Promise<string> => {
    const request = create(ApprovalRequestSchema, {
      claim: 'c'.repeat(16),
      question: JSON.stringify(question),
    });
    return (await handleApprovalRequest(keeper, 'b', request)).problem;
  };
  const budgetOf = (namespace: string) => ({
    ...QUESTION,
    budget: {
      rule: `RateLimitPolicy/${namespace}/p/day/USD/agent/Day`,
      key: ['trusted', '', 'coder'],
      payer: '',
      unit: 'USD',
      amount: 1,
    },
  });
  expect(await problemOf(budgetOf('a'))).toContain('another namespace');
  expect(await problemOf({ ...QUESTION, shown: 7 })).toContain('question is malformed');
  expect([await problemOf({ ...QUESTION, state: 'approved' }), await problemOf(budgetOf('b'))]).toEqual([
    '',
    '',
  ]);
  expect(await keeper.list()).toMatchObject([
    { namespace: 'b', state: 'open' },
    { policy: 'b/p', what: 'more of the budget day for agent coder' },
  ]);
  const [, { id = '' } = {}] = await keeper.list();
  expect(await keeper.recordVerdict({ id, isYes: true, by: 'bob' })).toMatchObject({ outcome: 'failed' });
});

it("an approved top-up reaches the budget's owner even if the replica fails after storing it", async () => {
  const { keeper, store } = createKeeper();
  const { id } = await keeper.consult({ ...QUESTION, budget: BUDGET }, 'first');
  await keeper.recordVerdict({ id, isYes: true, by: 'bob', amount: '2.00' });
  expect(await new BudgetRegister(store, clock).pending()).toMatchObject([
    { act: { kind: 'add', id: `approval-${id}`, units: 2_000_000, by: 'bob' } },
  ]);
});

it.each([
  [
    "a unit that differs from its rule's",
    { rule: 'RateLimitPolicy/a/p/day/Requests/agent/Day' },
    'unknown rule kind or mismatched unit',
  ],
  ['an unknown rule kind', { rule: 'Other/b/p/day/USD/agent/Day' }, 'another namespace'],
  [
    "another namespace's key in a cluster budget",
    { rule: 'ClusterRateLimitPolicy/p/day/USD/tenant/Day', key: ['trusted', '', 'b'] },
    'another namespace',
  ],
])('a sidecar cannot request approval for %s', async (_name, changed, problem) => {
  const { keeper } = createKeeper();
  const ask = (budget: object) => {
    const question = JSON.stringify({ ...QUESTION, budget: { ...BUDGET, ...budget } });
    return handleApprovalRequest(
      keeper,
      'a',
      create(ApprovalRequestSchema, { claim: 'c'.repeat(16), question }),
    );
  };
  expect((await ask(changed)).problem).toContain(problem);
  const own = { rule: 'ClusterRateLimitPolicy/p/day/USD/tenant/Day', key: ['trusted', '', 'a'] };
  expect((await ask(own)).verdict).toBe('open');
});
