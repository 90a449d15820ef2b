// Suggests limits from a log, then replays the same traffic against them.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { parsePolicies } from '../../../core/policy/parse.ts';
import { planPolicySet } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createDecider } from '../../core/decide/obedient-callers.ts';
import { amounts, costOf } from '../../core/sample-rules.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { type Finished, flyball, nodeCommand, runWords } from '../flyball.ts';
import { createTraffic, logOf, type PlayedCall, TRAFFIC_START_MS } from '../traffic.ts';

let folder: Folder;
let logs = 0;
beforeAll(() => {
  folder = createFolder();
});
afterAll(() => folder.remove());

async function suggest(log: string, flags: readonly string[] = []): Promise<Finished> {
  const name = `log-${++logs}.jsonl`;
  folder.write(name, log);
  return flyball(['suggest', folder.pathOf(name), ...flags]);
}

function policiesOf(yaml: string): Policy[] {
  const documents = parseAllDocuments(yaml);
  const raw = (Array.isArray(documents) ? documents : []).map((document): unknown => document.toJS());
  return parsePolicies(raw).map((parsed) => {
    if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
    return parsed.policy;
  });
}

/** Replays the calls at their times. Counts for each agent its active minutes, and the minutes with a denial. */
function replay(
  yaml: string,
  calls: readonly PlayedCall[],
): Map<string, { active: number; refused: number }> {
  const { rules, tools } = planPolicySet(policiesOf(yaml), { labels: {}, namespaceLabels: {} }, 1);
  const decider = createDecider(rules, tools);
  const ends: { atMs: number; end(): void }[] = [];
  const minutes = new Map<string, boolean>();
  for (const { atMs, durationMs, call, input, output, costMicros } of calls) {
    const now = atMs - TRAFFIC_START_MS;
    for (const due of ends.filter((each) => each.atMs <= now)) {
      due.end();
      ends.splice(ends.indexOf(due), 1);
    }
    const use = {
      Requests: 1,
      InputTokens: input,
      OutputTokens: output,
      TotalTokens: input + output,
      USD: costMicros,
    };
    const decision = decider.decide(
      {
        call,
        cost: costOf({ ...use, Concurrency: 1 }),
        metering: 'complete',
        hold: { maxHoldMs: 0 },
        callerHash: () => now,
      },
      now,
    );
    const minute = `${call.agent} ${Math.floor(atMs / 60_000)}`;
    minutes.set(minute, (minutes.get(minute) ?? false) || decision.kind === 'deny');
    if (decision.kind !== 'allow') continue;
    const { reservation } = decision;
    const endMs = now + durationMs;
    ends.push({ atMs: endMs, end: () => decider.settle(reservation, amounts(use), endMs) });
  }
  const byAgent = new Map<string, { active: number; refused: number }>();
  for (const [minute, isRefused] of minutes) {
    const [agent = ''] = minute.split(' ');
    const count = byAgent.get(agent) ?? { active: 0, refused: 0 };
    byAgent.set(agent, { active: count.active + 1, refused: count.refused + (isRefused ? 1 : 0) });
  }
  return byAgent;
}

describe('the suggested policy', () => {
  it.each([1, 2, 3])(
    'passes `check` and denies the logged traffic in at most 1 % of minutes (seed %d)',
    async (seed) => {
      const traffic = createTraffic(seed, 9);
      const { code, out } = await suggest(logOf(traffic));
      expect(code).toBe(0);
      folder.write('suggested.yaml', out);
      const checked = await flyball(['check', folder.pathOf('suggested.yaml')]);
      expect([checked.code, checked.out]).toEqual([
        0,
        expect.stringMatching(
          /^(?:\S+ allows .*\n|For a hard cap.*\n)*.*: 1 policy with 14 limits, valid\n$/,
        ),
      ]);
      for (const { active, refused } of replay(out, traffic).values()) {
        expect(active).toBeGreaterThan(10);
        expect(refused / active).toBeLessThanOrEqual(0.01);
      }
    },
  );

  it('caps the conversations of an agent that names them, and denies few of their calls', async () => {
    const given = createTraffic(1, 1);
    const agent = given[0]?.call.agent;
    const traffic = given.map((played, at) => {
      const { call } = played;
      return {
        ...played,
        call: { ...call, session: call.agent === agent ? `talk-${Math.floor(at / 20)}` : call.pod },
      };
    });
    const { out } = await suggest(logOf(traffic));
    expect(policiesOf(out)[0]?.limits.at(-1)).toMatchObject({
      name: 'usd-per-session',
      per: ['agent', 'user', 'session'],
      match: { agents: [agent] },
      bound: { kind: 'budget', calendar: { period: 'Day' } },
    });
    for (const { active, refused } of replay(out, traffic).values())
      expect(refused / active).toBeLessThanOrEqual(0.01);
  });

  it('is the same in JSON output, which adds the observed usage and the simulation result', async () => {
    const log = logOf(createTraffic(1, 1));
    const [yaml, json] = await Promise.all([suggest(log), suggest(log, ['--json'])]);
    const { policies, observed, prediction, warnings } = JSON.parse(json.out);
    expect(policiesOf(JSON.stringify(policies[0]))).toEqual(policiesOf(yaml.out));
    expect(observed[0]).toMatchObject({ limit: 'requests-per-agent', windowSeconds: 60 });
    expect(yaml.out).toContain(`max ${observed[0].max} in ${observed[0].windows} windows`);
    expect(json.err).toContain(`warning: ${warnings[0]}\n`);
    const words = [
      'simulate',
      folder.pathOf('p.yaml'),
      '--from',
      folder.pathOf(`log-${logs}.jsonl`),
      '--json',
    ];
    folder.write('p.yaml', yaml.out);
    expect(prediction).toEqual(JSON.parse((await flyball(words)).out));
  });

  it('cannot be printed as both JSON and Markdown', async () => {
    expect(await suggest('', ['--json', '--markdown'])).toMatchObject({ code: 2, out: '' });
  });

  it("denies calls in every busy agent's peak minutes when traffic triples", async () => {
    const traffic = createTraffic(4, 9);
    const { out } = await suggest(logOf(traffic));
    const thrice = traffic.flatMap((call) => [call, call, call]);
    const counts = replay(out, thrice);
    for (const agent of ['coder', 'crawler']) {
      const { active, refused } = counts.get(agent) ?? { active: 1, refused: 0 };
      expect(refused / active).toBeGreaterThan(0.1);
    }
  });

  it('explains how each number was derived', async () => {
    const { out, err } = await suggest(logOf(createTraffic(1, 9)));
    expect(out).toMatch(
      /^# Suggested by flyball from \d+ calls between 2026-11-02T07:30:\d\d and 2026-11-02T16:\d\d:\d\d UTC\.\n/,
    );
    expect(out).toMatch(
      /\n {4}# 1m: p50 \d+k, p99 \d+k, max \d+ in \d+ windows of 5 keys, agent coder\n {4}- \{limit: \d+k, window: 1m, burst: \d+k\}\n/,
    );
    // Nine hours of traffic triggers the small-sample note.
    expect(out).toMatch(/# 1h: .* in 10 windows of 1 key, agent coder \(few samples\)/);
    expect(out).not.toContain('window: 24h');
    expect(err).toMatch(
      /^flyball suggest: warning: \d+ of \d+ values are based on fewer than 100 windows \(as few as 10\), .*\n$/,
    );
  });

  it('has one document per namespace and omits invalid namespace names', async () => {
    const traffic = createTraffic(1, 1);
    const log = logOf(traffic).split('\n');
    const moved = log.map((line, i) =>
      i % 2 === 0 ? line.replace('"tenant":"agents"', '"tenant":"Team_A"') : line,
    );
    const { out } = await suggest(moved.join('\n'));
    const policies = policiesOf(out);
    expect(policies.map(({ namespace }) => namespace).sort()).toEqual(['agents', 'default']);
  });

  it('is unaffected by the order of log files, unrelated output or truncated lines', async () => {
    const lines = logOf(createTraffic(1, 2)).trimEnd().split('\n');
    const whole = await suggest(`${lines.join('\n')}\n`);
    const third = Math.floor(lines.length / 3);
    const parts = [lines.slice(0, third), lines.slice(third, 2 * third), lines.slice(2 * third)];
    const paths = parts.map((part, i) => {
      const noisy = part.flatMap((line, at) =>
        at % 40 === 0 ? ['starting up {', line, line.slice(0, 90), '{"event":"x"}'] : [line],
      );
      folder.write(`part-${i}`, `${noisy.join('\n')}\n`);
      return folder.pathOf(`part-${i}`);
    });
    const [first, second, third_] = paths as [string, string, string];
    const merged = await flyball(['suggest', third_, first, second, first]);
    const damaged = /# - \d+ lines skipped: truncated or corrupt\.\n/;
    expect(merged.out).toMatch(damaged);
    expect([merged.code, merged.out.replace(damaged, ''), merged.err]).toEqual([0, whole.out, whole.err]);
  });

  const traffic = createTraffic(1, 1);
  const ahead = traffic.slice(10, 11).map((call) => ({ ...call, atMs: call.atMs + 86_400_000 }));
  it.each([
    ['has the lines of two sidecars in turn', logOf(traffic) + logOf(createTraffic(2, 1))],
    ['has its rotated parts in the wrong order', logOf(traffic.slice(200)) + logOf(traffic.slice(0, 200))],
    ['has a call from a clock that was ahead', logOf(ahead) + logOf(traffic.slice(11))],
    [
      'is short, and has its newest line first',
      logOf(traffic.slice(0, 3)).split('\n').toReversed().join('\n'),
    ],
  ])('is refused, as is a simulation, if the log %s', async (_, log) => {
    const [policy, path] = [folder.pathOf('any.yaml'), folder.pathOf('unordered.jsonl')];
    folder.write('any.yaml', policyOf(['{name: slots, unit: Concurrency, max: 9}']));
    folder.write('unordered.jsonl', log);
    for (const words of [
      ['suggest', path],
      ['simulate', policy, '--from', path],
    ]) {
      const { code, out, err } = await flyball(words);
      expect([code, out]).toEqual([125, '']);
      expect(err).toContain(`${path} is not in chronological order; pass each log as a separate file`);
    }
  });

  it('skips a few calls that are far out of order', async () => {
    const [early, rest] = [traffic.slice(0, 3), traffic.slice(3)];
    const [skipping, without] = [await suggest(logOf(rest) + logOf(early)), await suggest(logOf(rest))];
    const limitsOf = (yaml: string) => yaml.slice(0, yaml.indexOf('\n\n'));
    expect(limitsOf(skipping.out)).toBe(limitsOf(without.out));
    expect(skipping.out).toContain('3 calls skipped: not in chronological order');
  });

  it('can be generated from a run under a Shadow policy', async () => {
    const provider = await createProvider();
    const shadow = policyOf(['{name: r, unit: Requests, rates: [{limit: 1, window: 1h}], mode: Shadow}']);
    folder.write('shadow.yaml', shadow);
    const script = `for (let i = 0; i < 4; i++) { const r = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', { method: 'POST', headers: {'content-type': 'application/json'}, body: JSON.stringify({model: 'gpt-5-mini', max_completion_tokens: 8, messages: [{role: 'user', content: 'hello'}]}) }); await r.text(); }`;
    const log = folder.pathOf('run.jsonl');
    const run = runWords(
      folder.pathOf('shadow.yaml'),
      ['--agent', 'tester', '--decision-log', log],
      nodeCommand(script),
    );
    await flyball(run, { env: { OPENAI_BASE_URL: provider.openaiBaseUrl } });
    const { inputTokens, outputTokens } = provider.meter.total();
    await provider.close();
    // Move all calls into the same minute.
    folder.write('run.jsonl', readFileSync(log, 'utf8').replaceAll(/"ts":\d+/g, '"ts":60000'));
    const { code, out, err } = await flyball(['suggest', log, '--headroom', '1']);
    expect([code, err]).toEqual([0, expect.stringContaining('record a longer log')]);
    const [policy] = policiesOf(out);
    const rates = (name: string) => {
      const bound = policy?.limits.find((limit) => limit.name === name)?.bound;
      return bound?.kind === 'rates' ? bound.rates.map(({ limit }) => limit) : [];
    };
    expect(rates('requests-per-agent')).toEqual([4]);
    const [tokens = 0] = rates('total-tokens-per-agent');
    expect(tokens).toBeGreaterThanOrEqual(inputTokens + outputTokens);
    expect(tokens).toBeLessThanOrEqual(1.1 * (inputTokens + outputTokens));
  });
});

describe('with an incomplete log, suggest', () => {
  it('warns about calls without a settlement and counts them as requests', async () => {
    const lines = logOf(createTraffic(1, 1)).split('\n');
    const { code, out, err } = await suggest(lines.filter((line) => !line.includes('"settle"')).join('\n'));
    expect([code, out.includes('unit: Requests'), out.includes('unit: TotalTokens')]).toEqual([
      0,
      true,
      false,
    ]);
    expect(err).toMatch(/the log does not record the usage of \d+ calls; they count as requests only\n/);
  });

  it('warns if limits denied some calls', async () => {
    const log = logOf(createTraffic(1, 1));
    let at = 0;
    const enforced = log.replaceAll('"outcome":"allow"', (outcome) =>
      at++ % 4 === 0 ? '"outcome":"deny"' : outcome,
    );
    const { err } = await suggest(enforced);
    expect(err).toMatch(
      /warning: \d+ calls \(2\d %\) were denied; the suggested limits reflect only the calls that were allowed\n/,
    );
  });

  it('warns and suggests no dollar limit if models had no price', async () => {
    const { out, err } = await suggest(
      logOf(createTraffic(1, 1)).replaceAll(/"costMicros":\d+/g, '"costMicros":0'),
    );
    expect(out).not.toContain('unit: USD');
    expect(err).toContain('dollar limits are omitted: they deny calls to models without a price');
  });

  it.each(['"costMicros":0,"free":true', '"costMicros":7,"costUnknown":true'])(
    'suggests dollar limits if some calls have %s, which such limits allow',
    async (cost) => {
      const { out, err } = await suggest(
        logOf(createTraffic(1, 1)).replaceAll(/"costMicros":\d*[1-5]\b/g, cost),
      );
      expect(out).toContain('unit: USD');
      expect(err).not.toContain('without a price');
    },
  );

  it('warns if prices were guessed', async () => {
    const { err } = await suggest(
      logOf(createTraffic(1, 1)).replaceAll('"costMicros":', '"priceGuessed":true,"costMicros":'),
    );
    expect(err).toMatch(/warning: the cost of \d+ calls is based on a guessed price/);
  });

  it('warns and suggests no token or dollar limit if paid routes cannot be metered', async () => {
    const unreadable = logOf(createTraffic(1, 1)).replaceAll(
      '"kind":"HTTP"',
      '"kind":"HTTP","model":"unreadable"',
    );
    const { out, err } = await suggest(unreadable.replaceAll('"model":"unknown"', '"model":"unreadable"'));
    expect(out).not.toMatch(/unit: (?:USD|TotalTokens)/);
    expect(err).toContain('token and dollar limits are omitted: they deny calls to paid routes');
  });

  it('still suggests dollar limits if the routes that cannot be metered are free', async () => {
    const log = logOf(createTraffic(1, 1))
      .replaceAll('"model":"unknown"', '"model":"unreadable"')
      .replaceAll('"costMicros":0,', '"costMicros":0,"free":true,');
    const { out, err } = await suggest(log);
    expect(out).toContain('unit: USD');
    expect(out).not.toContain('unit: TotalTokens');
    expect(err).toContain('warning: token limits are omitted');
  });

  it('reports a log that contains no allowed calls', async () => {
    const end = await suggest('no log at all\n');
    expect([end.code, end.out]).toEqual([1, '']);
    expect(end.err).toContain('no allowed calls found in');
  });

  it.each([
    [['suggest'], 2, 'missing argument FILE'],
    [['suggest', '/does/not/exist'], 125, 'cannot read the decision log /does/not/exist'],
    [['suggest', 'x', '--headroom', '0.5'], 2, '--headroom'],
    [
      ['suggest', 'x', '--units', 'ToolCalls'],
      2,
      '--units: the value "ToolCalls" contains the unsupported unit "ToolCalls"; must be one or more of Requests',
    ],
  ])('%j exits with %d and prints a usage hint', async (words, code, text) => {
    const end = await flyball(words);
    expect([end.code, end.out]).toEqual([code, '']);
    expect(end.err).toContain(text);
  });
});
