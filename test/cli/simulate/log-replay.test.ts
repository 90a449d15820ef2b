// Replays of decision logs of every shape, and their reports. replay-sidecar.fuzz.slow.test.ts compares them with a sidecar.

import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { toReplayReport } from '../../../cli/simulate/replay-report.ts';
import { toMarkdown, toText } from '../../../cli/terminal/report.ts';
import type { Call } from '../../../core/call/call.ts';
import { ArrivalOrder, MAX_BUFFERED_CALLS, MAX_OPEN_MS } from '../../../core/simulate/arrival-order.ts';
import { MAX_AGENTS } from '../../../core/simulate/outcome-sums.ts';
import { createDecisionIds } from '../../../sidecar/call/decision-id.ts';
import { LogFormat } from '../../../sidecar/observe/records/log-format.ts';
import type { DecisionRecord } from '../../../sidecar/observe/records/log-line.ts';
import { expectGolden } from '../../golden-file.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { CALL, decisionOf, settlementOf } from '../../sidecar/observe/records/log-samples.ts';
import { fileOf, replayOf } from './simulated.ts';

const START_MS = Date.UTC(2027, 2, 1, 9);
const ids = createDecisionIds(START_MS, 1);
const format = new LogFormat();

/** The two log lines of a call that was decided `atMs` after the start, ran for a second, and cost a cent. */
function lines(atMs: number, call: Partial<Call> = {}, decided: Partial<DecisionRecord> = {}): string {
  const [id, wallMs] = [ids.next(), START_MS + atMs];
  return (
    format.decision(decisionOf(id, { wallMs, call: { ...CALL, tenant: 'default', ...call }, ...decided })) +
    format.settlement(settlementOf(id, { wallMs: wallMs + 1_000, costMicros: 10_000 }))
  );
}

/** Log lines for `count` calls, one every two seconds. */
function calls(count: number, call: Partial<Call> = {}, fromMs = 0): string {
  return Array.from({ length: count }, (_, at) => lines(fromMs + 2_000 * at, call)).join('');
}

const toolCall = (tool: string, more: Partial<Call> = {}): Partial<Call> => ({
  kind: 'HTTP',
  model: 'unknown',
  upstream: 'crm',
  tool,
  ...more,
});

const three = (per = '[]'): string =>
  `{name: three, per: ${per}, unit: Requests, budget: {limit: 3, period: Day}}`;
const THREE = policyOf([three()]);

async function textOf(yaml: string, log: string, write = toText): Promise<string> {
  const replay = await replayOf(yaml, [fileOf(log)]);
  return write(toReplayReport(replay, replay.options));
}

async function deniedBy(yaml: string, ...logs: string[]): Promise<Record<string, number>> {
  const { sums } = await replayOf(
    yaml,
    logs.map((log) => fileOf(log)),
  );
  return Object.fromEntries(
    sums.agents.map(({ namespace, agent, all }) => [`${namespace}/${agent}`, all.denied]),
  );
}

describe('a log replay', () => {
  it('counts the calls that would have needed approval, and skips the rules that need addresses', async () => {
    const policy = policyOf(
      [
        '{name: mail, match: {when: call.hasUnknownAddress}, unit: Requests, budget: {limit: 0, period: Day}}',
      ],
      `  restrictedTools: [git_push_all]
  requireApproval: [{tools: ["action:Push", "git_*"]}, {tools: ["*"], when: call.hasUnknownAddress}]\n`,
    );
    const log = ['git_push', 'git_push', 'git_push_all', 'search'].map((tool, at) =>
      lines(at, toolCall(tool)),
    );
    const text = await textOf(policy, log.join(''));
    expect(text).toContain('Of 4 calls, 1 would have been denied and 0 held; 2 would have needed approval;');
    expect(text).toMatch(/^default\/test +git_push +2$/m);
    expect(text).toContain('`requireApproval[1]` of `default/test`. Logs do not contain call.args');
    expect(text).toContain('`limits[mail]` of `default/test`. Logs do not contain call.args');
    expect(text).toContain('`requireApproval` of `default/test`. Logs do not contain arguments');
  });

  it('reports holds and denials by agent and limit, when they began, and what it could not evaluate', async () => {
    const policy = policyOf(
      [
        '{name: day, per: [agent], unit: USD, budget: {limit: "0.065", period: Day}, onLimit: {action: Ask}}',
        '{name: calls, per: [agent], unit: Requests, rates: [{limit: 20, window: 1m, burst: 1}, {limit: 1k, window: 1h}], mode: Shadow}',
        '{name: claude, match: {models: ["claude-*"]}, unit: Requests, rates: [{limit: 1, window: 1h}]}',
        `{name: posts, match: {when: 'call.method == "POST"'}, unit: Requests, budget: {limit: 0, period: Day}}`,
        '{name: refunds, match: {tools: [refund]}, unit: ArgumentSum, argument: amount, budget: {limit: 1, period: Day}}',
      ],
      `  selector: {matchLabels: {team: a}}
  restrictedActions: [DeleteFiles]
  restrictedCalls: [{tools: [send], when: 'call.args.to == "all"'}, {tools: [send], when: 'call.agent == "mailer"'}]
  requireApproval: [{tools: [pay]}]
  sessions: {maxSubagentDepth: 1}
  stops: [{agent: banned}]
  anomaly: {action: Alert}\n`,
    );
    const tools = ['send', 'delete_file', 'bash', 'refund'].map((tool, at) =>
      lines(30_000 + 5_000 * at, toolCall(tool, { agent: 'mailer' })),
    );
    const log =
      calls(10) + tools.join('') + lines(60_000, toolCall('send')) + lines(70_000, { agent: 'banned' });
    expectGolden(import.meta.url, 'replay.txt', await textOf(policy, log));
    expectGolden(import.meta.url, 'replay.md.txt', await textOf(policy, log, toMarkdown));
  });

  it('shares limits across sidecar logs, except per-pod limits, and deduplicates calls', async () => {
    const [a, b] = [calls(3, { pod: 'a', agent: 'a' }), calls(3, { pod: 'b', agent: 'b' }, 500)];
    expect(await deniedBy(THREE, b, a, a)).toEqual({ 'default/a': 1, 'default/b': 2 });
    expect(await deniedBy(policyOf([three('[pod]')]), b, a)).toEqual({ 'default/a': 0, 'default/b': 0 });
  });

  it('applies a policy to its namespace, and a cluster policy to the namespaces it selects by name', async () => {
    const log = ['default', 'b', 'c'].map((tenant, at) => calls(5, { tenant }, at * 10_000)).join('');
    expect(await deniedBy(THREE, log)).toEqual({ 'default/reviewer': 2, 'b/reviewer': 0, 'c/reviewer': 0 });
    const selector =
      '  namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [b]}]}\n';
    const cluster = policyOf([three()], selector).replace('kind: ', 'kind: Cluster');
    expect(await deniedBy(cluster, log)).toEqual({ 'default/reviewer': 2, 'b/reviewer': 0, 'c/reviewer': 5 });
  });

  it.each([
    ['restrictedTools: [search]', 3],
    ['stops: [{tool: search}]', 3],
    ['sessions: {maxAge: 3s}', 1],
  ])('applies %s only to the namespace of its policy', async (field, denied) => {
    const log = ['b', 'default'].map((tenant, at) => calls(3, toolCall('search', { tenant }), at * 10_000));
    const policy = policyOf([three()], `  ${field}\n`);
    expect(await deniedBy(policy, log.join(''))).toEqual({ 'default/reviewer': denied, 'b/reviewer': 0 });
  });

  it('ignores policy namespaces when the log has only one namespace, and otherwise reports policies that match no call', async () => {
    const one = calls(5, { tenant: 'b' });
    const two = one + calls(1, { tenant: 'c' }, 20_000);
    expect(await deniedBy(THREE, one)).toEqual({ 'b/reviewer': 2 });
    expect(await deniedBy(THREE, two)).toEqual({ 'b/reviewer': 0, 'c/reviewer': 0 });
    expect(await textOf(THREE, one)).toContain('`flyball run`');
    expect(await textOf(THREE, two)).toMatch(/`default\/test` did not apply to any call/);
  });

  it('orders a held call by arrival time, not decision time', async () => {
    const log =
      calls(3, { agent: 'later' }, 10_000) +
      lines(50_000, { agent: 'first' }, { outcome: 'hold', waited: { heldMs: 45_000, askedMs: 0 } });
    expect(await deniedBy(THREE, log)).toEqual({ 'default/first': 0, 'default/later': 1 });
  });

  it("counts a tool call once when the log has both the model's request and the agent's call", async () => {
    const policy = policyOf([
      '{name: t, match: {tools: [search]}, unit: ToolCalls, budget: {limit: 2, period: Day}}',
    ]);
    const pair = (atMs: number): string =>
      lines(atMs, toolCall('search', { kind: 'Tool', isFromModel: true })) +
      lines(atMs + 2_000, toolCall('search'));
    expect(await deniedBy(policy, pair(0) + pair(5_000) + lines(10_000, toolCall('search')))).toEqual({
      'default/reviewer': 1,
    });
  });

  it.each(['gpt-4o', 'of-our-own'])(
    'reserves and charges the logged cost for %s, ignoring the price table',
    async (model) => {
      const policy = policyOf(['{name: usd, unit: USD, budget: {limit: "0.035", period: Day}}']);
      expect(await deniedBy(policy, calls(5, { model }))).toEqual({ 'default/reviewer': 2 });
    },
  );

  it('reads a log written by the released version', async () => {
    const { sums } = await replayOf(THREE, [
      fileURLToPath(new URL('../../upgrade/released/decisions.jsonl', import.meta.url)),
    ]);
    expect(sums.total).toMatchObject({ calls: 6, denied: 3, notSpentMicros: 3 * 42 });
  });

  it('reads a Windows file and counts skipped lines', async () => {
    const [unended] = lines(20_000).split('\n');
    const damaged = [
      lines(21_000).slice(0, 90),
      '\nstarting up\n',
      lines(22_000).replace(/"ts":\d+/, '"ts":1e300'),
      lines(23_000).replace('LLM', 'x'),
    ];
    const denied = format.decision(decisionOf(ids.next(), { wallMs: START_MS, outcome: 'deny' }));
    const late = calls(2, {}, 2 * MAX_OPEN_MS) + calls(1, {}, 4 * MAX_OPEN_MS) + lines(0);
    const log = `\uFEFF${calls(2)}${denied}${unended}\n${damaged.join('')}${late}`.replaceAll('\n', '\r\n');
    const { sums, counts } = await replayOf(THREE, [fileOf(log)]);
    expect([sums.total.calls, counts]).toEqual([
      6,
      { brokenLines: 3, neverSent: 1, outOfOrder: 1, withoutEnd: 1, fromModels: 0, priceGuessed: 0 },
    ]);
    expect((await textOf(THREE, log)).match(/\d+ (?:more )?\w+ (?:skipped|without)/g)).toEqual([
      '2 more calls skipped',
      '1 call skipped',
      '1 call skipped',
      '3 lines skipped',
      '1 call without',
    ]);
  });

  it('bounds the number of calls awaiting settlement', () => {
    let taken = 0;
    const order = new ArrivalOrder(() => void taken++);
    for (let at = 0; at < MAX_BUFFERED_CALLS + 5; at++) order.allowed(`${at}`, CALL, 0, 0);
    expect(taken).toBe(5);
    order.allowed('later', CALL, MAX_OPEN_MS + 1, 0);
    expect(taken).toBe(MAX_BUFFERED_CALLS + 5);
  });
});

describe('the pull request comment', () => {
  it('puts untrusted names in code spans that they cannot escape', async () => {
    const name = '@all `<b>`[x](//e) #1 \\| ';
    const markdown = await textOf(THREE, lines(0, { agent: name, tenant: name }), toMarkdown);
    expect(markdown).toContain('| `@all ?<b>?[x](//e) #1 ??` | 1 |');
    expect(markdown.replaceAll(/`[^`\n]*`/g, '')).not.toMatch(/[@<`[]|#1/);
  });

  it('stays short and shows the correct total for any number of agents', async () => {
    const many = Array.from({ length: MAX_AGENTS + 9 }, (_, at) =>
      lines(at, { agent: `${at}`.padEnd(128, 'x') }),
    );
    const markdown = await textOf(THREE, many.join(''), toMarkdown);
    expect(markdown.match(/^###.*/)?.[0].match(/[\d,]{5}/g)).toEqual(['1,009', '1,006']);
    expect(markdown).toContain('| `(other agents)` | 9 |');
    expect(markdown).toContain('976 more');
    expect(markdown.length).toBeLessThan(10_000);
  });
});

it('a replay reports how many calls were logged at a guessed price', async () => {
  const guessed = lines(9_000).replace(/}\n$/, ',"priceGuessed":true}\n');
  const replay = await replayOf(THREE, [fileOf(calls(1) + guessed)]);
  expect(replay.counts.priceGuessed).toBe(1);
  expect(toText(toReplayReport(replay, replay.options))).toMatch(/~\$0\.02 .*\b1 call .*guessed/s);
});

it('groups calls by their logged custom key values, and calls without a value share one key', async () => {
  const ofTeam = (agent: string, fromMs: number) =>
    calls(4, { agent, keys: { 'label:team': agent } }, fromMs);
  const log =
    ofTeam('a', 0) +
    ofTeam('b', 10_000) +
    calls(2, { agent: 'c' }, 20_000) +
    calls(3, { agent: 'd' }, 30_000);
  expect(await deniedBy(policyOf([three('["label:team"]')]), log)).toEqual({
    'default/a': 1,
    'default/b': 1,
    'default/c': 0,
    'default/d': 2,
  });
});

it('a replay notes that a list-valued claim counts as one value when a policy is keyed on a claim', async () => {
  const log = calls(2, { keys: { 'claim:groups': 'team-a,team-b' } });
  expect(await textOf(policyOf([three('["claim:groups"]')]), log)).toContain('list-valued claim');
  expect(await textOf(THREE, log)).not.toContain('claim');
});
