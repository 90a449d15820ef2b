// Generated states of real runs. Every screen must say about each agent what its next call then gets.
// test/core/page/standing.test.ts tries many more states, without processes. SEEDS sets their number here.

import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import type { AgentReply, Blocked, RowsReply } from '../../../core/page/page-api.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { readSeeds } from '../../core/seeds.ts';
import { middayZone } from '../../midday-zone.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { createMachine } from './machine.ts';

const AGENTS = ['writer', 'tester'] as const;
type Agent = (typeof AGENTS)[number];
const [SMALL, BIG] = ['claude-haiku-4-5', 'claude-opus-4-5'];
const MICROS_PER_TOKEN = { [SMALL]: 5, [BIG]: 25 };

/** A call spends `cents` and half a cent more, so that no limit ends within the estimate of a free call. */
type Step = { readonly agent: Agent } & (
  | { readonly kind: 'call'; readonly model: string; readonly cents: number }
  | { readonly kind: 'top up' | 'stop' | 'restart' | 'exit' }
);

const call = (agent: Agent, cents: number, model = SMALL): Step => ({ agent, kind: 'call', model, cents });
const NAMED: Readonly<Record<string, readonly Step[]>> = {
  'a debt that outlives its run, under a shared budget': [
    call('tester', 10),
    call('writer', 350),
    { agent: 'writer', kind: 'exit' },
    { agent: 'tester', kind: 'restart' },
  ],
  "one model's budget, and a run's own": [call('writer', 60, BIG), call('tester', 90)],
};
const AGENT = fc.constantFrom(...AGENTS);
const STEP: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 2,
    arbitrary: fc
      .tuple(AGENT, fc.constantFrom(30, 60, 160), fc.constantFrom(SMALL, BIG))
      .map((each) => call(...each)),
  },
  fc.record({ agent: AGENT, kind: fc.constantFrom('top up', 'stop', 'restart', 'exit') }),
);

async function startMachine() {
  const TZ = middayZone();
  const provider = createServer(async (request, response) => {
    const { model, micros } = (await json(request)) as { model: string; micros: number };
    const usage = { input_tokens: 0, output_tokens: micros / (MICROS_PER_TOKEN[model] ?? 1) };
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ usage }));
  });
  onTestFinished(() => void provider.close().closeAllConnections());
  const budget = (dollars: string, period: string) =>
    `unit: USD, budget: {limit: "${dollars}", period: ${period}, timeZone: ${TZ}}`;
  const machine = createMachine(
    policyOf([
      `{name: day, per: [agent], ${budget('1.00', 'Day')}}`,
      `{name: all, ${budget('2.50', 'Total').replace(/, timeZone.*/, '}')}}`,
      `{name: opus, per: [agent], match: {models: ["*opus*"]}, ${budget('0.50', 'Day')}}`,
    ]),
    { TZ, ANTHROPIC_BASE_URL: `http://127.0.0.1:${await listen(provider, '127.0.0.1', 0)}` },
  );
  const start = (agent: Agent) =>
    machine.run(agent, ['--confirmation', 'none', ...(agent === 'tester' ? ['--budget', '0.80'] : [])]);
  const [writer, tester, page] = await Promise.all([start('writer'), start('tester'), machine.openPage(TZ)]);
  const runs = new Map<Agent, typeof writer>([
    ['writer', writer],
    ['tester', tester],
  ]);
  const runOf = async (agent: Agent) =>
    runs.get(agent) ?? (runs.set(agent, await start(agent)).get(agent) as typeof writer);
  const send = async (agent: Agent, model: string, micros = 0, more = {}) =>
    (await (await runOf(agent)).call({ model, micros, ...more })).status;
  const exit = async (agent: Agent) => {
    runs.get(agent)?.process.stdin?.end();
    await runs.get(agent)?.finished;
    runs.delete(agent);
  };
  return { ...machine, page, runs, runOf, send, exit };
}
type Machine = Awaited<ReturnType<typeof startMachine>>;

async function take(machine: Machine, step: Step): Promise<void> {
  const { agent, kind } = step;
  if (kind === 'call') await machine.send(agent, step.model, 10_000 * step.cents + 5_000);
  if (kind === 'top up') await machine.type(`budget add day 0.40 --agent ${agent}`);
  if (kind === 'stop') await machine.type(`stop --agent ${agent}`);
  if (kind === 'exit' || kind === 'restart') await machine.exit(agent);
  if (kind === 'restart') await machine.runOf(agent);
}

/** The state of an agent in a list of causes. */
function stateIn(lines: readonly Pick<Blocked, 'agents' | 'state'>[], agent: Agent): string {
  const states = lines
    .filter(({ agents }) => agents.some(({ name }) => name === agent))
    .map(({ state }) => state);
  return ['stopped', 'denied', 'partly'].find((state) => states.some((each) => each === state)) ?? 'free';
}

function parseLines(text: string): Pick<Blocked, 'agents' | 'state'>[] {
  return [...text.matchAll(/^- (.*?) \((stopped|denied|partly)/gm)].map(([, names = '', state]) => ({
    agents: names.split(', ').map((name) => ({ name, namespace: '' })),
    state: state as Blocked['state'],
  }));
}

/** Returns the state of each agent, once the page shows what `usage` does. */
async function expectOneState(machine: Machine): Promise<string[]> {
  const [usage, top] = await Promise.all([
    machine.type('usage'),
    machine.runs.size > 0 && machine.type('top --once'),
  ]);
  const states = AGENTS.map((agent) => stateIn(parseLines(usage.out), agent));
  const isSame = (lines: Parameters<typeof stateIn>[0]) =>
    `${AGENTS.map((agent) => stateIn(lines, agent))}` === `${states}`;
  expect(top === false || isSame(parseLines(top.out)), `${usage.out}${top ? top.out : ''}`).toBe(true);
  await until(machine.page.overview, ({ blocked }) => isSame(blocked));
  const { rows } = await machine.page.send<RowsReply>('rows?by=agent');
  const panels = await Promise.all(AGENTS.map((agent) => machine.page.send<AgentReply>(`agents/${agent}`)));
  for (const shown of [AGENTS.map((agent) => rows.find(({ name }) => name === agent)), panels])
    expect(shown.map((each) => each?.state?.replace(/idle|running/, 'free'))).toEqual(states);
  return states;
}

/** Tops up each budget in the agent's panel by the amount that it suggests. */
async function topUp({ page }: Machine, agent: Agent): Promise<void> {
  const { blocked, alsoBlocked } = await page.send<AgentReply>(`agents/${agent}`);
  for (const cause of [blocked, ...alsoBlocked]) {
    const { id: limit, topUp: amount } = cause?.limit ?? {};
    expect(await page.post('extras', { limit, amount })).toMatchObject({ status: 200 });
  }
}

it.each([
  ...Object.entries(NAMED),
  ...(await fc.sample(fc.array(STEP, { minLength: 4, maxLength: 7 }), { numRuns: readSeeds(1).length })).map(
    (steps) => [JSON.stringify(steps), steps] as const,
  ),
])('every screen agrees with the next call after %s', async (_, steps) => {
  const machine = await startMachine();
  for (const agent of AGENTS) await machine.send(agent, SMALL);
  for (const step of steps) await take(machine, step);
  const states = await expectOneState(machine);
  const got = [];
  for (const agent of AGENTS) got.push([await machine.send(agent, SMALL), await machine.send(agent, BIG)]);
  const expected = { stopped: [403, 403], denied: [429, 429], partly: [200, 429], free: [200, 200] };
  expect(got).toEqual(states.map((state) => Reflect.get(expected, state)));
  for (const agent of AGENTS.filter((_, at) => ['denied', 'partly'].includes(states[at] ?? ''))) {
    const now = await expectOneState(machine);
    // The other agent's top-up of the shared budget may have been enough.
    if (now[AGENTS.indexOf(agent)] !== 'free') await topUp(machine, agent);
    expect(await machine.send(agent, BIG)).toBe(200);
  }
});

it('a budget with too little for the next call still blocks its agent after the run has ended', async () => {
  const machine = await startMachine();
  await machine.send('writer', SMALL, 950_000);
  const long = { messages: [{ role: 'user', content: 'word '.repeat(80_000) }] };
  expect(await machine.send('writer', SMALL, 0, long)).toBe(429);
  await machine.exit('writer');
  const { out } = await machine.type('usage');
  const [, dollars] = /^- writer \(denied\): .* with\s\$0\.05\sleft.*at\sleast\s\$(0\.\d\d)\./ms.exec(
    out,
  ) ?? [out];
  expect(await machine.type(`budget add day ${dollars} --agent writer`), out).toMatchObject({ code: 0 });
  expect((await machine.type('usage')).out).not.toContain('Blocked now');
  expect(await machine.send('writer', SMALL, 0, long)).toBe(200);
});

it('a budget that is added while nothing runs blocks at once, and that of a flag ends with its use', async () => {
  const machine = await startMachine();
  const blockedOf = async () => parseLines((await machine.type('usage')).out).flatMap(({ agents }) => agents);
  await machine.send('writer', SMALL, 600_000);
  await Promise.all(AGENTS.map(machine.exit));
  const flagged = await machine.run('other', ['--budget', '0.10/day']);
  await flagged.call({ model: SMALL, micros: 200_000 });
  flagged.process.stdin?.end();
  await flagged.finished;
  expect(await blockedOf()).toMatchObject([{ name: 'other' }]);
  const plain = await machine.run('other', []);
  await plain.call({ model: SMALL, micros: 0 });
  plain.process.stdin?.end();
  await plain.finished;
  const file = `${machine.env.HOME}/.config/flyball/policies/limits.yaml`;
  writeFileSync(
    file,
    policyOf(['{name: week, per: [agent], unit: USD, budget: {limit: "0.50", period: Total}}']),
  );
  expect(await blockedOf()).toMatchObject([{ name: 'writer' }]);
  expect(await machine.send('writer', SMALL)).toBe(429);
});

it('the page names, tops up and reverts the right one of two equally named budgets, and an approval covers a debt', async () => {
  const machine = await startMachine();
  const policy = policyOf([
    '{name: own, unit: USD, onLimit: {action: Ask}, budget: {limit: "0.10", period: Total}}',
  ]);
  const [first, second] = await Promise.all(
    ['first', 'second'].map((name) => {
      const file = `${machine.env.HOME}/${name}.yaml`;
      writeFileSync(file, policy);
      return machine.run(name, ['--confirmation', 'none', '--policies', file], {
        FLYBALL_ALWAYS_ON: 'false',
      });
    }),
  );
  const { page } = machine;
  await second?.call({ model: SMALL, micros: 10_000 });
  await first?.call({ model: SMALL, micros: 300_000 });
  const { blocked } = await until(page.overview, ({ headline }) => headline.blocked === 1);
  expect(blocked).toMatchObject([
    { agents: [{ name: 'first' }], sentence: expect.stringContaining('first.yaml') },
  ]);
  const { undo } = await page.post('extras', { limit: blocked[0]?.limit?.id, amount: 1_000_000 });
  expect(await page.post('undo', { undo })).toMatchObject({ message: 'Reverted $0.80 of the top-up.' });
  await page.post('extras', { limit: blocked[0]?.limit?.id, amount: 10_000 });
  await first?.call({ model: SMALL, micros: 300_000 });
  const waiting = first?.call({ model: SMALL, micros: 0 });
  const asking = await until(page.overview, ({ headline }) => headline.asking === 1);
  await page.post(`answers/${asking.blocked[0]?.id}`, { allow: true });
  expect(await waiting).toMatchObject({ status: 200 });
});
