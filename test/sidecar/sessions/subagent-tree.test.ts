// An agent and its subagents are one session.

import { describe, expect, it } from 'vitest';
import { describeDecision } from '../../../cli/explain/explain.ts';
import { REMEMBERED_SUBAGENTS, SubagentTree } from '../../../sidecar/identity/subagent-tree.ts';
import type { LogEntry } from '../../../sidecar/observe/records/decision-log.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { call } from '../control/controlled.ts';
import { askChat, chatBody } from '../front-ends/http/chat.ts';
import { type Governed, policyOf } from '../governed.ts';
import { PLAIN, post, start } from '../steps/model-tools/forms.ts';

const clock = useVirtualTime();

type Headers = Record<string, string>;

/**
 * The headers that each client sends for the agent `id` of a session. The main agent uses the session's id and has no
 * parent.
 */
const CLIENTS: Record<string, (session: string, id: string, parent?: string) => Headers> = {
  'Claude Code': (session, id, parent) => ({
    'x-claude-code-session-id': session,
    ...(parent && { 'x-claude-code-agent-id': id }),
    ...(parent && parent !== session && { 'x-claude-code-parent-agent-id': parent }),
  }),
  Codex: (session, id, parent) => ({
    'session-id': session,
    'thread-id': id,
    ...(parent && { 'x-codex-parent-thread-id': parent }),
  }),
  opencode: (_, id, parent) => ({
    'x-opencode-session-id': id,
    'x-session-id': id,
    ...(parent && { 'x-opencode-parent-session-id': parent }),
  }),
};

const cap = (unit: string, limit: number | string, more = ''): string =>
  policyOf([`{name: cap, per: [session], unit: ${unit}, budget: {limit: ${limit}, period: Total}${more}}`]);

const bounded = (spec: string): string => policyOf([]).replace('  limits:\n', `  ${spec}\n`);

/** Makes sequential calls and returns each denial reason, or null for an allowed call. */
async function reasonsOf(governed: Governed, all: readonly Headers[]): Promise<(string | null)[]> {
  const reasons: (string | null)[] = [];
  for (const headers of all) reasons.push((await call(governed, headers)).headers.get('flyball-reason'));
  return reasons;
}

async function explain({ url }: Governed, headers: globalThis.Headers): Promise<string> {
  const entry = await fetch(`${url}/v1/decisions/${headers.get('flyball-decision')}`);
  return describeDecision((await entry.json()) as LogEntry);
}

describe.each(Object.entries(CLIENTS))('a session of %s', (_, as) => {
  const line = [as('s', 's'), as('s', 'a', 's'), as('s', 'b', 'a'), as('s', 'c', 'b')];

  it('shares one budget with its subagents at every depth', async () => {
    const governed = await start({ policies: cap('Requests', 3) });
    const reasons = await reasonsOf(governed, [...line, as('t', 't')]);
    expect(reasons).toEqual([null, null, null, 'BUDGET_EXHAUSTED', null]);
  });

  it('is stopped together with its subagents', async () => {
    const governed = await start({ policies: bounded('stops: [{session: s}]') });
    expect(await reasonsOf(governed, [...line, as('t', 't')])).toEqual([...line.map(() => 'STOPPED'), null]);
  });

  it.each([0, 1, 2])('denies subagents nested deeper than maxSubagentDepth %d', async (depth) => {
    const governed = await start({ policies: bounded(`sessions: {maxSubagentDepth: ${depth}}`) });
    const expected = line.map((_, at) => (at > depth ? 'SUBAGENT_TOO_DEEP' : null));
    expect(await reasonsOf(governed, [...line, ...line])).toEqual([...expected, ...expected]);
  });
});

it('tracks a bounded number of subagents per agent', () => {
  const families = new SubagentTree();
  const depthOf = (agent: string, id: string, parent: string) => {
    const headers = new Map(Object.entries({ 'thread-id': id, 'x-codex-parent-thread-id': parent }));
    return families.memberOf(agent, 's', headers)?.subagent.depth;
  };
  expect([depthOf('x', 'a', 's'), depthOf('x', 'b', 'a'), depthOf('y', 'b', 'a')]).toEqual([1, 2, 1]);
  for (let i = 0; i < 2 * REMEMBERED_SUBAGENTS; i++) depthOf('x', `other${i}`, 's');
  expect(depthOf('x', 'c', 'b')).toBe(1);
});

describe('a session id in the base URL', () => {
  it('is the default session for calls, and is not forwarded to the provider', async () => {
    const governed = await start({ policies: cap('Requests', 1) });
    const statuses: number[] = [];
    for (const [path, headers] of [
      ['/run/one/@a', {}],
      ['/run/one/@a', {}],
      ['/run/one/@a', { 'flyball-session': 'named' }],
      ['/run/one/@b', {}],
      ['/run/host:pid-7', {}],
      ['/@a', {}],
    ] as const)
      statuses.push((await post({ url: governed.url + path }, PLAIN.chat, {}, { headers })).status);
    expect(statuses).toEqual([200, 429, 200, 429, 200, 200]);
    const view = await (await fetch(`${governed.url}/run/one/@a/v1/limits`)).json();
    expect(view).toMatchObject({ limits: [{ key: { session: 'one' }, remaining: 0 }] });
  });

  it("is rejected in the provider's error format if invalid", async () => {
    const { url } = await start({});
    const answer = await post({ url: `${url}/run/$(POD)/@a` }, PLAIN.anthropic);
    expect([answer.status, await answer.json()]).toMatchObject([
      400,
      { type: 'error', error: { message: expect.stringContaining('Invalid run id after /run/') } },
    ]);
  });
});

describe('spec.sessions', () => {
  const headers = { 'x-claude-code-agent-id': 'a' };
  const WHY = 'The policy test allows subagents to a depth of 0, and this one is at depth 1.';

  it.each(Object.values(PLAIN))(
    'denies a call in the $name error format, with an explanation',
    async (form) => {
      const governed = await start({ policies: bounded('sessions: {maxSubagentDepth: 0}') });
      const answer = await post(governed, form, {}, { headers });
      expect([answer.status, await answer.json()]).toMatchObject([
        403,
        { error: { message: expect.stringContaining(WHY) } },
      ]);
      expect(await explain(governed, answer.headers)).toContain(WHY);
      expect(governed.provider.meter.total().calls).toBe(0);
    },
  );

  it('allows the call in Shadow mode and records what it would have done', async () => {
    const governed = await start({ policies: bounded('mode: Shadow\n  sessions: {maxSubagentDepth: 0}') });
    const answer = await call(governed, headers);
    expect(answer.status).toBe(200);
    expect(await explain(governed, answer.headers)).toMatch(/would have denied it[\s\S]*is at depth 1/);
  });

  it('expires a session by wall-clock time', async () => {
    const governed = await start({ policies: bounded('sessions: {maxAge: 1h}') });
    const named = [{ 'session-id': 's' }, { 'session-id': 't' }];
    expect(await reasonsOf(governed, named.slice(0, 1))).toEqual([null]);
    clock.suspend(3_600_000);
    expect(await reasonsOf(governed, named)).toEqual(['SESSION_TOO_OLD', null]);
  });
});

describe('a per-session cap', () => {
  it.each([
    ['Requests', 20, 20, 'admitted'],
    ['OutputTokens', 500, 500, 'outputTokens'],
    ['USD', '"0.002"', 2_000, 'spendMicros'],
  ] as const)(
    'is exceeded by at most one call when eight subagents run concurrently (unit: %s)',
    async (unit, limit, steps, field) => {
      const governed = await start({ policies: cap(unit, limit, ', onLimit: {maxWait: 60s}') });
      const loop = async (id: number): Promise<void> => {
        const headers = { 'x-claude-code-session-id': 's', 'x-claude-code-agent-id': `a${id}` };
        while ((await askChat(governed, chatBody({}), headers)).status === 200);
      };
      await Promise.all(Array.from({ length: 8 }, (_, id) => loop(id)));
      const { calls } = governed.provider.meter.total();
      await idle();
      const [row] = governed.sidecar.usage();
      expect(row?.admitted).toBe(calls);
      const used = row?.[field] ?? 0;
      expect(used).toBeLessThanOrEqual(steps + used / calls);
      expect(used).toBeGreaterThan(steps / 2);
    },
  );

  it('lets a tool be called at most N times', async () => {
    const policies = cap('ToolCalls', 2, ', match: {tools: [send_email]}');
    const { url } = await start({ policies, upstreams: { mail: '/tools' } });
    const statuses: number[] = [];
    for (const run of ['a', 'a', 'a', 'b'])
      statuses.push((await fetch(`${url}/run/${run}/upstream/mail/send_email`, { method: 'POST' })).status);
    expect(statuses).toEqual([200, 200, 429, 200]);
  });
});
