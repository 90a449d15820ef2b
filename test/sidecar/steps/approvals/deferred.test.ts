// `requireApproval` with `defer`: nobody waits, and the approved call runs once, on any replica.

import { expect, it, vi } from 'vitest';
import { DEFERRED_REQUEST_MS } from '../../../../core/approvals/approval.ts';
import { MAX_OPEN } from '../../../../core/approvals/approval-books.ts';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import { call, inTurn } from '../../../../examples/provider/script/script.ts';
import { sendCall } from '../../../send-call.ts';
import { SILENT } from '../../../silent-log.ts';
import { advance, settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { ask, FORMS, PLAIN, start, startScripted } from '../model-tools/forms.ts';
import {
  deferredPayments,
  PATIENT,
  PERSON,
  pay,
  payments,
  personAt,
  startAsking,
  startFleet,
  untilParked,
} from './world.ts';

const clock = useVirtualTime();

const BIG = { amount: 600 };
const ANN = { headers: { ...PATIENT, 'flyball-user': 'ann', 'flyball-session': 'chat-1' } };
const SUM =
  '{name: paid, match: {tools: [make_payment]}, per: [user], unit: ArgumentSum, argument: amount, budget: {limit: 1200, period: Total}}';
const provider = () => ({ script: inTurn([call('make_payment', BIG)]) });
const saying = (content: string) => ({ messages: [{ role: 'user', content }] });

it.each(FORMS)("$name: the model's call passes, and asks nobody", async (form) => {
  const asking = await startAsking({ policies: deferredPayments(), provider: provider() });
  const response = await ask(asking, form, {}, ANN);
  expect([
    response.includes('make_payment'),
    response.includes('not run'),
    await asking.person.list(),
  ]).toEqual([true, false, []]);
});

it('a call is told at once that it is pending, with the id of its request, and is not retried', async () => {
  const asking = await startAsking({ policies: deferredPayments() });
  const startMs = clock.nowMs();
  const response = await sendCall(`${asking.url}/upstream/bank/make_payment`, BIG, ANN.headers);
  const [request] = await asking.person.list();
  expect([response.status, response.headers.get('x-should-retry'), clock.nowMs() - startMs]).toEqual([
    429,
    'false',
    0,
  ]);
  expect(await response.json()).toMatchObject({
    flyball: { reason: 'APPROVAL_PENDING', approvalId: request?.id, executed: false },
  });
  expect(request).toMatchObject({ user: 'ann', session: 'chat-1', isDeferred: true });
});

it('an MCP call gets the same data in its result', async () => {
  const asking = await startAsking({ policies: deferredPayments() });
  const message = {
    jsonrpc: '2.0',
    id: 1,
    method: 'tools/call',
    params: { name: 'make_payment', arguments: BIG },
  };
  const { result } = (await (
    await sendCall(`${asking.url}/upstream/bank/mcp`, message, ANN.headers)
  ).json()) as { result: object };
  expect(JSON.stringify(result)).toContain(`"approvalId":"${(await asking.person.next()).id}"`);
});

it('of many resumes on two sidecars an hour later, one runs the call, and none asks again', async () => {
  const { sidecars, person } = await startFleet(deferredPayments([SUM]));
  expect(await pay(sidecars[0], BIG, ANN)).toBe('APPROVAL_PENDING');
  clock.setWall(clock.wallMs() + 3_600_000);
  await person.answerNext(true);
  const resumed = await Promise.all([...sidecars, ...sidecars].map((sidecar) => pay(sidecar, BIG, ANN)));
  expect(resumed.sort()).toEqual(['APPROVAL_USED', 'APPROVAL_USED', 'APPROVAL_USED', 'paid']);
  expect([sidecars.flatMap(({ bank }) => bank.calls).length, await person.list()]).toEqual([1, []]);
});

it('another pod can resume a call that names no session', async () => {
  const { sidecars, person } = await startFleet(deferredPayments([SUM]));
  await pay(sidecars[0], BIG);
  await person.answerNext(true);
  expect(await pay(sidecars[1], BIG)).toBe('paid');
});

it('each conversation has its own request and verdict', async () => {
  const asking = await startAsking({ policies: deferredPayments() });
  const other = { headers: { ...ANN.headers, 'flyball-session': 'chat-2' } };
  await pay(asking, BIG, ANN);
  await asking.person.answerNext(true);
  expect([await pay(asking, BIG, other), await pay(asking, BIG, ANN)]).toEqual(['APPROVAL_PENDING', 'paid']);
});

it("a call counts once, and is requested again only after the user's next message", async () => {
  const asking = await startAsking({ policies: deferredPayments([SUM]), provider: provider() });
  const request = async (text: string) => {
    await ask(asking, PLAIN.chat, saying(text), ANN);
    return pay(asking, BIG, ANN);
  };
  for (const text of ['Refund me.', 'And once more.']) {
    expect(await request(text)).toBe('APPROVAL_PENDING');
    await advance(3_600_000);
    await asking.person.answerNext(true);
    expect([await pay(asking, BIG, ANN), await request(text)]).toEqual(['paid', 'APPROVAL_USED']);
  }
  expect(await pay(asking, { amount: 1 }, ANN)).toBe('BUDGET_EXHAUSTED');
});

it("a denial reaches the resumed call, and ends with the user's next message", async () => {
  const asking = await startAsking({ policies: deferredPayments(), provider: provider() });
  await ask(asking, PLAIN.chat, saying('Refund me.'), ANN);
  await pay(asking, BIG, ANN);
  await asking.person.answerNext(false);
  expect(await pay(asking, BIG, ANN)).toBe('APPROVAL_DENIED');
  await ask(asking, PLAIN.chat, saying('Here is the photo.'), ANN);
  expect(await pay(asking, BIG, ANN)).toBe('APPROVAL_PENDING');
});

it('a call that nobody decides in a week is denied', async () => {
  const asking = await startAsking({ policies: deferredPayments() });
  await pay(asking, BIG, ANN);
  clock.setWall(clock.wallMs() + DEFERRED_REQUEST_MS);
  const response = await sendCall(`${asking.url}/upstream/bank/make_payment`, BIG, ANN.headers);
  expect(await response.text()).toMatch(/Nobody approved this call in time.*APPROVAL_DENIED/);
});

it('an approval is kept for the next attempt if the tool is unreachable', async () => {
  const upstreams = new Map([['bank', new URL(`http://127.0.0.1:${await findFreePort()}`)]]);
  const governed = await start({ policies: deferredPayments(), parts: PERSON, settings: { upstreams } });
  await pay(governed, BIG, ANN);
  await personAt(governed.url).answerNext(true);
  expect([await pay(governed, BIG, ANN), await pay(governed, BIG, ANN)]).toEqual(
    Array(2).fill('UPSTREAM_UNREACHABLE'),
  );
});

it("a rule that does not defer still holds the model's call", async () => {
  const policies = deferredPayments().replace(
    'requireApproval: [',
    'requireApproval: [{tools: ["make_*"]}, ',
  );
  const asking = await startAsking({ policies, provider: provider() });
  const response = ask(asking, PLAIN.chat, {}, ANN);
  await untilParked(asking, 1);
  await asking.person.answerNext(true);
  await response;
  expect(await pay(asking, BIG, ANN)).toBe('paid');
});

it.each([
  [false, 1],
  [true, 0],
])('warns of a tool that is not called through Flyball (called: %s)', async (isCalled, warnings) => {
  const warn = vi.fn();
  const asking = await startAsking({
    policies: deferredPayments(),
    provider: provider(),
    log: { ...SILENT, warn },
  });
  await ask(asking, PLAIN.chat, {}, ANN);
  if (isCalled) await pay(asking, BIG, ANN);
  await advance(60_000);
  expect(warn.mock.calls.filter(([text]) => text.includes('without approval'))).toHaveLength(warnings);
});

it('an approval cannot be remembered, because each resume would then make the call', async () => {
  const asking = await startAsking({ policies: deferredPayments() });
  await pay(asking, BIG, ANN);
  expect(await asking.person.remember((await asking.person.next()).id, 'session')).toMatchObject({
    outcome: 'invalid',
  });
});

const OTHER_POLICY = `---\n${policyOf([SUM]).replace('name: test', 'name: platform')}`;

it("another policy's limit counts the model's call, although the tool is never called", async () => {
  const asking = await startAsking({
    policies: `${deferredPayments()}\n${OTHER_POLICY}`,
    provider: provider(),
  });
  const isWithheld = async () => (await ask(asking, PLAIN.chat, {}, ANN)).includes('was not run');
  expect([await isWithheld(), await isWithheld(), await isWithheld()]).toEqual([false, false, true]);
});

it("another policy's limit does not count the call again when another pod resumes it", async () => {
  const { sidecars, person } = await startFleet(
    `${deferredPayments()}\n${OTHER_POLICY}`,
    {},
    { provider: provider() },
  );
  await ask(sidecars[0], PLAIN.chat, {}, ANN);
  await pay(sidecars[0], BIG, ANN);
  await person.answerNext(true);
  const results = [await pay(sidecars[1], BIG, ANN)];
  for (let at = 0; at < 7; at++) results.push(await pay(sidecars[1], { amount: 100 }, ANN));
  expect(results).toEqual([...Array(7).fill('paid'), 'BUDGET_EXHAUSTED']);
});

it("a call that a rule matches only under the model's name of the tool is denied with the fix", async () => {
  const script = inTurn([call('bank_make_payment', BIG)]);
  const asking = await startAsking({
    policies: deferredPayments().replace('[make_', '[bank_make_'),
    provider: { script },
  });
  await ask(asking, PLAIN.chat, {}, ANN);
  const response = await sendCall(`${asking.url}/upstream/bank/make_payment`, BIG, ANN.headers);
  expect(await response.text()).toContain('add the name that the tool has at its server');
  expect([await pay(asking, BIG, ANN), await pay(asking, { amount: 5 }, ANN)]).toEqual([
    'APPROVAL_DENIED',
    'paid',
  ]);
});

it("the policy's message does not call a pending or finished payment refused", async () => {
  const asking = await startAsking({
    policies: `${deferredPayments()}  denialMessage: We cannot pay this.\n`,
  });
  const detail = async () =>
    Object(await (await sendCall(`${asking.url}/upstream/bank/make_payment`, BIG, ANN.headers)).json())
      .detail;
  const pending = await detail();
  await asking.person.answerNext(true);
  await detail();
  expect([pending, await detail()]).toEqual([
    'This is waiting for approval.',
    'This was already done earlier, so it is not repeated.',
  ]);
});

it('a denial has the message of any policy that required the approval', async () => {
  const withMessage = `${deferredPayments().replace('name: test', 'name: zed')}  denialMessage: We cannot pay this.\n`;
  const asking = await startAsking({ policies: `${deferredPayments()}---\n${withMessage}` });
  await pay(asking, BIG, ANN);
  await asking.person.answerNext(false);
  const response = await sendCall(`${asking.url}/upstream/bank/make_payment`, BIG, ANN.headers);
  expect(await response.json()).toMatchObject({ detail: 'We cannot pay this.' });
});

it("a shell's call is withheld, although its rule defers", async () => {
  const policies = deferredPayments()
    .replace('make_payment', 'Bash')
    .replace('call.args.amount > 100', 'has(call.args.command)');
  const asking = await startAsking({
    policies,
    provider: { script: inTurn([call('Bash', { command: 'git push' })]) },
  });
  const response = await ask(asking, PLAIN.chat, {}, ANN);
  expect([response.includes('git push'), (await asking.person.list()).length]).toEqual([false, 1]);
});

it('a tool that the provider runs is removed, because its calls never reach Flyball', async () => {
  const governed = await startScripted(deferredPayments().replace('make_payment', 'web_search'));
  const request = governed.answer({});
  await ask(governed, PLAIN.anthropic, { tools: [{ type: 'web_search_20250305', name: 'web_search' }] });
  expect((await request).tools).toBeUndefined();
});

it('150 users are held at once, and each gets their own verdict', async () => {
  const { sidecars, person } = await startFleet(payments([SUM]));
  const paying = Array.from({ length: 150 }, (_, at) =>
    pay(sidecars[0], BIG, { headers: { ...PATIENT, 'flyball-user': `user-${at}` } }),
  );
  await settled();
  const open = await person.list();
  expect(open.filter(({ isWaiting }) => isWaiting)).toHaveLength(150);
  for (const { id, user } of open) await person.answer(id, user.endsWith('7'));
  expect(await Promise.all(paying)).toEqual(
    paying.map((_, at) => (at % 10 === 7 ? 'paid' : 'APPROVAL_DENIED')),
  );
});

it('a user whose share is full is told the way out and not to retry, and raises the alert', async () => {
  const asking = await startAsking({ policies: deferredPayments() });
  const long = (at: number) => ({ amount: 600 + at, memo: 'x'.repeat(140_000) });
  let opened = 0;
  while (opened < MAX_OPEN && (await pay(asking, long(opened), ANN)) === 'APPROVAL_PENDING') opened++;
  const response = await sendCall(`${asking.url}/upstream/bank/make_payment`, long(opened), ANN.headers);
  expect([response.status, response.headers.get('retry-after')]).toEqual([403, null]);
  expect(await response.text()).toMatch(/approve or deny some of them.*TABLE_FULL/);
  expect(await asking.metrics()).toContain('flyball_table_full_total{table="approvals"} 2');
  expect(await pay(asking, BIG, { headers: { 'flyball-user': 'bob' } })).toBe('APPROVAL_PENDING');
  await asking.person.answerNext(false);
  expect(await pay(asking, long(opened), ANN)).toBe('APPROVAL_PENDING');
});
