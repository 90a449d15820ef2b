// `flyball simulate`, and the predictions of `flyball suggest`, as processes.

import { describe, expect, it } from 'vitest';
import { policyOf } from '../../sidecar/governed.ts';
import { FLYBALL, flyball } from '../flyball.ts';
import { createTraffic, logOf } from '../traffic.ts';
import { fileOf } from './simulated.ts';

const POLICY = policyOf(['{name: ten, unit: Requests, budget: {limit: 10, period: Total}}']);
const TRAFFIC = createTraffic(1, 1);

describe('flyball simulate', () => {
  it('reads all files after --from, as expanded by a shell', async () => {
    const lines = logOf(TRAFFIC).split('\n');
    const parts = [lines.slice(100), lines.slice(0, 100)].map((part) => fileOf(part.join('\n')));
    const { code, out } = await flyball(['simulate', fileOf(POLICY, 'p.yaml'), '--from', ...parts, '--json']);
    const { length } = TRAFFIC;
    expect([code, JSON.parse(out)]).toMatchObject([
      0,
      { total: { calls: length, denied: length - 10 }, log: { withoutEnd: 0 }, notJudged: [] },
    ]);
  });

  it('counts only the agents that a limit matches', async () => {
    const deniedOf = async (glob: string): Promise<unknown> => {
      const policy = fileOf(POLICY.replace('unit:', `match: {agents: ["${glob}"]}, unit:`), 'p.yaml');
      const { out } = await flyball(['simulate', policy, '--from', fileOf(logOf(TRAFFIC)), '--json']);
      return JSON.parse(out).total.denied;
    };
    expect([await deniedOf('?*'), await deniedOf('nobody')]).toEqual([TRAFFIC.length - 10, 0]);
  });

  it("marks every cost as an estimate when the runaway agent's model has no price", async () => {
    const words = ['simulate', fileOf(POLICY, 'p.yaml'), '--runaway', '--model', 'gpt-99'];
    const [{ out }, json] = await Promise.all([flyball(words), flyball([...words, '--json'])]);
    expect(out).toMatch(/having spent ~\$.*The price of .?gpt-99.? is a guess/s);
    expect(out).not.toMatch(/[^~]\$(?!0\.00\b)/);
    expect(JSON.parse(json.out).agent.priceGuessed).toBe(true);
  });

  it('notes that the simulated runaway has no custom keys when a policy matches on them', async () => {
    const policy = POLICY.replace('unit:', 'match: {keys: {"label:team": [sales]}}, unit:');
    const { out } = await flyball(['simulate', fileOf(policy, 'p.yaml'), '--runaway', '--call-time', '1h']);
    expect(out).toContain('The agent has no labels, claims or tags');
  });

  it('prints the results for the synthetic agent, with null for events that never occur', async () => {
    const { code, out } = await flyball([
      'simulate',
      fileOf(POLICY, 'p.yaml'),
      '--runaway',
      '--call-time',
      '1m',
      '--json',
    ]);
    const stopped = {
      afterMs: 600_000,
      calls: 10,
      costMicros: 1_650_000,
      limit: 'ten',
      resumesAfterMs: null,
    };
    expect([code, JSON.parse(out)]).toMatchObject([
      0,
      { agent: { model: 'claude-sonnet-4-5' }, loops: [{ held: null, stopped }] },
    ]);
  });

  it.each([
    [[], 2, 'specify either --from LOG or --runaway'],
    [['--from', 'EMPTY', '--model', 'gpt-5'], 2, '--model requires --runaway'],
    [['--from', 'EMPTY'], 1, 'no allowed calls found in'],
    [['--runaway', '--model', 'of-our-own'], 1, 'has no price'],
  ])('with %j exits with %d and prints a usage hint', async (words, code, text) => {
    const end = await flyball([
      'simulate',
      fileOf(POLICY, 'p.yaml'),
      ...words.map((word) => (word === 'EMPTY' ? fileOf('') : word)),
    ]);
    expect([end.code, end.out, end.err]).toEqual([code, '', expect.stringContaining(text)]);
  });
});

describe('flyball suggest', () => {
  it('includes the simulation result as comments, and supports Markdown output', async () => {
    const log = fileOf(logOf(TRAFFIC));
    const suggested = await flyball(['suggest', log, '--headroom', '1']);
    const simulated = await flyball(['simulate', fileOf(suggested.out, 'p.yaml'), '--from', log]);
    const [yaml, comments = ''] = suggested.out.split('\n\n');
    expect(comments.replaceAll(/^# ?/gm, '')).toBe(simulated.out);
    expect(simulated.out).toMatch(/^Of [\d,]+ calls, \d+ would have been denied and [1-9]\d* held\n/);
    const { out } = await flyball(['suggest', log, '--headroom', '1', '--markdown']);
    expect(out).toMatch(/^### Suggested limits\. Of .*\| `coder` \|.*\*\*Warnings\*\*/s);
    expect(out.endsWith(`\`\`\`yaml\n${yaml}\n\`\`\`\n`)).toBe(true);
  });

  it('tolerates invalid times and amounts', async () => {
    const log = logOf(TRAFFIC.slice(0, 9))
      .replace(/"ts":\d+/, '"ts":1e300')
      .replaceAll(/"costMicros":\d+/g, '"costMicros":1e300');
    const { code, out } = await flyball(['suggest', fileOf(log)]);
    expect([code, out]).toEqual([
      0,
      expect.stringContaining('# The log contains amounts that are not valid in a policy.'),
    ]);
  });

  it('reads from a pipe and reports that the prediction was skipped', async () => {
    const { code, out } = await flyball(
      ['-c', 'cat "$1" | "$0" suggest /dev/stdin', FLYBALL, fileOf(logOf(TRAFFIC))],
      { file: 'sh' },
    );
    expect([code, out]).toEqual([
      0,
      expect.stringMatching(/kind: RateLimitPolicy.*# Denials could not be predicted/s),
    ]);
  });
});
