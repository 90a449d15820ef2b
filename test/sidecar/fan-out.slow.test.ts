// Parallel calls under a budget, through complete sidecars in virtual time. The provider's meter is the bill.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import * as fc from 'fast-check';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { toFlagPolicy } from '../../cli/run/flag-limits/flag-policy.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { createFolder } from '../folder.ts';
import { ControlWorld } from '../operator/control-world.ts';
import { advance, useVirtualTime } from '../time/virtual-time.ts';
import { chatBody } from './front-ends/http/chat.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from './governed.ts';

const clock = useVirtualTime();

type Call = { tokens: number; cap?: number | undefined; ms: number; afterMs?: number; client?: string };

const SHORT: Call = { tokens: 100, cap: 16_000, ms: 1_000 };
const LONG: Call = { tokens: 12_000, cap: 16_000, ms: 30_000 };
const BUDGET_MICROS = 250_000;

/** An upper bound at the prices of gpt-5-mini, which allows for the short prompt. */
const microsOf = ({ tokens }: Call): number => 2 * tokens + 50;

// The history's thread runs in real time, and may still write when its sidecar has closed.
const folder = createFolder();
afterAll(() => folder.remove());

const closers: (() => unknown)[] = [];
beforeEach(() => clock.setWall(Date.UTC(2026, 5, 1, 6)));
afterEach(closeAll);

async function closeAll(): Promise<void> {
  for (const close of closers.splice(0).reverse()) await close();
}

async function start(options: GovernedOptions): Promise<Governed> {
  const sidecar = await startGoverned(options);
  closers.push(() => sidecar.close());
  return sidecar;
}

function flagPolicy(period: 'run' | 'day', micros: number): string {
  const policy = toFlagPolicy({ budget: { [period]: String(micros / 1e6) } } as never);
  if (policy.kind === 'invalid') throw new Error(policy.problem);
  return policy.file.text;
}

function filePolicy(budget = '', limit = ''): string {
  return policyOf([
    `{name: spend, unit: USD, budget: {limit: "${BUDGET_MICROS / 1e6}", period: Day${budget}}${limit}}`,
  ]);
}

/** Calls as a client that announces no timeout and never retries. Resolves to `ok`, or to the denial's reason. */
async function send(
  { openaiBaseUrl }: Governed,
  { tokens, cap, ms, afterMs = 0, client = 'curl/8' }: Call,
): Promise<string> {
  if (afterMs > 0) await sleep(clock, afterMs);
  const headers = {
    'content-type': 'application/json',
    'user-agent': client,
    'x-provider-output-tokens': tokens,
    'x-provider-think-ms': ms,
  };
  const sent = request(`${openaiBaseUrl}/chat/completions`, { method: 'POST', headers, agent: false });
  const [response] = await once(
    sent.end(JSON.stringify(chatBody({ max_completion_tokens: cap }))),
    'response',
  );
  const body = Buffer.concat(await response.toArray()).toString();
  return response.statusCode === 200 ? 'ok' : (/"reason":"(\w+)"/.exec(body)?.[1] ?? body);
}

/** Spreads the calls over the sidecars, and resolves to their distinct outcomes. */
async function burst(sidecars: Governed[], calls: Call[]): Promise<string[]> {
  const sent = calls.map((call, at) => send(sidecars[at % sidecars.length] as Governed, call));
  return [...new Set(await Promise.all(sent))].sort();
}

function billOf(sidecars: Governed[]): number {
  return sidecars.reduce((sum, { provider }) => sum + provider.meter.total().costMicros, 0);
}

async function startRuns(policies: string): Promise<Governed[]> {
  const userFolder = folder.pathOf(randomUUID());
  const runs = [];
  while (runs.length < 3) runs.push(await start({ policies, parts: { userFolder } }));
  return runs;
}

const MODES = {
  'one sidecar': async (policies: string) => [await start({ policies })],
  'three runs with one state folder': startRuns,
  'three sidecars with a control plane': async (policies: string) => {
    const world = new ControlWorld();
    closers.push(() => world.close());
    const control = { addresses: [(await world.start(policies)).address], isEncrypted: false };
    const sidecars = [];
    for (const pod of ['a', 'b', 'c'])
      sidecars.push(await start({ policies: undefined, settings: { control }, workload: { pod } }));
    return sidecars;
  },
};

describe.each(Object.entries(MODES))('30 long parallel calls through %s', (_, startMode) => {
  const rounds = (count: number, width: number): Call[][] => Array(count).fill(Array(width).fill(SHORT));

  it.each([
    ['--budget, after many short parallel calls', flagPolicy('day', BUDGET_MICROS), rounds(6, 30)],
    ['a policy file, after many short parallel calls', filePolicy(), rounds(6, 30)],
    ['a policy file, at a cold start', filePolicy(), []],
    ['WhenUncertain, at a cold start', filePolicy(', assumeMaxCost: WhenUncertain'), []],
    [
      'WhenUncertain, just after the first long responses',
      filePolicy(', assumeMaxCost: WhenUncertain'),
      [...rounds(6, 30), [LONG, LONG, LONG]],
    ],
  ])(
    'end within one call under %s, and are denied only when the money is spent',
    async (_, policies, earlier) => {
      const sidecars = await startMode(policies);
      for (const calls of earlier) expect(await burst(sidecars, calls)).toEqual(['ok']);
      expect(await burst(sidecars, Array(30).fill(LONG))).toEqual(['BUDGET_EXHAUSTED', 'ok']);
      expect(Math.abs(billOf(sidecars) - BUDGET_MICROS)).toBeLessThanOrEqual(microsOf(LONG));
    },
  );

  it('are allowed on their estimates under assumeMaxCost: Never', async () => {
    const sidecars = await startMode(filePolicy(', assumeMaxCost: Never'));
    await burst(sidecars, Array(30).fill(LONG));
    expect(billOf(sidecars)).toBeGreaterThan(2 * BUDGET_MICROS);
  });

  it.each([
    ['300 s', 'curl/8', '', 300_000],
    ['half of the timeout of fetch', 'OpenAI/JS 6', '', 150_000],
    ['half of the timeout of boto3', 'Boto3/1', '', 30_000],
    ['the maxWait of the limit', 'curl/8', ', onLimit: {maxWait: 5s}', 5_000],
  ])('wait for at most %s, and are then told to retry', async (_, client, onLimit, waitMs) => {
    const sidecars = await startMode(filePolicy('', onLimit));
    const slow = { ...LONG, cap: undefined, ms: waitMs + 20_000, client };
    const running = send(sidecars[0] as Governed, slow);
    await advance(10_000);
    const startMs = clock.nowMs();
    expect(await burst(sidecars, Array(29).fill(slow))).toEqual(['SPEND_RATE_EXCEEDED']);
    expect(clock.nowMs() - startMs).toBeCloseTo(waitMs, -3);
    expect(await running).toBe('ok');
  });
});

it('WhenUncertain ends within one call if an agent with short responses suddenly fans out', async () => {
  const sidecars = [await start({ policies: filePolicy(', assumeMaxCost: WhenUncertain') })];
  for (let turn = 0; turn < 30; turn++) await burst(sidecars, [SHORT]);
  await burst(sidecars, Array(30).fill(LONG));
  expect(Math.abs(billOf(sidecars) - BUDGET_MICROS)).toBeLessThanOrEqual(microsOf(LONG));
});

describe('under a control plane', () => {
  const startShared = MODES['three sidecars with a control plane'];
  const uncapped = Array.from(
    { length: 18 },
    (_, at): Call => ({ tokens: 100, ms: 5_000, afterMs: 40 * at }),
  );

  it.each([
    ['0.25', '0.25'],
    ['0.25', '0.60'],
    ['0.60', '0.25'],
    ['2.00', '0.25'],
    ['0.25', '2.00'],
  ])(
    'calls under budgets of %s and %s dollars in different shards do not wait for each other forever',
    async (first, second) => {
      const other = filePolicy().replace('name: test', 'name: other').replace('0.25', second);
      const sidecars = await startShared(`${filePolicy().replace('0.25', first)}---\n${other}`);
      const startMs = clock.nowMs();
      expect(await burst(sidecars, uncapped)).toEqual(['ok']);
      expect(clock.nowMs() - startMs).toBeLessThan(1.5 * uncapped.length * 5_000);
    },
  );

  it('a call that is switched to a cheaper model keeps waiting', async () => {
    const cheaper = ', cheaperModels: [{fromSpentPercent: 70, replace: gpt-5-mini, with: gpt-5-nano}]';
    const sidecars = await startShared(filePolicy('', cheaper));
    expect(await burst(sidecars, Array(20).fill(LONG))).not.toContain('SPEND_RATE_EXCEEDED');
  });
});

describe('a budget beside a rate', () => {
  const startWith = async (rate: string) => [
    await start({ policies: `${filePolicy()}  - {name: rate, ${rate}}\n` }),
  ];
  const next = { ...SHORT, afterMs: 100 };

  it.each(['{limit: 2, window: 1s, burst: 1}', '{limit: 1, window: 2s}'])(
    'holds a call that the rate %s also delays, until the running call ends',
    async (rate) => {
      const sidecars = await startWith(`unit: Requests, rates: [${rate}]`);
      expect(await burst(sidecars, [{ tokens: 100, ms: 40_000 }, next])).toEqual(['ok']);
    },
  );

  it("does not extend the rate's maxWait", async () => {
    const sidecars = await startWith(
      'unit: OutputTokens, rates: [{limit: 12k, window: 1m}], onLimit: {maxWait: 1s}',
    );
    expect(await burst(sidecars, [{ tokens: 24_000, ms: 800 }, next])).toEqual(['TOKEN_RATE_EXCEEDED', 'ok']);
  });
});

it('under --budget, no fan-out overspends by more than one call, and on average 90 % can be spent', async () => {
  const call = fc
    .record({
      tokens: fc.oneof(fc.integer({ min: 1, max: 500 }), fc.integer({ min: 5_000, max: 30_000 })),
      spare: fc.option(fc.nat(10_000), { nil: undefined }),
      ms: fc.nat(1_500),
      afterMs: fc.oneof(fc.constant(0), fc.nat(2_000)),
    })
    .map(
      ({ spare, ...rest }): Call => ({ ...rest, cap: spare === undefined ? undefined : rest.tokens + spare }),
    );
  const spentShares: number[] = [];
  await fc.assert(
    fc.property(
      fc.array(call, { minLength: 1, maxLength: 80, size: 'max' }),
      fc.integer({ min: 20, max: 40 }),
      async (calls, size) => {
        const costs = calls.map(microsOf);
        const budget = Math.ceil((size * costs.reduce((a, b) => a + b)) / calls.length);
        const sidecars = [await start({ policies: flagPolicy('run', budget) })];
        let outcomes: string[];
        do outcomes = await burst(sidecars, calls);
        while (outcomes.join() === 'ok');
        const bill = billOf(sidecars);
        await closeAll();
        expect(bill - budget).toBeLessThanOrEqual(Math.max(...costs));
        expect(outcomes.filter((each) => each !== 'ok')).toEqual(['BUDGET_EXHAUSTED']);
        spentShares.push(Math.min(1, bill / budget));
      },
    ),
    { numRuns: 30, endOnFailure: true },
  );
  expect(spentShares.reduce((a, b) => a + b) / spentShares.length).toBeGreaterThanOrEqual(0.9);
});
