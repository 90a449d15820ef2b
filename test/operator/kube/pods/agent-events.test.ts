import { expect, it } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import type { LimitedDecision } from '../../../../core/page/agent-activity.ts';
import { recordAdminEvent } from '../../../../operator/kube/admin/admin-events.ts';
import { Events } from '../../../../operator/kube/api/events.ts';
import { AgentEvents, MAX_EVENTS } from '../../../../operator/kube/pods/agent-events.ts';
import { SILENT } from '../../../silent-log.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { FakeApi } from '../fake-api.ts';

function createWorld() {
  const [api, clock] = [new FakeApi(), new VirtualClock(10 ** 9)];
  const recorder = new Events(api, clock, SILENT);
  const events = new AgentEvents(recorder, clock);
  const deny = (
    namespace: string,
    agent: string,
    name: string,
    given: Partial<LimitedDecision> = {},
  ): void => {
    const people = { user: 'secret', session: 'secret', subject: 'secret', detail: 'secret' };
    const decision = {
      id: '1',
      atMs: clock.wallMs(),
      outcome: 'deny',
      waitMs: 0,
      policy: '/p',
      limit: '',
    } as const;
    const decisions = [{ ...decision, ...people, reason: 'STOPPED' as const, ...given }];
    const activity = { namespace, agent, lastAllowedMs: 0, openCalls: 0, heldCalls: 0, decisions };
    events.recordActivity({ name, podUid: name }, [activity]);
  };
  const reasons = () => api.requests.map(({ body }) => mapOf(body).reason);
  return { api, clock, recorder, events, deny, reasons };
}

it('records a lasting cause once in ten minutes, without users, sessions or details', () => {
  const { api, clock, deny, reasons } = createWorld();
  for (let minute = 0; minute < 15; minute += 1) {
    deny('a', 'coder', 'pod');
    clock.advance(60_000);
  }
  expect(reasons()).toEqual(['CallDenied', 'CallDenied']);
  expect(JSON.stringify(api.requests)).not.toContain('secret');
});

it("records one end user's own limit as a normal event, and warns of what blocks the workload", () => {
  const { api, deny } = createWorld();
  const policy = { namespace: 'a', name: 'p', revision: 1 };
  const violation = {
    policy,
    limit: 'l',
    unit: 'USD',
    quota: 1,
    windowSeconds: 0,
    remaining: 0,
    requested: 1,
  } as const;
  const cases: Partial<LimitedDecision>[] = [
    { reason: 'BUDGET_EXHAUSTED', violation: { ...violation, per: ['user'] } },
    {
      reason: 'SPEND_RATE_EXCEEDED',
      violation: { ...violation, per: ['tag:c'] },
      keys: { 'tag:c': 'secret' },
    },
    { reason: 'BUDGET_EXHAUSTED', violation: { ...violation, per: ['user'] }, user: 'unknown' },
    { reason: 'BUDGET_EXHAUSTED', violation: { ...violation, per: ['agent'] }, limit: 'all' },
    { reason: 'MODEL_WITHOUT_PRICE', violation: { ...violation, per: ['user'] } },
  ];
  for (const given of cases) deny('a', 'coder', 'pod', given);
  expect(api.requests.map(({ body }) => `${mapOf(body).type} ${mapOf(body).reason}`)).toEqual([
    'Normal UserLimited',
    'Normal UserLimited',
    'Warning BudgetExhausted',
    'Warning BudgetExhausted',
    'Warning CallDenied',
  ]);
  expect(JSON.stringify(api.requests)).not.toContain('secret');
});

it('ignores old denials, and calls that were only held', () => {
  const { clock, deny, reasons } = createWorld();
  deny('a', 'coder', 'pod', { atMs: clock.wallMs() - 3_600_000 });
  deny('a', 'coder', 'pod', { outcome: 'hold' });
  expect(reasons()).toEqual([]);
});

it('records a runaway once, although its counts change', () => {
  const { events, reasons } = createWorld();
  for (const calls of [8, 9])
    events.recordRunaway('a', { rule: 'nothing_new', agent: 'coder', sentences: `${calls} calls.` });
  expect(reasons()).toEqual(['RunawayDetected']);
});

it('bounds events per cause, per namespace and in total, and still reports a spent budget', () => {
  const { deny, reasons } = createWorld();
  for (let pod = 0; pod < 100; pod += 1) deny('a', 'coder', `pod-${pod}`);
  expect(reasons()).toHaveLength(MAX_EVENTS.cause);
  for (let agent = 0; agent < 100; agent += 1) deny('a', `agent-${agent}`, 'gateway');
  expect(reasons()).toHaveLength(MAX_EVENTS.namespace);
  for (let team = 0; team < 2_000; team += 1) deny(`team-${team}`, 'coder', 'pod');
  deny('a', 'coder', 'pod', { reason: 'BUDGET_EXHAUSTED' });
  expect(reasons().slice(MAX_EVENTS.total)).toEqual(['BudgetExhausted']);
});

it("one namespace's approval requests do not silence other events", () => {
  const { recorder, deny, reasons } = createWorld();
  const request = (namespace: string, id: string): void => {
    const question = {
      namespace,
      agent: 'coder',
      user: '',
      policy: '/p',
      what: 'Bash',
      digest: '',
      shown: '',
    };
    const progress = { subject: id, answeredMs: 0, isNotified: false };
    const approval = {
      ...question,
      ...progress,
      id,
      state: 'open',
      by: '',
      claim: '',
      askedMs: 0,
      untilMs: 0,
    } as const;
    recordAdminEvent(recorder, 'flyball', { kind: 'approval', approval });
  };
  for (let id = 0; id < 5_000; id += 1) request('noisy', String(id));
  request('quiet', 'one');
  deny('quiet', 'coder', 'pod', { reason: 'BUDGET_EXHAUSTED' });
  expect(reasons().length).toBe(MAX_EVENTS.namespace + 2);
  expect(reasons().slice(-2)).toEqual(['ApprovalRequested', 'BudgetExhausted']);
});

it('a flood of other events does not hide a spent budget', () => {
  const { recorder, deny, reasons } = createWorld();
  for (let at = 0; at <= 5_000; at += 1)
    recorder.record(
      { apiVersion: 'v1', kind: 'Pod', namespace: 'noisy', name: String(at) },
      { type: 'Warning', reason: 'Other', message: '' },
    );
  deny('quiet', 'coder', 'pod', { reason: 'BUDGET_EXHAUSTED' });
  expect(reasons().slice(5_000)).toEqual(['BudgetExhausted']);
});
