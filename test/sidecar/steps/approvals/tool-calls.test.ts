// `requireApproval` through a real sidecar.

import Anthropic from '@anthropic-ai/sdk';
import { describe, expect, it } from 'vitest';
import { describeApproval } from '../../../../cli/approvals/approval-lines.ts';
import { describeDecision } from '../../../../cli/explain/explain.ts';
import { parseApprovals } from '../../../../core/approvals/parse-approval.ts';
import { toApprovalSentence } from '../../../../core/page/sentences.ts';
import { Secret } from '../../../../lib/runtime/secret.ts';
import { Verdict } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { startSlack } from '../../../lib/notices/mock-slack.ts';
import { sendCall } from '../../../send-call.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { LimitsClient, refused } from '../../front-ends/grpc/limits-client.ts';
import { TOOL } from '../../front-ends/grpc/tool.ts';
import { policyOf } from '../../governed.ts';
import { callerAt } from '../../tasks/world.ts';
import { ask, PLAIN, post, startScripted } from '../model-tools/forms.ts';
import { historyOf } from '../runaways/loops.ts';
import { HASTY, PATIENT, PERSON, pay, payments, personAt, startAsking, untilParked } from './world.ts';

useVirtualTime();

const BIG = { amount: 500, to: 'secret-ann' };
const UTC = { wallMs: 0, timeZone: 'UTC' };
const NOW = { headers: HASTY };

it("an approval at the run's prompt does not undo a denial that was made meanwhile", async () => {
  const asking = await startAsking();
  await pay(asking, BIG, NOW);
  const { id } = await asking.person.answerNext(false);
  expect(await asking.sidecar.approvals.decide({ id, isYes: true, by: 'ann' })).toMatchObject({
    outcome: 'unchanged',
  });
  expect(await pay(asking, BIG, NOW)).toBe('APPROVAL_DENIED');
});

it('a standalone process sends a notice for a request, and knows when its call has stopped waiting', async () => {
  const slack = await startSlack();
  const asking = await startAsking({ settings: { noticeSlack: new Secret([slack.url]) } });
  const described = async () => {
    const [request] = parseApprovals(await asking.person.list());
    return request && `${describeApproval(request)} ${toApprovalSentence(request, undefined, UTC)}`;
  };
  const leaving = new AbortController();
  const paying = pay(asking, BIG, { signal: leaving.signal });
  await advance(2_000);
  expect(await described()).toMatch(/ {2}a call is waiting.*Its run is waiting for approval/s);
  leaving.abort();
  await expect(paying).rejects.toThrow();
  await idle();
  expect(await described()).toMatch(/no call is waiting.*Its run stopped waiting/s);
  expect(slack.texts).toEqual([
    expect.stringMatching(/needs approval for a call to the tool make_payment.*`flyball approve \w+`/s),
  ]);
  expect(slack.texts.join()).not.toMatch(/secret|Namespace/);
});

describe('over HTTP', () => {
  it('a call waits for approval and is forwarded unchanged, and the next call needs a new approval', async () => {
    const asking = await startAsking();
    const { person, bank, told, sidecar, url } = asking;
    expect(await pay(asking, { amount: 100 })).toBe('paid');
    const body = '{"to": "secret-ann",  "amount": 500}';
    const paying = sendCall(`${url}/upstream/bank/make_payment`, body, PATIENT);
    const request = await person.next();
    expect(request.shown).toBe('POST /make_payment {"amount":500,"to":"secret-ann"}');
    expect((await person.answer(request.id, true, undefined, 'WRONG')).status).toBe(401);
    expect([await pay(asking, BIG, NOW), bank.calls.length]).toEqual(['APPROVAL_PENDING', 1]);
    await person.answer(request.id, true);
    const entry = sidecar.decision((await paying).headers.get('flyball-decision') ?? '');
    expect([bank.calls[1]?.body, await pay(asking, BIG, NOW)]).toEqual([body, 'APPROVAL_PENDING']);
    expect(entry && describeDecision(entry)).toContain(
      `allowed by bob in the approval request ${request.id}`,
    );
    expect(told).toMatchObject([{ id: request.id, what: 'the tool make_payment at bank' }, {}]);
    expect(JSON.stringify([told, entry])).not.toContain('secret');
  });

  it('an approval granted after a call timed out applies only to an identical retry', async () => {
    const asking = await startAsking();
    expect(await pay(asking, BIG, NOW)).toBe('APPROVAL_PENDING');
    await asking.person.answerNext(true);
    const others = await Promise.all([
      pay(asking, { ...BIG, to: 'eve' }, NOW),
      pay(asking, BIG, { ...NOW, query: '?to=eve' }),
      pay(asking, BIG, { headers: { ...HASTY, 'flyball-user': 'eve' } }),
    ]);
    expect(others).toEqual(Array(3).fill('APPROVAL_PENDING'));
    expect(await pay(asking, BIG)).toBe('paid');
  });

  it('an approval does not apply to a different call, even if the difference is truncated in the approval request', async () => {
    const asking = await startAsking();
    await pay(asking, { memo: `${'x'.repeat(2_000)}a` }, NOW);
    await asking.person.answerNext(true);
    expect(await pay(asking, { memo: `${'x'.repeat(2_000)}b` }, NOW)).toBe('APPROVAL_PENDING');
  });

  it('a rejected call and its retries are denied until the call is approved', async () => {
    const asking = await startAsking();
    const paying = pay(asking, BIG);
    const { id } = await asking.person.answerNext(false);
    expect([await paying, await pay(asking, BIG)]).toEqual(['APPROVAL_DENIED', 'APPROVAL_DENIED']);
    await asking.person.answer(id, true);
    expect(await pay(asking, BIG)).toBe('paid');
  });

  it('an approval remains valid for the retry if a limit denies the approved call', async () => {
    const asking = await startAsking({
      policies: payments(['{name: one, unit: Requests, budget: {limit: 1, period: Total}}']),
    });
    await pay(asking, { amount: 1 });
    const paying = pay(asking, BIG);
    await asking.person.answerNext(true);
    expect(await paying).toBe('BUDGET_EXHAUSTED');
    asking.change(payments());
    expect(await pay(asking, BIG)).toBe('paid');
  });

  it('a caller that disconnects does not consume an approval', async () => {
    const asking = await startAsking();
    const left = new AbortController();
    const paying = pay(asking, BIG, { signal: left.signal }).catch(() => 'left');
    await untilParked(asking, 1);
    left.abort();
    await Promise.all([paying, untilParked(asking, 0)]);
    await asking.person.answerNext(true);
    expect([await pay(asking, BIG), asking.bank.calls.length]).toEqual(['paid', 1]);
  });

  it.each([
    ['a stop', payments(undefined, '  stops: [{allCalls: true}]\n'), 'STOPPED'],
    ['a policy that no longer requires approval', policyOf(['{name: a, unit: Concurrency, max: 9}']), 'paid'],
  ])('the wait for approval is ended by %s', async (_what, policies, result) => {
    const asking = await startAsking();
    const paying = pay(asking, BIG);
    await asking.person.next();
    asking.change(policies);
    expect(await paying).toBe(result);
  });

  it('calls waiting for approval are denied at shutdown', async () => {
    const asking = await startAsking();
    const paying = pay(asking, BIG);
    await asking.person.next();
    await asking.sidecar.close();
    expect(await paying).toBe('SHUTTING_DOWN');
  });

  it.each([
    ['is restricted', '  restrictedTools: [make_payment]\n', BIG, 'TOOL_RESTRICTED'],
    ['has unreadable arguments', '', 'amount=500', 'APPROVAL_DENIED'],
    ['matches only a Shadow policy', '  mode: Shadow\n', BIG, 'paid'],
  ])('no approval is requested for a call that %s', async (_what, rest, args, result) => {
    const asking = await startAsking({ policies: payments(undefined, rest) });
    expect([await pay(asking, args), await asking.person.list()]).toEqual([result, []]);
    await idle();
    expect(await asking.metrics()).toContain(`outcome="${result === 'paid' ? 'shadow' : 'deny'}"`);
  });

  it.each(['a-trial', 'z-trial'])(
    'an enforced rule holds a call that the Shadow policy %s matches too',
    async (name) => {
      const shadow = payments(undefined, '  mode: Shadow\n').replace('{name: test}', `{name: ${name}}`);
      const asking = await startAsking({ policies: `${shadow}---\n${payments()}` });
      expect([await pay(asking, BIG, NOW), asking.bank.calls]).toEqual(['APPROVAL_PENDING', []]);
    },
  );

  it('a task stays queued while it waits, and runs after the approval', async () => {
    const policies = payments(undefined, '  longRunning: [{tools: [make_payment], after: 0s}]\n');
    const { url, person, bank, metrics } = await startAsking({ policies });
    const caller = callerAt(url);
    const init = {
      method: 'POST',
      headers: { ...HASTY, prefer: 'respond-async' },
      body: JSON.stringify(BIG),
    };
    const { task } = await caller.send('/upstream/bank/make_payment', init);
    await advance(100);
    expect(await metrics()).toContain('class="THROTTLED"');
    await person.answerNext(true);
    expect([(await caller.ended(task)).status, bank.calls.length]).toEqual(['succeeded', 1]);
  });

  it('an agent that retries while waiting is not treated as a runaway', async () => {
    const asking = await startAsking({ policies: payments(undefined, '  anomaly: {action: Quarantine}\n') });
    const init = { method: 'POST', headers: { 'x-stainless-timeout': '0.001' }, body: JSON.stringify(BIG) };
    const steps = [];
    for (let turn = 0; turn < 20; turn += 1) {
      const text = await (await fetch(`${asking.url}/upstream/bank/make_payment`, init)).text();
      expect(text).toContain('APPROVAL_PENDING');
      steps.push({ args: BIG, result: JSON.parse(text).detail });
      const response = await post(asking, PLAIN.chat, historyOf('chat', steps), NOW);
      expect([response.status, response.headers.get('flyball-runaway')]).toEqual([200, null]);
      await response.text();
    }
  });
});

describe('over other protocols', () => {
  it('an MCP batch consumes no approval if one of its calls is denied', async () => {
    const { url, person, bank } = await startAsking();
    const send = async (...amounts: number[]): Promise<string> => {
      const calls = amounts.map((amount, id) => ({
        jsonrpc: '2.0',
        id,
        method: 'tools/call',
        params: { name: 'make_payment', arguments: { amount } },
      }));
      const headers = { accept: 'application/json, text/event-stream' };
      return (await sendCall(`${url}/upstream/bank/mcp`, calls, headers)).text();
    };
    await idle();
    const sent = send(500, 600);
    expect((await person.answerNext(true)).shown).toBe('{"amount":500}');
    await person.answerNext(false);
    expect([await sent, bank.calls.length]).toEqual([expect.stringContaining('reason=APPROVAL_DENIED'), 0]);
    expect([await send(500), bank.calls.length]).toEqual(['{}', 1]);
  });

  it('gRPC: Check requests no approval, and Reserve waits for the approval', async ({ onTestFinished }) => {
    const { sidecar, person } = await startAsking({ settings: { grpcPort: 0, grace: 0 } });
    const client = new LimitsClient(sidecar.grpcTarget ?? '');
    onTestFinished(() => client.close());
    const call = { ...TOOL, tool: 'make_payment', args: BIG };
    expect([(await client.check({ call })).verdict, await person.list()]).toEqual([Verdict.HOLD, []]);
    const { details } = await refused(client.reserve({ call, maxHoldMs: 0 }));
    const reserving = client.reserve({ call }, { deadline: Date.now() + 600_000 });
    expect(details).toContain(
      `approval request ${(await person.answerNext(true)).id}. Once it is approved, the same call will be allowed.`,
    );
    expect((await reserving).reservationId).not.toBe('');
  });
});

describe("in a model's response", () => {
  const content = [{ type: 'tool_use', id: 't', name: 'make_payment', input: BIG }];

  it('the SDK receives the tool call after approval, and the agent can run the tool once without a second approval', async () => {
    const governed = await startScripted(payments(), PERSON);
    void governed.answer({ content });
    const client = new Anthropic({ baseURL: governed.anthropicBaseUrl, apiKey: 'key' });
    const message = client.messages
      .create({ model: 'claude-haiku-4-5', max_tokens: 9, messages: [] })
      .then((got) => got.content);
    await personAt(governed.url).answerNext(true);
    expect(await message).toEqual(content);
    const send = async (query: string, body: string | null): Promise<number> =>
      (await sendCall(`${governed.url}/upstream/raw/make_payment${query}`, body, HASTY)).status;
    void governed.answer({});
    const same = JSON.stringify(BIG);
    expect([
      await send('', null),
      await send('?to=eve', same),
      await send('', same),
      await send('', same),
    ]).toEqual([429, 429, 200, 429]);
  });

  it('an undecided call is withheld, and the model is told that it awaits approval', async () => {
    const governed = await startScripted(payments());
    const answering = ask(governed, PLAIN.anthropic, {}, NOW);
    await governed.answer({ content, stop_reason: 'tool_use' });
    const { text } = await governed.answer({ content: [{ type: 'text', text: 'Later.' }] });
    expect(text).toMatch(/APPROVAL_PENDING.*waits for a person/);
    expect(await answering).not.toContain('tool_use"');
  });

  it('a provider-side tool is removed from the request', async () => {
    const governed = await startScripted(payments().replace('make_payment', 'web_search'));
    const request = governed.answer({});
    await ask(governed, PLAIN.anthropic, { tools: [{ type: 'web_search_20250305', name: 'web_search' }] });
    expect((await request).tools).toBeUndefined();
  });
});
