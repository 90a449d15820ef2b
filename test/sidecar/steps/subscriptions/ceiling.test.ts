// `planCeilingPercent` in a complete sidecar.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { RESUME_NOTE } from '../../../../core/budget-notes/note-words.ts';
import { readSavedPlans } from '../../../../sidecar/steps/subscriptions/saved-plans.ts';
import { sendCall } from '../../../send-call.ts';
import { folderOf } from '../../../temporary-folder.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { startGoverned } from '../../governed.ts';
import { codexWindow } from '../../protocol/subscriptions/headers.ts';
import { readingOf, startPlanProvider, TOKEN } from './plan-provider.ts';

const clock = useVirtualTime();

const CEILING = { planCeilingPercent: 57 };
const DENIED = 'PLAN_CEILING_REACHED';

const toPolicy = (spec: object) =>
  JSON.stringify({
    apiVersion: 'flyball.dev/v1alpha1',
    kind: 'RateLimitPolicy',
    metadata: { name: 'plan' },
    spec,
  });

/** A conversation that ends with a user's message after this many responses. */
const historyOf = (turns: number) =>
  Array.from({ length: 2 * turns + 1 }, (_, at) => ({
    role: at % 2 ? 'assistant' : 'user',
    content: `text ${at}`,
  }));

async function start(headers: Record<string, string>, spec: object = CEILING, state = 'none') {
  const provider = await startPlanProvider(headers);
  const warnings: string[] = [];
  const notes: string[] = [];
  const revisions: number[] = [];
  const governed = await startGoverned({
    policies: toPolicy(spec),
    settings: { state },
    policiesChanged: (_, revision) => revisions.push(revision),
    parts: { upstreams: new Map([['anthropic', new URL(provider.url)]]) },
    onEvent: (event) => {
      if (event.kind === 'plan-warning') warnings.push(event.sentence);
      if (event.kind === 'call-limited' && event.call.budgetNote) notes.push(event.call.budgetNote.outcome);
    },
  });
  onTestFinished(governed.close);
  const send = (body = {}, token = TOKEN, path = '') =>
    sendCall(
      `${governed.anthropicBaseUrl}/v1/messages${path}`,
      { model: 'claude-haiku-4-5', max_tokens: 2_000, messages: historyOf(0), ...body },
      { authorization: `Bearer ${token}` },
    );
  const call = async (...request: Parameters<typeof send>) => {
    const response = await send(...request);
    await response.text();
    return response.headers.get('flyball-reason') ?? response.status;
  };
  const change = async (next: object) => {
    const before = revisions.length;
    governed.change(toPolicy(next));
    await idle();
    expect(revisions.length).toBeGreaterThan(before);
  };
  return { sidecar: governed.sidecar, provider, warnings, notes, send, call, change };
}

it('a call is denied once a window is at the ceiling, with the window that resets last', async () => {
  const { provider, call, send, warnings } = await start(readingOf('5h', 0.569));
  expect([await call(), await call()]).toEqual([200, 200]);
  const resetMs = Math.ceil(clock.wallMs() / 60_000 + 3_000) * 60_000;
  provider.headers = { ...readingOf('5h', 0.9), ...readingOf('7d', 0.57, resetMs) };
  expect(Object.fromEntries((await send()).headers)).toMatchObject(provider.headers);
  const denied = await send();
  expect([denied.status, denied.headers.get('x-should-retry')]).toEqual([429, 'false']);
  const reset = new Date(resetMs).toISOString().slice(0, 16).replace('T', ' ');
  expect(await denied.text()).toMatch(new RegExp(`weekly.* 57 % .*${reset} UTC`));
  expect(provider.bodies).toHaveLength(3);
  expect(warnings).toEqual([expect.stringMatching(/5-hour.*56.9 %/), expect.stringContaining('weekly')]);
});

it("the ceiling denies neither another account's calls nor free routes", async () => {
  const { call } = await start(readingOf('5h', 0.9));
  expect([
    await call(),
    await call(),
    await call({}, `${TOKEN}-2`),
    await call({}, TOKEN, '/count_tokens'),
  ]).toEqual([200, DENIED, 200, 200]);
});

it('a window of one model denies only that model', async () => {
  const { call } = await start(readingOf('7d_opus', 0.9));
  expect([await call(), await call({ model: 'claude-opus-4-5' }), await call()]).toEqual([200, DENIED, 200]);
});

it("a model's window also denies a call that has it as a fallback, as an advisor, or in a batch", async () => {
  // Without a budget, a batch is not read, and counts as a call to every model.
  const limits = [{ name: 'usd', unit: 'USD', budget: { limit: 99, period: 'Total' } }];
  const { call } = await start(readingOf('7d_opus', 0.9), { ...CEILING, limits });
  const opus = { model: 'claude-opus-4-5' };
  const requests = ['claude-haiku-4-5', opus.model].map((model) => ({
    custom_id: model,
    params: { model, max_tokens: 9, messages: historyOf(0) },
  }));
  await call();
  expect([
    await call({ fallbacks: [{ model: 'claude-sonnet-4-5' }] }),
    await call({ fallbacks: [opus] }),
    await call({ tools: [{ type: 'advisor_20260301', name: 'advisor', ...opus }] }),
    await call({ requests }, TOKEN, '/batches'),
    await call({ requests: requests.slice(0, 1) }, TOKEN, '/batches'),
  ]).toEqual([200, DENIED, DENIED, DENIED, 200]);
});

it("a run's movement survives a reading that lacks the window", async () => {
  const { provider, call, sidecar } = await start({});
  const resetMs = clock.wallMs() + 3_600_000;
  for (const [window, used, token] of [
    ['7d_opus', 0.1, TOKEN],
    ['7d_opus', 0.3, TOKEN],
    ['7d', 0.1, `${TOKEN}-2`],
    ['7d_opus', 0.35, `${TOKEN}-2`],
  ] as const) {
    provider.headers = { ...readingOf(window, used, resetMs), 'anthropic-organization-id': 'org' };
    await call({}, token);
  }
  expect(sidecar.plans()).toMatchObject([{ windows: [{}, { model: 'opus', movedPercent: 25 }] }]);
});

it("the reading in a provider's error counts", async () => {
  const { provider, call } = await start(readingOf('5h', 1.04));
  provider.status = 429;
  expect([await call(), await call()]).toEqual([429, DENIED]);
});

it('a new ceiling applies to earlier readings, and a higher one allows calls again', async () => {
  const { call, change } = await start(readingOf('5h', 0.9), { priority: 'High' });
  await call();
  await change(CEILING);
  expect(await call()).toBe(DENIED);
  await change({ planCeilingPercent: 91 });
  expect(await call()).toBe(200);
});

it('in Shadow mode a ceiling only records what it would do', async () => {
  const { call, sidecar, provider, warnings } = await start(readingOf('5h', 0.9), {
    ...CEILING,
    mode: 'Shadow',
  });
  expect([await call(), await call({ messages: historyOf(1) })]).toEqual([200, 200]);
  expect(sidecar.usage()).toMatchObject([{ wouldRefuse: 1, lastRefusal: { reason: DENIED } }]);
  expect([JSON.parse(provider.bodies[1] ?? '').messages, warnings]).toEqual([historyOf(1), []]);
});

it('a reading survives a restart, and its file has no token', async () => {
  const { path } = folderOf({});
  const first = await start(readingOf('5h', 0.9), CEILING, path);
  await first.call();
  await first.sidecar.close();
  const second = await start(readingOf('5h', 0.9), CEILING, path);
  expect(await second.call()).toBe(DENIED);
  const file = join(path, 'plans', readdirSync(join(path, 'plans')).join());
  expect(readFileSync(file, 'utf8')).not.toContain(TOKEN.slice(-12));
  // The next response replaces a damaged file.
  writeFileSync(file, '{"format":1,"record":{"windows":[null,{"usedPercent":"9"}');
  expect([await second.call(), await second.call()]).toEqual([200, DENIED]);
  expect(readSavedPlans(path, clock.wallMs() + 2 * 3_600_000)).toEqual([]);
});

it('an account is listed once after its token was refreshed', async () => {
  const { path } = folderOf({});
  const { call } = await start(
    { ...readingOf('5h', 0.1), 'anthropic-organization-id': 'org' },
    CEILING,
    path,
  );
  await call();
  await call({}, `${TOKEN}-2`);
  expect(readSavedPlans(path, clock.wallMs())).toMatchObject([
    { upstream: 'anthropic', windows: [{ usedPercent: 10 }] },
  ]);
});

it.each([
  ['no reading', {}],
  ['a reading that is not a number', readingOf('5h', 'high')],
  ["only another model's window", readingOf('7d_opus', 0.1)],
  ['an empty reading', readingOf('5h', '')],
  ['a reset in milliseconds', readingOf('5h', 0.9, 1_000 * clock.wallMs())],
  ['a reset long ago', readingOf('5h', 0.9, 1_000)],
  ['an unknown window beside a known one', { ...readingOf('5h', 0.1), ...readingOf('lunar', 0.1) }],
])('calls with %s are allowed, counted, and reported once', async (_, headers) => {
  const { call, sidecar, warnings } = await start(headers);
  expect([await call(), await call()]).toEqual([200, 200]);
  await idle();
  expect(sidecar.usage()).toMatchObject([{ callsWithoutPlanReading: 2 }]);
  expect(warnings).toHaveLength(1);
});

it.each([
  ['the provider fails', 529, CEILING],
  ['there is no ceiling', 200, { priority: 'High' }],
])('a missing reading is not reported if %s', async (_, status, spec) => {
  const { provider, call, sidecar, warnings } = await start({}, spec);
  provider.status = status;
  await call();
  await sidecar.close();
  expect([sidecar.usage()[0]?.callsWithoutPlanReading, warnings]).toEqual([undefined, []]);
});

it('the model is told once shortly before the ceiling, and again when that no longer holds', async () => {
  const { provider, call, change } = await start(readingOf('5h', 0.54));
  await call();
  provider.headers = readingOf('5h', 0.55);
  for (const turns of [1, 2, 3]) await call({ messages: historyOf(turns) });
  expect(provider.bodies.map((body) => body.split('55 % used').length - 1)).toEqual([0, 0, 1, 1]);
  await change({ planCeilingPercent: 90 });
  await call({ messages: historyOf(4) });
  expect(provider.bodies[4]).toMatch(new RegExp(`55 % used.*${RESUME_NOTE}`));
});

const TELLING = [
  { name: 'calls', unit: 'Requests', budget: { limit: 999, period: 'Total', tellModelAtPercent: 90 } },
];

it.each([
  ['signed', undefined],
  ['told', TELLING],
])(
  'signed reasoning gets the note only under a budget with tellModelAtPercent: %s',
  async (outcome, limits) => {
    const { provider, call, notes } = await start(readingOf('5h', 0.56), { ...CEILING, limits });
    await call();
    await call({ messages: historyOf(1), thinking: { type: 'adaptive' } });
    await idle();
    expect(notes).toEqual([outcome]);
    expect(provider.bodies[1]?.includes('56 % used')).toBe(outcome === 'told');
  },
);

const HOUR = 3_600_000;
const weekly = (used: number, name = '7d') => readingOf(name, used, clock.wallMs() + 99 * HOUR);

it('one call per hour passes a ceiling, so calls resume after an early reset', async () => {
  const { provider, call, send } = await start(weekly(0.9));
  await call();
  await advance(HOUR - 1_000);
  expect(await (await send()).text()).toContain('One call per hour is allowed');
  await advance(1_000);
  expect(await call({ requests: [] }, TOKEN, '/batches')).toBe(DENIED);
  expect((await Promise.all([call(), call(), call()])).sort()).toEqual([200, DENIED, DENIED]);
  provider.headers = weekly(0);
  expect(await call()).toBe(DENIED);
  await advance(HOUR);
  expect([await call(), await call()]).toEqual([200, 200]);
});

it('a failed probe keeps the window, and counts for every process', async () => {
  const { path } = folderOf({});
  const first = await start(weekly(0.9), CEILING, path);
  await first.call();
  // A running sidecar polls its folder, and an hour of polls takes many real seconds.
  await first.sidecar.close();
  await advance(HOUR);
  const second = await start({}, CEILING, path);
  second.provider.status = 529;
  expect(await second.call()).toBe(529);
  await second.sidecar.close();
  expect(await (await start({}, CEILING, path)).call()).toBe(DENIED);
  expect(readSavedPlans(path, clock.wallMs())).toHaveLength(1);
});

it.each([
  ["a model's window", () => weekly(0.1)],
  ['every window', () => ({})],
])('a probe finds that the plan has lost %s', async (_, headersOf) => {
  const { provider, call } = await start(weekly(0.9, '7d_haiku'));
  await call();
  provider.headers = headersOf();
  await advance(HOUR);
  expect([await call(), await call()]).toEqual([200, 200]);
});

it.each([
  ['removes a window that it omits', 0.01, 200],
  ['keeps that window if it is unreadable', 'high', DENIED],
])('a later reading %s', async (_, used, outcome) => {
  const { provider, call, change, sidecar } = await start(weekly(0.9), { priority: 'High' });
  await call();
  await advance(1);
  provider.headers = readingOf('30d', used);
  await call();
  await change(CEILING);
  expect(await call()).toBe(outcome);
  expect(sidecar.plans()[0]?.windows).toHaveLength(1);
});

const codexLimit = (id: string, percent: number) =>
  codexWindow(`${id}-primary`, percent, 300, Math.ceil((clock.wallMs() + HOUR) / 1_000));
const activeLimit = (name: string, percent: number) => ({
  ...codexLimit('fox', percent),
  'x-fox-limit-name': name,
  'x-codex-active-limit': 'fox',
});

it.each([
  ['GPT-5.3-Codex-Spark-Preview', 'gpt-5.3-codex-spark'],
  ['gpt-reserve', 'gpt-reserve'],
  ['Fast lane', 'gpt-6-luna'],
  ['GPT-6-Luna-Promo', 'gpt-6-luna'],
])('the limit "%s" applies to the model whose call it has counted', async (name, model) => {
  const { call } = await start(activeLimit(name, 90));
  expect([await call({ model }), await call({ model }), await call({ model: 'gpt-5.5' })]).toEqual([
    200,
    DENIED,
    200,
  ]);
});

it("Codex's reserve model costs as much as Luna, and the general windows do not count it", async () => {
  const { provider, call, sidecar } = await start(codexLimit('codex', 100));
  const [luna, reserve] = [{ model: 'gpt-5.6-luna' }, { model: 'gpt-reserve' }];
  await call(luna);
  provider.headers = activeLimit(reserve.model, 10);
  expect([await call(reserve), await call(luna)]).toEqual([200, DENIED]);
  await idle();
  const [first, second] = sidecar.usage();
  expect(second?.spendMicros).toBe(first?.spendMicros);
});

const flagged = (name: string, value: string) => ({
  ...weekly(0.3),
  [`anthropic-ratelimit-unified-${name}`]: value,
});

it.each([
  ['room in its windows', true, () => flagged('overage-status', 'allowed')],
  ["another model's full window", true, () => ({ ...weekly(0.3), ...weekly(1, '7d_opus') })],
  ['extra usage', false, () => flagged('overage-in-use', 'true')],
  ['a claim on extra usage', false, () => flagged('representative-claim', 'overage')],
  ['a rejection by the plan', false, () => flagged('status', 'rejected')],
  ['a full window', false, () => codexLimit('codex', 100)],
  ['an unreadable window', false, () => readingOf('5h', 'low')],
  ['no windows', false, () => ({})],
])('a response with %s proves that the plan covers its call: %s', async (_, isCovered, headersOf) => {
  const { provider, call, sidecar } = await start(weekly(0.1), { priority: 'High' });
  await call();
  provider.headers = headersOf();
  await call();
  await idle();
  const { spendMicros = 0, subscriptionMicros } = sidecar.usage()[0] ?? {};
  expect(subscriptionMicros).toBe(isCovered ? spendMicros : spendMicros / 2);
});
