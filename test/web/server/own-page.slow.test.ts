// The web UI of a real sidecar, whose agents use the official SDKs. Results are checked against the provider's meter.

import { get } from 'node:http';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { expect, it } from 'vitest';
import type { ActivityReply } from '../../../core/page/action-api.ts';
import {
  type AgentReply,
  type Blocked,
  GROUPINGS,
  type LimitsReply,
  type RowsReply,
} from '../../../core/page/page-api.ts';
import { createLoopbackAccess } from '../../../sidecar/identity/loopback-access.ts';
import { connectLocally } from '../../lib/runtime/sockets/connect-locally.ts';
import { sendCall } from '../../send-call.ts';
import { untilClear } from '../../sidecar/front-ends/http/books.ts';
import { type GovernedOptions, policyOf } from '../../sidecar/governed.ts';
import { ADDRESS_POLICY, HASTY, PERSON, pay, payments } from '../../sidecar/steps/approvals/world.ts';
import { start } from '../../sidecar/steps/model-tools/forms.ts';
import { until } from '../../sidecar/until.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { pageAt } from './page-client.ts';

useVirtualTime();

const ZONE = 'UTC';
const messages = [{ role: 'user' as const, content: 'CANARY in a prompt. '.repeat(9) }];

const budget = (action: string, limit = 1): string =>
  policyOf([
    `{name: day, unit: Requests, per: [agent], budget: {limit: ${limit}, period: Day, timeZone: ${ZONE}}, onLimit: {action: ${action}}}`,
  ]);

async function startOwn(policies: string, parts: GovernedOptions['parts'] = {}) {
  const folder = temporaryFolder();
  const governed = await start({
    policies,
    upstreams: { bank: '/tools' },
    parts: { ...PERSON, userFolder: folder, ...parts },
  });
  const port = await governed.sidecar.servePage({ port: 0, person: 'ann' });
  const page = pageAt(port, ZONE, { 'flyball-code': PERSON.confirmation.code });
  let calls = 0;
  // The provider rounds once for each key, and Flyball once for each call.
  const optionsOf = (agent: string, path: string, user: string) => ({
    baseURL: `${governed.url}/@${agent}/${path}`,
    apiKey: `CANARY-key-${calls++}`,
    maxRetries: 0,
    defaultHeaders: { 'flyball-user': user, 'flyball-session': `${agent}-${user}` },
  });
  const openai = (agent: string, user = 'u') => new OpenAI(optionsOf(agent, 'openai/v1', user));
  const anthropic = (agent: string, user = 'u') => new Anthropic(optionsOf(agent, 'anthropic', user));
  /** Resolves to the reason of its denial, or `ok`. */
  const call = (agent = 'coder'): Promise<string> =>
    openai(agent)
      .chat.completions.create({ model: 'gpt-5-mini', messages })
      .then(
        () => 'ok',
        (error) => error.headers.get('flyball-reason'),
      );
  const line = async (state: Blocked['state']) =>
    (await until(page.overview, ({ blocked }) => blocked[0]?.state === state)).blocked[0] as Blocked;
  const activity = async () =>
    (await page.send<ActivityReply>('activity')).acts
      .map(({ who, what, way }) => `${who} ${what}, ${way}`)
      .reverse();
  return { ...governed, port, page, openai, anthropic, call, line, activity };
}

it('an approval can trust an address, and Undo withdraws it', async () => {
  const own = await startOwn(ADDRESS_POLICY);
  const payAnn = (amount: number) => pay(own, { to: 'ann@acme.org', amount }, { headers: HASTY });
  await payAnn(1);
  const { id, scopes } = await own.line('asks');
  expect(scopes).toContainEqual({ scope: 'always', allows: 'ann@acme.org in all sessions of agent' });
  expect((await own.page.post(`answers/${id}`, { allow: true, remember: 'ever' })).status).toBe(400);
  const { undo } = await own.page.post(`answers/${id}`, { allow: true, remember: 'always' });
  expect(await payAnn(2)).toBe('paid');
  expect((await own.page.send<ActivityReply>('activity')).acts[0]?.on).not.toContain('default/');
  const listed = async () => (await own.page.send<ActivityReply>('activity')).remembered;
  expect(await listed()).toMatchObject([{ what: 'allowed ann@acme.org in all sessions of agent', undo }]);
  await own.page.post('undo', { undo });
  expect([await listed(), (await own.page.post('undo', { undo })).status]).toEqual([[], 409]);
  expect(await payAnn(3)).toBe('APPROVAL_PENDING');
});

it("totals match the provider's in every grouping, and no prompt, key or tool argument leaks outside approval requests", async () => {
  // Usage is requested for OpenAI streams only under a token or dollar limit.
  const dollars = '{name: spend, unit: USD, rates: [{limit: 1000, window: 1h}]}';
  const own = await startOwn(payments([dollars], '  restrictedTools: [wipe]\n'));
  const { page, provider } = own;
  for (const [agent, user] of [
    ['coder', 'ann'],
    ['coder', 'ben'],
    ['writer', 'ben'],
  ] as const) {
    await own.openai(agent, user).chat.completions.create({ model: 'gpt-5-mini', messages });
    await own.openai(agent, user).chat.completions.stream({ model: 'gpt-5-mini', messages }).done();
    await own.anthropic(agent, user).messages.create({ model: 'claude-haiku-4-5', max_tokens: 50, messages });
    await own
      .anthropic(agent, user)
      .messages.stream({ model: 'claude-haiku-4-5', max_tokens: 50, messages })
      .done();
  }
  const asCoder = { url: `${own.url}/@coder` };
  await pay(asCoder, { amount: 1, to: 'CANARY' }, { query: '?CANARY' });
  await (await sendCall(`${asCoder.url}/upstream/bank/wipe`, '{"what":"CANARY"}')).text();
  await untilClear(own);
  const { accounts, total } = provider.meter.report();
  const spent = Object.values(accounts).reduce((sum, { costMicros }) => sum + costMicros, 0);
  expect(spent).toBeGreaterThan(1_000);
  for (const by of GROUPINGS) {
    const { sum, rows } = await page.send<RowsReply>(`rows?by=${by}`);
    expect(sum).toMatchObject({ today: spent, week: spent, month: spent, calls: total.calls, denied: 1 });
    expect(rows.reduce((all, { today }) => all + today, 0)).toBe(spent);
  }
  expect(await page.overview()).toMatchObject({ month: { spent }, blocked: [], agents: { count: 2 } });
  const ofWriter = [8, 9, 10, 11].reduce(
    (sum, at) => sum + (accounts[`CANARY-key-${at}`]?.costMicros ?? 0),
    0,
  );
  const writer = await page.send<AgentReply>('agents/writer');
  expect([writer.today, writer.models.length, writer.sessions]).toEqual([
    ofWriter,
    2,
    [
      {
        name: 'writer-ben',
        today: ofWriter,
        calls: 4,
        denied: 0,
        cached: '0 %',
        session: expect.objectContaining({ agent: 'writer', project: '' }),
      },
    ],
  ]);

  const paying = pay(asCoder, { amount: 500, to: 'ACME' });
  const { id, asks, toolArguments } = await own.line('asks');
  expect(toolArguments).toContain('{"amount":500,"to":"ACME"}');
  expect((await page.send<AgentReply>('agents/coder')).decisions).toMatchObject([
    { call: 'wipe', why: expect.stringContaining('does not allow') },
  ]);
  expect([asks, (await page.post(`answers/${id}`, { allow: true })).undo, await paying]).toEqual([
    null,
    null,
    'paid',
  ]);
  expect(await own.activity()).toEqual([
    expect.stringMatching(/^ann approved a call to .*make_payment.* for coder, page$/),
  ]);
  await page.send('limits');
  expect(JSON.stringify([await page.overview(), await page.send('activity')])).not.toContain('ACME');
  expect(page.texts.filter((text) => text.includes('CANARY'))).toEqual([]);
});

it('stop, resume and their undo actions take effect immediately', async () => {
  const { page, call, line, activity } = await startOwn(payments());
  const stopped = await page.stop('default', 'coder');
  expect([await call(), await call('other')]).toEqual(['STOPPED', 'ok']);
  await page.undo(stopped);
  expect(await call()).toBe('ok');
  await page.stop('default', 'coder');
  const resumed = await page.resume((await line('stopped')).id);
  expect(await call()).toBe('ok');
  await page.undo(resumed);
  expect(await call()).toBe('STOPPED');
  expect(await activity()).toEqual(
    ['stopped', 'resumed', 'stopped', 'resumed', 'stopped'].map((did) => `ann ${did} coder, page`),
  );
});

it("a stop on another run's agent is shown and can be lifted", async () => {
  const workload = {
    tenant: 'default',
    agent: 'coder',
    agents: new Set(['coder']),
    user: undefined,
    pod: 'pod',
  };
  const { page, line } = await startOwn(payments(), { workload });
  await page.stop('default', 'other');
  await page.resume((await line('stopped')).id);
  expect((await page.overview()).blocked).toEqual([]);
});

it('a top-up ends a denial, and undoing it revokes the unspent amount', async () => {
  const { page, call, line, activity, change } = await startOwn(budget('Deny'));
  expect([await call(), await call()]).toEqual(['ok', 'BUDGET_EXHAUSTED']);
  const { limit, sentence } = await line('denied');
  expect(sentence).toBe(
    'The limit test/day (1 request for today, for each agent) is used up. The agent continues at 00:00, or immediately if you top up the budget by at least 1 request.',
  );
  const given = await page.post('extras', { limit: limit?.id, amount: 3 });
  expect([(await page.overview()).blocked, await call()]).toEqual([[], 'ok']);
  const undos = async () =>
    (await page.send<ActivityReply>('activity')).acts.flatMap(({ undo }) => undo ?? []);
  expect(await undos()).toEqual([given.undo]);
  expect([(await page.undo(given)).message, await call()]).toEqual([
    'Reverted 2 requests of the top-up.',
    'BUDGET_EXHAUSTED',
  ]);
  expect([await undos(), (await page.undo(given)).status]).toEqual([[], 409]);
  // The activity is sorted by time.
  await advance(1);
  change(budget('Deny', 5));
  await settled();
  expect(await activity()).toEqual([
    'ann added 3 requests to the budget for coder, page',
    'ann removed 2 requests from the budget for coder, page',
    'Unknown user changed a policy (revision 2), policy',
  ]);
});

it('a run continues after an approval and is denied after a rejection', async () => {
  const { page, call, line } = await startOwn(budget('Ask'));
  await call();
  const first = call();
  await page.post(`answers/${(await line('asks')).id}`, { allow: true, amount: 2 });
  const [passed, { acts }] = [await first, await page.send<ActivityReply>('activity')];
  expect([passed, (await page.post('undo', { undo: acts[0]?.undo })).message]).toEqual([
    'ok',
    'Reverted 1 request of the top-up.',
  ]);
  await call('writer');
  const second = call('writer');
  await page.post(`answers/${(await line('asks')).id}`, { allow: false });
  expect(await second).toBe('BUDGET_EXHAUSTED');
  await until(page.overview, ({ headline }) => headline.blocked === 2 && headline.asking === 0);
  expect(await page.send('agents/writer')).toMatchObject({ blocked: { state: 'denied', mayAct: true } });
});

it('any local user can read through a local host name, and actions require the confirmation code', async () => {
  const { port, call } = await startOwn(payments());
  const reader = pageAt(port);
  expect(await reader.send('session')).toMatchObject({ mayRead: true, proof: 'code' });
  const tries = [
    await reader.stop('default', 'coder'),
    await reader.stop('default', 'coder', { 'flyball-code': '00000-00000' }),
  ];
  expect([...tries.map(({ status }) => status), await call()]).toEqual([401, 401, 'ok']);
  const statusAs = (host: string) =>
    new Promise((resolve) =>
      get(reader.url('overview'), { headers: { host }, agent: false }, (reply) =>
        resolve(reply.resume().statusCode),
      ),
    );
  const hosts = ['localhost:80', '[::1]:8', 'rebound.example', '127.0.0.1.example:80'];
  expect(await Promise.all(hosts.map(statusAs))).toEqual([200, 200, 403, 403]);
});

it('wrong codes do not lock the user out, and actions are disabled without a terminal', async () => {
  const access = createLoopbackAccess(PERSON.confirmation, 'ann');
  const { near: socket } = await connectLocally();
  const send = async (code: string, { actor } = access) => {
    const result = await actor({ socket, headers: { host: 'localhost', 'flyball-code': code } } as never);
    return 'status' in result ? result.status : 200;
  };
  for (let tries = 0; tries < 100; tries++) expect([await send(''), await send('wrong')]).toEqual([401, 401]);
  expect(await send(PERSON.confirmation.code)).toBe(200);
  const others = (['unseen', 'none'] as const).map((kind) => send('', createLoopbackAccess({ kind }, 'ann')));
  expect(await Promise.all(others)).toEqual([403, 200]);
});

it('the first page load includes an earlier runaway in the forecast, and shows the `per` fields of an idle limit', async () => {
  const idle = '{name: idle, unit: ToolCalls, per: [agent], rates: [{limit: 5, window: 1h}]}';
  const day = `{name: day, unit: Requests, per: [agent], budget: {limit: 8, period: Day, timeZone: ${ZONE}}}`;
  const { page, call } = await startOwn(policyOf([day, idle]));
  for (let calls = 0; calls < 5; calls++) await call();
  const { next, at } = await page.overview();
  expect(Date.parse(next?.at ?? '') - Date.parse(at)).toBeLessThan(3 * 60_000);
  expect((await page.send<LimitsReply>('limits')).limits).toMatchObject([
    { name: 'day', key: { agent: 'coder' } },
    { name: 'idle', key: {}, per: ['agent'] },
  ]);
});
