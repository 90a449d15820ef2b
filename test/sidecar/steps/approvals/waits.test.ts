// How long calls wait for approval, and which requests they send meanwhile. Uses virtual time.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import type { Call } from '../../../../core/call/call.ts';
import { UNSENT } from '../../../../core/decide/settlement.ts';
import { ApprovalKeeper, type ApprovalService } from '../../../../lib/admin/approval-keeper.ts';
import type { AllowedCall, CallSettlement } from '../../../../sidecar/call/allowed-call.ts';
import { holdOf } from '../../../../sidecar/front-ends/http/caller.ts';
import { MCP_HOLD } from '../../../../sidecar/mcp/protocol.ts';
import { OTHER_SERVICE } from '../../../../sidecar/protocol/providers.ts';
import { LocalApprovalStore } from '../../../../sidecar/steps/approvals/local-approval-store.ts';
import { ParkedCalls } from '../../../../sidecar/steps/approvals/parked-calls.ts';
import { type ModelCaller, ToolDecisions } from '../../../../sidecar/steps/model-tools/tool-decisions.ts';
import { arriving, fromModel, planOf, requestOf } from '../../../core/action/tool-calls.ts';
import { SILENT } from '../../../silent-log.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { REPEATABLE, startAdmitting } from '../../admitting.ts';

const STEP_MS = 250;
const PAYMENTS = { requireApproval: [{ tools: ['pay'] }] };
const NOT_RUN: CallSettlement = {
  actual: UNSENT,
  outcome: 'upstream-failed',
  status: 502,
  failure: 'UPSTREAM_UNREACHABLE',
  usage: undefined,
  spendMicros: undefined,
  estimated: false,
  estimateError: undefined,
};

function holdWith(headers: Record<string, string>) {
  return holdOf(OTHER_SERVICE, new Map(Object.entries(headers)));
}

/** `results` lists the decided calls, each with its time in seconds. */
function startGate(spec: object, toService = (keeper: ApprovalService) => keeper) {
  const clock = new VirtualClock();
  const keeper: ApprovalKeeper = new ApprovalKeeper({
    clock,
    store: new LocalApprovalStore(undefined, SILENT),
    onVerdict: () => undefined,
    budgets: { act: (act) => governor.changeBudget(act) },
  });
  const opened: string[] = [];
  const parked = new ParkedCalls(toService(keeper), clock, (_, id) => opened.push(id));
  const { governor, context, submit } = startAdmitting(clock, { parked });
  governor.apply(planOf(spec));
  const results: [string, number][] = [];
  const send = (hold = holdWith({ 'x-stainless-timeout': '600' }), call: Call = arriving('pay')) =>
    submit([{ ...requestOf(call), hold, ...REPEATABLE }], (result) =>
      results.push([
        result.kind === 'allowed' ? 'allowed' : result.recorded.denial.reason,
        clock.nowMs() / 1_000,
      ]),
    );
  const pass = async (seconds: number): Promise<void> => {
    await nextTurn();
    for (let ms = 0; ms < seconds * 1_000; ms += STEP_MS) {
      clock.advance(STEP_MS);
      await nextTurn();
    }
  };
  const approve = (): Promise<unknown> =>
    keeper.recordVerdict({ id: opened.at(-1) ?? '', isYes: true, by: 'bob' });
  return { clock, context, keeper, opened, results, submit, send, pass, approve };
}

it.each([
  ['a Python SDK', holdWith({ 'user-agent': 'OpenAI/Python 3', 'x-stainless-read-timeout': '600' }), 450],
  ['a Node SDK', holdWith({ 'user-agent': 'Anthropic/JS 1', 'x-stainless-timeout': '600' }), 225],
  ['a client in the table of known clients', holdWith({ 'user-agent': 'OpenAI/JS 7' }), 225],
  ['a deadline of a day', holdWith({ 'user-agent': 'python-httpx', 'x-stainless-timeout': '86400' }), 600],
  ['a deadline of two minutes', holdWith({ 'user-agent': 'codex', 'x-stainless-timeout': '120' }), 60],
  ['a deadline of 20 s', holdWith({ 'x-stainless-timeout': '20' }), 5],
  ['MCP', MCP_HOLD, 15],
  ['an unknown client', holdWith({ 'user-agent': 'curl/8' }), 20],
])("a call waits for approval up to its client's timeout: %s", async (_who, hold, seconds) => {
  const { clock, send, pass, results } = startGate(PAYMENTS);
  const timers = clock.timerCount;
  send(hold);
  await pass(seconds + 1);
  expect([results, clock.timerCount]).toEqual([[['APPROVAL_PENDING', seconds]], timers]);
});

it('after a late approval, limits can still hold a call until its deadline', async () => {
  const limits = [{ name: 'slow', unit: 'ToolCalls', rates: [{ limit: 1, window: '30s' }] }];
  const { send, pass, approve, results } = startGate({ ...PAYMENTS, limits });
  send();
  send();
  for (const seconds of [120, 90]) {
    await pass(seconds);
    send(undefined, arriving('search'));
    await approve();
  }
  await pass(30);
  expect(results.map(([result, at]) => `${result} ${Math.floor(at)}`)).toEqual([
    'allowed 120',
    'allowed 150',
    'allowed 210',
    'TOOL_RATE_EXCEEDED 210',
  ]);
});

it('two identical calls in one request are allowed after two approvals, with no extra approval requests', async () => {
  const { submit, keeper, pass, approve } = startGate(PAYMENTS);
  const request = { ...requestOf(arriving('pay')), hold: MCP_HOLD, ...REPEATABLE };
  const results: string[] = [];
  submit([request, request], ({ kind }) => results.push(kind));
  await pass(1);
  await approve();
  for (let looks = 0; looks < 4; looks += 1) {
    await pass(0.75);
    expect([results, await keeper.list()]).toMatchObject([[], [{ state: 'open' }]]);
  }
  await approve();
  await pass(1);
  expect(results).toEqual(['allowed']);
});

/** A gate that has denied a batch of `count` identical calls for having only `approvals` approvals. */
async function afterDeniedBatch(call: Call, count: number, approvals: number) {
  const gate = startGate(PAYMENTS);
  const batch = Array(count).fill({ ...requestOf(call), hold: MCP_HOLD, ...REPEATABLE });
  const kinds: string[] = [];
  const sendBatch = () => gate.submit(batch, ({ kind }) => kinds.push(kind));
  sendBatch();
  for (let given = 0; given < approvals; given += 1) {
    await gate.pass(1);
    await gate.approve();
  }
  await gate.pass(15);
  expect(kinds.splice(0)).toEqual(['denied']);
  return { ...gate, kinds, sendBatch };
}

it.each([
  [3, 2],
  [4, 2],
  [5, 4],
])(
  'a retried batch of %i identical calls with %i approvals waits for the remaining approvals',
  async (count, approvals) => {
    const { sendBatch, pass, approve, kinds } = await afterDeniedBatch(arriving('pay'), count, approvals);
    sendBatch();
    for (let given = approvals; given < count; given += 1) {
      await pass(1);
      expect(kinds).toEqual([]);
      await approve();
    }
    await pass(1);
    expect(kinds).toEqual(['allowed']);
  },
);

it('three identical tool calls in a response do not pass with two approvals', async () => {
  const call = fromModel('pay');
  const { context, pass } = await afterDeniedBatch(call, 3, 2);
  const { connection } = REPEATABLE.toRepeatable();
  const calls = [0, 1, 2].map((index) => ({ part: {}, names: call.toolNames, args: {}, index }));
  const decided = vi.fn();
  new ToolDecisions(context, { call, hold: MCP_HOLD, connection }).decide(calls, decided);
  await pass(16);
  expect(decided.mock.calls).toMatchObject([
    [[undefined, undefined, { denial: { reason: 'APPROVAL_PENDING' } }]],
  ]);
});

it('an identical call in another request cannot use an approval that a batch has claimed', async () => {
  const { submit, send, pass, results } = await afterDeniedBatch(arriving('pay'), 3, 2);
  const request = { ...requestOf(arriving('pay')), hold: MCP_HOLD, ...REPEATABLE };
  const allowed: number[] = [];
  submit([request, request], (result) => allowed.push(result.kind === 'allowed' ? 2 : 0));
  send(MCP_HOLD);
  await pass(16);
  const single = results.filter(([result]) => result === 'allowed').length;
  expect([allowed, single]).toEqual([[0], 1]);
});

it.each([
  ['is returned if its call is abandoned', (call: AllowedCall) => call.abandon(), [['allowed', 1]]],
  ['is returned if its tool is unreachable', (call: AllowedCall) => call.settle(NOT_RUN), [['allowed', 1]]],
  [
    'is consumed if only its caller says that the call did not run',
    (call: AllowedCall) => call.settle({ ...NOT_RUN, failure: undefined }),
    [],
  ],
])('an approval %s', async (_, end, expected) => {
  const { submit, send, pass, approve, results } = startGate(PAYMENTS);
  submit([{ ...requestOf(arriving('pay')), hold: MCP_HOLD, ...REPEATABLE }], (result) => {
    if (result.kind === 'allowed') result.allowed.forEach(end);
  });
  await pass(0);
  await approve();
  await pass(1);
  send();
  await pass(1);
  expect(results).toEqual(expected);
});

function budgetOf(name: string, period: string, action: string) {
  return { name, unit: 'ToolCalls', budget: { limit: 1, period }, onLimit: { action } };
}

it('waiting calls that also exceed the budget of the next period share one new approval request', async () => {
  const { clock, keeper, send, pass, approve, opened, results } = startGate({
    limits: [budgetOf('day', 'Day', 'Ask')],
  });
  for (let calls = 0; calls < 3; calls += 1) send();
  await pass(1.25);
  clock.suspend(24 * 3_600_000);
  await pass(10);
  expect([opened.length, await keeper.list()]).toMatchObject([2, [{ id: opened[1] }]]);
  await approve();
  await pass(1);
  expect(results.map(([result]) => result)).toEqual(Array(3).fill('allowed'));
});

it.each([
  ['requests approval for each in turn', budgetOf('second', 'Day', 'Ask'), 2, 'allowed'],
  [
    'requests no approval if the second budget denies it for just as long',
    budgetOf('second', 'Day', 'Deny'),
    0,
    'BUDGET_EXHAUSTED',
  ],
  [
    'requests approval if the second budget resets sooner',
    budgetOf('second', 'Hour', 'Deny'),
    1,
    'BUDGET_EXHAUSTED',
  ],
])('a call that exceeds two budgets %s', async (_what, second, requests, result) => {
  const { send, pass, approve, opened, results } = startGate({
    limits: [budgetOf('first', 'Day', 'Ask'), second],
  });
  send();
  send();
  for (let answers = 0; answers < 2; answers += 1) {
    await pass(1);
    await approve();
  }
  await pass(1);
  expect([opened.length, results[1]?.[0]]).toEqual([requests, result]);
});

it('one approval covers the amount by which a call exceeds an argument sum limit, without revealing the argument', async () => {
  const sum = { unit: 'ArgumentSum', argument: 'amount', match: { tools: ['pay'] } };
  const { keeper, send, pass, approve, results } = startGate({
    limits: [{ ...budgetOf('paid', 'Day', 'Ask'), ...sum, budget: { limit: 1_000, period: 'Day' } }],
  });
  for (const amount of [800, 876]) send(undefined, arriving('pay', { amount }));
  await pass(1);
  expect(await keeper.list()).toMatchObject([{ budget: { amount: 750_000_000 } }]);
  await approve();
  await pass(1);
  expect(results.map(([result]) => result)).toEqual(['allowed', 'allowed']);
});

it('a call keeps its tool approval while its budget approval is pending', async () => {
  const { send, pass, approve, opened, results } = startGate({
    ...PAYMENTS,
    limits: [budgetOf('day', 'Day', 'Ask')],
  });
  send(undefined, arriving('search'));
  send();
  for (let answers = 0; answers < 2; answers += 1) {
    await pass(1);
    await approve();
  }
  await pass(1);
  expect([opened.length, results[1]?.[0]]).toEqual([2, 'allowed']);
});

it("a tool call counted in a model's response is not counted again after waiting for approval of another budget", async () => {
  const { send, pass, approve, results } = startGate({
    limits: [
      { ...budgetOf('payments', 'Hour', 'Deny'), match: { tools: ['pay'] } },
      { ...budgetOf('of-server', 'Day', 'Ask'), per: ['upstream'] },
    ],
  });
  send(undefined, arriving('search'));
  send(undefined, fromModel('pay'));
  send(undefined, arriving('pay'));
  await pass(1);
  await approve();
  await pass(1);
  expect(results.map(([result]) => result)).toEqual(Array(3).fill('allowed'));
});

it("a budget approval does not count as approval of a model's tool call under a rule added later", async () => {
  const limits = [
    { ...budgetOf('payments', 'Day', 'Ask'), match: { tools: ['pay'] } },
    { name: 'slow', unit: 'ToolCalls', match: { tools: ['search'] }, rates: [{ limit: 1, window: '10s' }] },
  ];
  const { context, keeper, send, pass, approve } = startGate({ limits });
  for (const tool of ['pay', 'search']) send(undefined, arriving(tool));
  const hold = holdWith({ 'x-stainless-timeout': '600' });
  const { connection } = REPEATABLE.toRepeatable();
  const caller = { call: fromModel('pay'), hold, connection } as ModelCaller;
  const calls = ['pay', 'search'].map((tool) => ({ part: {}, names: [tool], args: {}, index: 0 }));
  const decided = vi.fn();
  new ToolDecisions(context, caller).decide(calls, decided);
  await pass(1);
  await approve();
  await pass(1);
  context.governor.apply({ ...planOf({ limits, ...PAYMENTS }), revision: 2 });
  await pass(10);
  expect([decided.mock.calls, await keeper.list()]).toMatchObject([[], [{ what: 'the tool pay' }]]);
});

it('a waiting call gets APPROVAL_PENDING as soon as an identical call consumes the approval', async () => {
  const { send, pass, approve, results } = startGate(PAYMENTS);
  const impatient = { ...MCP_HOLD, maxHoldMs: 0, maxApprovalWaitMs: 0 };
  send(impatient);
  await pass(1);
  await approve();
  send(impatient);
  send(impatient);
  await pass(0);
  expect(results.map(([result]) => result)).toEqual(['APPROVAL_PENDING', 'allowed', 'APPROVAL_PENDING']);
});

it('a call that joins a pending approval request gets the verdict without waiting for the next poll', async () => {
  const { send, pass, results } = startGate(PAYMENTS);
  send(MCP_HOLD);
  await pass(1);
  send({ ...MCP_HOLD, maxHoldMs: 0, maxApprovalWaitMs: 0 });
  await pass(0);
  expect(results).toEqual([['APPROVAL_PENDING', 1]]);
});

it.each([
  ['briefly, the same call gets its approval', 2, ['APPROVAL_PENDING', 'allowed', 'APPROVAL_USED']],
  ['for long, the next call gets it', 30, ['APPROVAL_PENDING', 'APPROVAL_UNAVAILABLE', 'allowed']],
])("if the replies to a deferred call's claim are lost %s", async (_, seconds, expected) => {
  let isCut = false;
  const unlessCut = async <Result>(result: Promise<Result>): Promise<Result> =>
    isCut ? result.then(() => Promise.reject(new Error('lost'))) : result;
  const { send, pass, approve, results } = startGate(
    { requireApproval: [{ tools: ['pay'], defer: true }] },
    (keeper) => ({
      consult: (...asked) => unlessCut(keeper.consult(...asked)),
      release: (...claim) => (isCut ? Promise.reject(new Error('lost')) : keeper.release(...claim)),
    }),
  );
  send();
  await pass(0);
  await approve();
  isCut = true;
  send();
  await pass(seconds);
  isCut = false;
  await pass(2);
  send();
  await pass(1);
  expect(results.map(([result]) => result)).toEqual(expected);
});
