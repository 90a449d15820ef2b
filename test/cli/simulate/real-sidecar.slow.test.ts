// What a simulation predicts against what a real sidecar does.

import { beforeAll, describe, expect, it } from 'vitest';
import { SDK_TIMEOUT_MS } from '../../../cli/simulate/client-holds.ts';
import { toReplayJson, toReplayReport } from '../../../cli/simulate/replay-report.ts';
import { playRunaway } from '../../../cli/simulate/runaway-agent.ts';
import { createChoices } from '../../../scripts/corpus/random.ts';
import { readLogLines } from '../../../sidecar/observe/records/log-file.ts';
import type { DecisionLine } from '../../../sidecar/observe/records/log-line.ts';
import { createFolder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { historyOf, POLL } from '../../sidecar/steps/runaways/loops.ts';
import { fileOf, PRICES, policiesOf, replayOf } from './simulated.ts';
import { playVirtually, type Sent } from './virtual-sidecar.ts';

/** The traffic goes on into a new day, quarter and year. */
const START_MS = Date.UTC(2027, 11, 31, 23, 59);
const HOUR_MS = 3_600_000;
const CANARY = 'canary-prompt';

const SDK = { 'x-stainless-timeout': String(SDK_TIMEOUT_MS / 1_000) };

function chat(
  agent: string,
  inputTokens: number,
  more: object = {},
): Pick<Sent, 'path' | 'body' | 'inputTokens'> {
  const content = `${CANARY} ${'the '.repeat(inputTokens - 10)}`;
  const body = { model: 'gpt-4o', messages: [{ role: 'user', content }], ...more };
  return { path: `/@${agent}/openai/v1/chat/completions`, body, inputTokens };
}

/** Two minutes of two agents with three users, whose calls overlap, and of their tools. */
function createCalls(headers: object): (Sent & { atMs: number })[] {
  const { between, pick } = createChoices(7);
  let atMs = 0;
  return Array.from({ length: 60 }, (_, at) => {
    atMs += at === 0 ? 0 : between(1, 4_000);
    const agent = pick(['coder', 'coder', 'mailer']);
    const common = { atMs, durationMs: between(300, 5_000), outputTokens: between(50, 400) };
    const user = { 'flyball-user': pick(['ann', 'bob', 'cid']) };
    if (at % 4 !== 3)
      return { ...common, ...chat(agent, between(200, 3_000)), headers: { ...user, ...headers } };
    return {
      ...common,
      path: `/@${agent}/upstream/raw/${pick(['search', 'delete_all'])}`,
      body: {},
      inputTokens: 0,
      headers: user,
    };
  });
}

async function logUnder(policies: string, headers: object, log = fileOf('')): Promise<string> {
  await playVirtually({ policies, log, startMs: START_MS }, (sidecar) => {
    for (const { atMs, ...sent } of createCalls(headers)) sidecar.send(atMs, sent);
  });
  return log;
}

async function readLog(
  path: string,
): Promise<{ decisions: DecisionLine[]; costMicros: Map<string, number> }> {
  const decisions: DecisionLine[] = [];
  const costMicros = new Map<string, number>();
  for await (const line of readLogLines(path))
    if (line.event === 'decision') decisions.push(line);
    else costMicros.set(line.id, line.costMicros);
  return { decisions, costMicros };
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}

/** The log of the traffic under a limit in Shadow that would deny most of it. */
let shadowed: string;
beforeAll(async () => {
  const folder = createFolder();
  const limit = '{name: few, unit: Requests, rates: [{limit: 3, window: 1m}], mode: Shadow}';
  shadowed = await logUnder(policyOf([limit]), SDK, folder.pathOf('shadow.jsonl'));
  return folder.remove;
});

/** By agent what a real sidecar did, and what a simulation predicts from a log of the same traffic in Shadow. */
async function compare(limits: readonly string[], rest: string, headers: object) {
  const { decisions, costMicros } = await readLog(await logUnder(policyOf(limits, rest), headers));
  const { sums } = await replayOf(
    policyOf(limits, `${rest}  mode: Shadow\n`),
    [shadowed],
    headers === SDK ? SDK_TIMEOUT_MS : 0,
  );
  const predicted = sums.agents.map(
    ({ agent, all: { calls, held, heldMs, denied, changed, costMicros: all, notSpentMicros } }) => ({
      agent,
      calls,
      held,
      heldMs,
      denied,
      changed,
      spentMicros: all - notSpentMicros,
    }),
  );
  const real = predicted.map(({ agent }) => {
    const own = decisions.filter((line) => line.agent === agent);
    const held = own.filter(({ outcome }) => outcome === 'hold');
    return {
      agent,
      calls: own.length,
      held: held.length,
      heldMs: sum(held.map(({ heldMs }) => heldMs)),
      denied: own.filter(({ outcome }) => outcome === 'deny').length,
      changed: own.filter(({ outcome, modelChange }) => outcome !== 'deny' && modelChange !== undefined)
        .length,
      spentMicros: sum(own.map(({ id }) => costMicros.get(id) ?? 0)),
    };
  });
  return { real, predicted };
}

describe('a replay of a log in Shadow', () => {
  it.each([
    [
      'rates and concurrency',
      SDK,
      '',
      [
        '{name: calls, per: [agent], match: {kinds: [LLM]}, unit: Requests, rates: [{limit: 9, window: 1m, burst: 2}], onLimit: {maxWait: 8s}}',
        '{name: at-once, match: {kinds: [LLM]}, unit: Concurrency, max: 1}',
      ],
    ],
    [
      'tools, sessions and a year that ends, for clients without a timeout',
      {},
      '  restrictedTools: ["delete_*"]\n  sessions: {maxAge: 100s}\n',
      [
        '{name: year, per: [user], unit: Requests, budget: {limit: 6, period: Year}}',
        '{name: calls, unit: Requests, rates: [{limit: 20, window: 1m, burst: 1}]}',
        '{name: time, unit: ComputeSeconds, rates: [{limit: 5, window: 1m}]}',
      ],
    ],
    [
      'dollars that open calls hold',
      SDK,
      '',
      ['{name: q, per: [agent], unit: USD, budget: {limit: "0.05", period: Quarter}}'],
    ],
    [
      'a strict budget',
      SDK,
      '',
      ['{name: q, per: [agent], unit: USD, reserve: Strict, budget: {limit: "0.05", period: Total}}'],
    ],
    [
      'a budget with a cheaper model',
      SDK,
      '',
      [
        '{name: q, per: [agent], unit: USD, budget: {limit: "0.05", period: Total}, cheaperModels: [{fromSpentPercent: 60, replace: gpt-4o, with: gpt-4o-mini}]}',
      ],
    ],
  ])('holds and denies what a sidecar does under %s', async (_, headers, rest, limits) => {
    const { real, predicted } = await compare(limits, rest, headers);
    expect(predicted).toEqual(real);
    expect(real.every(({ held, denied, changed }) => held > 0 && denied + changed > 0)).toBe(true);
  });

  it('is within a call and 2 % of the dollars under a rate of tokens, whose input a sidecar estimates from the prompt', async () => {
    const limit =
      '{name: tokens, per: [agent], unit: TotalTokens, rates: [{limit: 12k, window: 1m}], onLimit: {maxWait: 10s}}';
    const { real, predicted } = await compare([limit], '', SDK);
    for (const [at, { held, denied, spentMicros }] of real.entries()) {
      const own = predicted[at] ?? { held: 0, denied: 0, spentMicros: 0 };
      expect(Math.min(held, denied)).toBeGreaterThan(2);
      expect(Math.max(Math.abs(own.held - held), Math.abs(own.denied - denied))).toBeLessThanOrEqual(1);
      expect(Math.abs(own.spentMicros / spentMicros - 1)).toBeLessThan(0.02);
    }
  });

  it('says nothing of a prompt', async () => {
    const replay = await replayOf(
      policyOf(['{name: none, unit: Requests, budget: {limit: 1, period: Total}}']),
      [shadowed],
    );
    expect(
      JSON.stringify([toReplayJson(replay, replay.options), toReplayReport(replay, replay.options)]),
    ).not.toContain(CANARY);
  });
});

describe('an invented runaway', () => {
  it.each([
    [
      'a rate and a budget',
      '',
      [
        '{name: r, unit: Requests, rates: [{limit: 1, window: 104s}]}',
        '{name: s, unit: Requests, rates: [{limit: 3, window: 10m}]}',
        '{name: b, unit: USD, budget: {limit: "0.10", period: Total}}',
      ],
    ],
    [
      'a quarantine',
      '  anomaly: {action: Quarantine}\n',
      ['{name: r, unit: Requests, rates: [{limit: 1k, window: 1m}]}'],
    ],
  ])('is held, denied and charged in its first hour as by a sidecar under %s', async (_, rest, limits) => {
    const policies = policyOf(limits, rest);
    const runaway = {
      model: 'gpt-4o',
      inputTokens: 2_000,
      outputTokens: 300,
      callMs: 100_000,
      clientTimeoutMs: 20_000,
    };
    const [course] = playRunaway(await policiesOf(policies), runaway, PRICES);
    const log = fileOf('');
    const startMs = Date.UTC(2080, 0, 1);
    await playVirtually({ policies, log, startMs, forMs: HOUR_MS }, (sidecar) => {
      const call = (afterMs: number, steps: number): void => {
        const history = historyOf('chat', Array(steps).fill(POLL), 'the '.repeat(1_800));
        const sent = {
          ...chat('runaway', runaway.inputTokens, history),
          outputTokens: runaway.outputTokens,
          durationMs: runaway.callMs,
        };
        sidecar.send(
          afterMs,
          { ...sent, headers: { 'x-stainless-timeout': '20' } },
          ({ status, headers }) => {
            if (status === 200) call(0, steps + 1);
            else call(Number(headers['retry-after-ms'] ?? 300_000), steps);
          },
        );
      };
      call(0, 0);
    });
    const { decisions, costMicros } = await readLog(log);
    const firstOf = (outcome: string) => {
      const at = decisions.findIndex((line) => line.outcome === outcome);
      const { ts = 0, heldMs = 0 } = decisions[at] ?? {};
      const allowed = decisions.slice(0, at).filter((line) => line.outcome !== 'deny');
      return {
        afterMs: ts - (outcome === 'hold' ? heldMs : 0) - startMs,
        calls: allowed.length,
        costMicros: sum(allowed.map(({ id }) => costMicros.get(id) ?? 0)),
      };
    };
    const calls = decisions.filter(({ outcome }) => outcome === 'allow' || outcome === 'hold').length;
    expect(course).toMatchObject({ held: firstOf('hold'), denied: firstOf('deny') });
    expect(course?.spent[0]?.calls).toBe(calls);
  });
});
