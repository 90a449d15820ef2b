// Compares the predictions of `simulate --from` with a real sidecar. The same generated calls go through two sidecars:
// one that denies nothing and writes the log to replay, and one that enforces the generated policy.
//
// The calls match the assumptions that a simulation makes about data missing from the log: no model call is a retry,
// prompts have four bytes per token, and tools are called over MCP.

import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { SDK_TIMEOUT_MS } from '../../../cli/simulate/client-holds.ts';
import { toReplayJson, toReplayReport } from '../../../cli/simulate/replay-report.ts';
import { createChoices } from '../../../scripts/corpus/random.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { fileOf, replayOf } from './simulated.ts';
import { CANARY, chat, playVirtually, readLog, type Sent } from './virtual-sidecar.ts';

/** The traffic continues into a new day, quarter and year. */
const START_MS = Date.UTC(2027, 11, 31, 23, 59, 30);
const CALLS = 30;

const IN_SHADOW = policyOf(['{name: few, unit: Requests, rates: [{limit: 3, window: 1m}], mode: Shadow}']);

type Scenario = {
  readonly trafficSeed: number;
  /** Whether the model clients send the SDK timeout. */
  readonly hasTimeout: boolean;
  /** Limit definitions without their names. */
  readonly limits: readonly string[];
  readonly rest: readonly string[];
};

const oneOf = (...texts: string[]): fc.Arbitrary<string> => fc.constantFrom(...texts);
const between = (min: number, max: number): fc.Arbitrary<number> => fc.integer({ min, max });

/** Generates strings from a template whose placeholders are arbitraries. */
function text(words: TemplateStringsArray, ...parts: fc.Arbitrary<string | number>[]): fc.Arbitrary<string> {
  return fc.tuple(...parts).map((drawn) => String.raw(words, ...drawn));
}

const PER = oneOf('per: []', 'per: [agent]', 'per: [user]', 'per: [agent, model]');
const ON_LIMIT = oneOf('', ', onLimit: {maxWait: 8s}', ', onLimit: {action: Deny}');
const MATCH = oneOf(
  '',
  ', match: {kinds: [LLM]}',
  ', match: {models: [gpt-4o-mini]}',
  ', match: {agents: [coder]}',
);
const PERIOD = oneOf('Total', 'Day', 'Year');
const RESERVE = oneOf('', ', reserve: Strict');
const CHEAPER = text`, cheaperModels: [{fromSpentPercent: ${between(10, 90)}, replace: gpt-4o, with: gpt-4o-mini}]`;

const LIMIT = fc.oneof(
  text`${PER}, unit: Requests, rates: [{limit: ${between(5, 25)}, window: 1m, burst: ${between(1, 4)}}]${MATCH}${ON_LIMIT}`,
  text`${PER}, unit: Requests, budget: {limit: ${between(1, 12)}, period: ${PERIOD}}${MATCH}`,
  text`${PER}, unit: Concurrency, max: ${between(1, 2)}${MATCH}${ON_LIMIT}`,
  text`${PER}, unit: TotalTokens, rates: [{limit: ${between(6, 20)}k, window: 1m}]${RESERVE}${ON_LIMIT}`,
  text`${PER}, unit: ComputeSeconds, rates: [{limit: ${between(3, 10)}, window: 1m}]${ON_LIMIT}`,
  text`${PER}, unit: USD, budget: {limit: "0.0${between(2, 9)}", period: ${PERIOD}}${RESERVE}`,
  text`${PER}, unit: USD, budget: {limit: "0.0${between(2, 9)}", period: ${PERIOD}}${CHEAPER}`,
);

const SCENARIO = fc.record<Scenario>({
  trafficSeed: between(1, 3),
  hasTimeout: fc.boolean(),
  limits: fc.array(LIMIT, { minLength: 1, maxLength: 3 }),
  rest: fc.subarray(['restrictedTools: ["delete_*"]', 'sessions: {maxAge: 50s}', 'stops: [{user: cid}]']),
});

/** The cheaper model's own budget runs out, so the sidecar returns to the original model. */
const CHEAPER_MODEL_USED_UP: Scenario = {
  trafficSeed: 1,
  hasTimeout: true,
  limits: [
    'unit: USD, budget: {limit: "0.20", period: Total}, cheaperModels: [{fromSpentPercent: 10, replace: gpt-4o, with: gpt-4o-mini}]',
    'match: {models: [gpt-4o-mini]}, unit: Requests, budget: {limit: 2, period: Total}',
  ],
  rest: [],
};

/** A sweep evicts the idle bucket, and with it what it has learned about the duration of calls. */
const EVICTED_BUCKET: Scenario = {
  trafficSeed: 1,
  hasTimeout: false,
  limits: ['unit: Concurrency, max: 1'],
  rest: [],
};

/** A hold times out in the same millisecond as the previous call ends. */
const SAME_MILLISECOND: Scenario = {
  trafficSeed: 1,
  hasTimeout: false,
  limits: [
    'unit: USD, budget: {limit: "0.04", period: Total}, cheaperModels: [{fromSpentPercent: 50, replace: gpt-4o, with: gpt-4o-mini}]',
    'unit: USD, budget: {limit: "0.04", period: Total}, reserve: Strict',
  ],
  rest: [],
};

/** A response has exactly as many tokens as its lowered cap allows. */
const ENDS_AT_CAP: Scenario = {
  trafficSeed: 3,
  hasTimeout: false,
  limits: [
    'per: [], unit: USD, budget: {limit: "0.03", period: Total}, reserve: Strict',
    'per: [], unit: USD, budget: {limit: "0.03", period: Total}',
  ],
  rest: ['stops: [{user: cid}]'],
};

/** A user calls a tool again after a denial. The sidecar treats that as a retry, which keeps its queue position. */
const REPEATED_TOOL: Scenario = {
  trafficSeed: 1,
  hasTimeout: false,
  limits: [
    'per: [user], unit: Requests, rates: [{limit: 6, window: 1m, burst: 1}]',
    'per: [], unit: Concurrency, max: 1',
  ],
  rest: [],
};

/** Generates one minute of overlapping model and tool calls from two agents with three users. */
function createCalls({ trafficSeed, hasTimeout }: Scenario): (Sent & { atMs: number })[] {
  const { between, pick } = createChoices(trafficSeed);
  const timeout = hasTimeout ? { 'x-stainless-timeout': String(SDK_TIMEOUT_MS / 1_000) } : {};
  let atMs = 0;
  return Array.from({ length: CALLS }, (_, at) => {
    atMs += at === 0 ? 0 : between(1, 4_000);
    const agent = pick(['coder', 'coder', 'mailer']);
    const common = { atMs, durationMs: between(300, 5_000), outputTokens: between(50, 400) };
    const user = { 'flyball-user': pick(['ann', 'bob', 'cid']) };
    if (at % 4 !== 3)
      return { ...common, ...chat(agent, between(200, 3_000)), headers: { ...user, ...timeout } };
    const params = { name: pick(['search', 'delete_all']), arguments: {} };
    const body = { jsonrpc: '2.0', id: at, method: 'tools/call', params };
    return { ...common, path: `/@${agent}/upstream/raw/mcp`, body, inputTokens: 0, headers: user };
  });
}

async function logUnder(policies: string, scenario: Scenario): Promise<string> {
  const log = fileOf('');
  await playVirtually({ policies, log, startMs: START_MS }, (sidecar) => {
    for (const { atMs, ...sent } of createCalls(scenario)) sidecar.send(atMs, sent);
  });
  return log;
}

/** Keyed by traffic seed. A timeout changes nothing in a log without holds. */
const shadowLogs = new Map<number, string>();

async function replay(policies: string, scenario: Scenario) {
  const { trafficSeed, hasTimeout } = scenario;
  const log = shadowLogs.get(trafficSeed) ?? readFileSync(await logUnder(IN_SHADOW, scenario), 'utf8');
  shadowLogs.set(trafficSeed, log);
  return replayOf(policies, [fileOf(log)], hasTimeout ? SDK_TIMEOUT_MS : 0);
}

/** Calls differ in their cost and their hold, so these sums differ if any one call is decided differently. */
type Outcomes = {
  calls: number;
  held: number;
  heldMs: number;
  denied: number;
  changed: number;
  spentMicros: number;
};

async function outcomesAtSidecar(policies: string, scenario: Scenario): Promise<Record<string, Outcomes>> {
  const { decisions, ends } = await readLog(await logUnder(policies, scenario));
  const byAgent: Record<string, Outcomes> = {};
  for (const { id, agent, outcome, heldMs, modelChange } of decisions) {
    byAgent[agent] ??= { calls: 0, held: 0, heldMs: 0, denied: 0, changed: 0, spentMicros: 0 };
    const sums = byAgent[agent];
    sums.calls += 1;
    sums.spentMicros += ends.get(id)?.costMicros ?? 0;
    if (outcome === 'deny') sums.denied += 1;
    else if (modelChange !== undefined || ends.get(id)?.cut) sums.changed += 1;
    if (outcome !== 'hold') continue;
    sums.held += 1;
    sums.heldMs += heldMs;
  }
  return byAgent;
}

async function predictedOutcomes(policies: string, scenario: Scenario): Promise<Record<string, Outcomes>> {
  const { sums } = await replay(policies, scenario);
  return Object.fromEntries(
    sums.agents.map(
      ({ agent, all: { calls, held, heldMs, denied, changed, costMicros, notSpentMicros } }) => [
        agent,
        { calls, held, heldMs, denied, changed, spentMicros: costMicros - notSpentMicros },
      ],
    ),
  );
}

it('a replay holds, denies and modifies the same calls as a sidecar', async () => {
  const seen = new Set<string>();
  const examples: [Scenario][] = [
    [CHEAPER_MODEL_USED_UP],
    [EVICTED_BUCKET],
    [SAME_MILLISECOND],
    [ENDS_AT_CAP],
    [REPEATED_TOOL],
  ];
  await fc.assert(
    fc.property(SCENARIO, async (scenario) => {
      const limits = scenario.limits.map((limit, at) => `{name: l${at}, ${limit}}`);
      const policies = policyOf(limits, scenario.rest.map((field) => `  ${field}\n`).join(''));
      const real = await outcomesAtSidecar(policies, scenario);
      expect(await predictedOutcomes(policies, scenario)).toEqual(real);
      for (const sums of Object.values(real))
        for (const [name, figure] of Object.entries(sums)) if (figure > 0) seen.add(name);
    }),
    {
      numRuns: examples.length + Math.ceil((fc.readConfigureGlobal().numRuns ?? 100) / 20),
      examples,
    },
  );
  expect([...seen]).toEqual(expect.arrayContaining(['held', 'denied', 'changed']));
});

it('a replay report contains no prompt content', async () => {
  const replayed = await replay(IN_SHADOW, CHEAPER_MODEL_USED_UP);
  const report = [toReplayJson(replayed, replayed.options), toReplayReport(replayed, replayed.options)];
  expect(replayed.sums.total.denied).toBeGreaterThan(0);
  expect(JSON.stringify(report)).not.toContain(CANARY.trim());
});
