// Routes that the sidecar serves itself.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parsePrometheusText } from '../../../lib/runtime/prometheus-text.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { readLimits, readMetric, readRecord, readUsed } from './books.ts';
import { askChat, chatBody } from './chat.ts';

let governed: Governed;
beforeEach(async () => {
  governed = await startGoverned({
    policies: policyOf([
      '{name: calls, per: [user], unit: Requests, rates: [{limit: 10, window: 744h, burst: 5}]}',
      '{name: chats, per: [session, model], unit: Requests, rates: [{limit: 100, window: 744h}]}',
      '{name: agents, per: [agent], unit: Requests, rates: [{limit: 1k, window: 744h}], mode: Shadow}',
      '{name: spend, unit: USD, rates: [{limit: "2.50", window: 744h}], match: {kinds: [LLM]}}',
      '{name: slots, unit: Concurrency, max: 4}',
    ]),
    upstreams: { tools: '/tools' },
  });
});
afterEach(async () => governed.close());

describe('GET /v1/limits', () => {
  it("shows every limit as full before the first call, with the caller's keys", async () => {
    expect(await readLimits(governed)).toEqual({
      agent: 'agent',
      namespace: 'default',
      userVerified: false,
      revision: 1,
      limits: [
        {
          policy: 'default/test',
          limit: 'calls',
          unit: 'Requests',
          mode: 'Enforce',
          match: {},
          key: { user: 'unknown' },
          quota: 10,
          windowSeconds: 2_678_400,
          burst: 5,
          remaining: 5,
          usedPercent: 0,
          resetSeconds: 0,
        },
        expect.objectContaining({
          limit: 'chats',
          key: { session: 'pod', model: 'unknown' },
          remaining: 100,
        }),
        expect.objectContaining({
          limit: 'agents',
          key: { agent: 'agent' },
          mode: 'Shadow',
          remaining: 1_000,
        }),
        expect.objectContaining({
          limit: 'spend',
          quota: '2.50',
          remaining: '2.50',
          match: { kinds: ['LLM'] },
        }),
        expect.objectContaining({
          limit: 'slots',
          quota: 4,
          windowSeconds: 0,
          remaining: 4,
          resetSeconds: 0,
        }),
      ],
    });
  });

  it('never charges, creates a bucket or takes a slot', async () => {
    for (let i = 0; i < 20; i++) await readLimits(governed, { 'flyball-user': `user-${i}` }, `/@agent-${i}`);
    expect(await readMetric(governed, 'flyball_buckets')).toBe(0);
    expect(Object.values(await readUsed(governed)).every((used) => used === 0)).toBe(true);
    expect(await readMetric(governed, 'flyball_decisions_total')).toBe(0);
  });

  it("shows only the caller's keys", async () => {
    const send = (path: string, headers: Record<string, string>): Promise<Response> =>
      fetch(`${governed.url}${path}/upstream/tools/search`, { headers });
    await send('', { 'flyball-user': 'ann', 'x-session-id': 's-1' });
    await send('', { 'flyball-user': 'ann', 'x-session-id': 's-2' });
    await send('', { 'flyball-user': 'bob', 'x-session-id': 's-3' });
    await send('/@other', { 'flyball-user': 'ann', 'x-session-id': 's-4' });
    const mine = await readLimits(governed, { 'flyball-user': 'ann', 'flyball-session': 's-1' });
    const used = mine.limits.map(({ limit, key, burst, remaining }) => [
      limit,
      key,
      Number(burst) - Number(remaining),
    ]);
    // A limit keyed only by user is shared across agents. A session's view shows no other sessions.
    expect(used).toEqual([
      ['calls', { user: 'ann' }, 3],
      ['chats', { session: 's-1', model: 'unknown' }, 1],
      ['agents', { agent: 'agent' }, 3],
      ['spend', {}, 0],
      ['slots', {}, 0],
    ]);
    const other = JSON.stringify(await readLimits(governed, { 'flyball-user': 'eve' }, '/@other'));
    expect(other).toContain('"agent":"other"');
    for (const secret of ['ann', 'bob', 's-1', 's-2', 's-3', 's-4'])
      expect(other).not.toContain(`"${secret}"`);
  });

  it("reflects the cost of the caller's calls, including dollars", async () => {
    await askChat(governed, chatBody({ user: 'ann' }));
    await governed.provider.meter.idle();
    expect(await readUsed(governed, { 'flyball-user': 'ann' })).toMatchObject({
      calls: 1,
      spend: governed.provider.meter.total().costMicros,
      slots: 0,
    });
  });

  it('responds to HEAD without a body and is not cacheable', async () => {
    const response = await fetch(`${governed.url}/v1/limits`, { method: 'HEAD' });
    expect([response.status, await response.text()]).toEqual([200, '']);
    expect(response.headers.get('cache-control')).toBe('no-store');
    expect(Number(response.headers.get('content-length'))).toBeGreaterThan(100);
  });
});

describe('the status endpoints with several agents', () => {
  const call = async (agent: string, tool: string, headers: Record<string, string>): Promise<string> => {
    const response = await fetch(`${governed.url}/@${agent}/upstream/tools/${tool}`, { headers });
    await response.arrayBuffer();
    return response.headers.get('flyball-decision') ?? '';
  };
  const read = async (path: string): Promise<string> => (await fetch(governed.url + path)).text();

  it("never expose one agent's names, users, sessions, tools or figures to another", async () => {
    governed.change(
      policyOf([
        '{name: agents, per: [agent], unit: Requests, rates: [{limit: 100, window: 744h}]}',
        '{name: users, per: [agent, user], unit: Requests, rates: [{limit: 100, window: 744h}]}',
        '{name: sessions, per: [session], unit: Requests, rates: [{limit: 100, window: 744h}]}',
        '{name: tools, per: [tool], unit: Requests, rates: [{limit: 100, window: 744h}]}',
        '{name: mixed, per: [user, tool, model], unit: Requests, rates: [{limit: 100, window: 744h}]}',
      ]),
    );
    const ids = [
      await call('coder', 'search', { 'flyball-user': 'ann', 'x-session-id': 's-ann' }),
      await call('mailer', 'send', { 'flyball-user': 'bob', 'x-session-id': 's-bob' }),
      await call('mailer', 'search', { 'flyball-user': 'cid', 'x-session-id': 's-cid' }),
    ];
    for (const view of ['limits', 'usage', 'about']) {
      const seen = await read(`/@coder/v1/${view}`);
      for (const foreign of ['mailer', 'bob', '"cid"', 's-bob', 's-cid', '"send"'])
        expect(seen).not.toContain(foreign);
      expect(seen).toContain('coder');
    }
    // A shared bucket is visible to the agents that use it.
    const tools = (await readLimits(governed, {}, '/@coder')).limits.filter(({ limit }) => limit === 'tools');
    expect(tools).toMatchObject([{ key: { tool: 'search' }, remaining: 98 }]);
    const statuses = await Promise.all(
      ids.map(async (id) => (await fetch(`${governed.url}/@coder/v1/decisions/${id}`)).status),
    );
    expect(statuses).toEqual([200, 404, 404]);
    expect((await fetch(`${governed.url}/@coder/v1/top`)).status).toBe(400);
  });

  it('show each agent its own usage and open calls', async () => {
    await call('coder', 'search', {});
    await call('coder', 'read', {});
    await call('mailer', 'send', {});
    expect(JSON.parse(await read('/@coder/v1/usage'))).toMatchObject({
      agent: 'coder',
      openCalls: 0,
      usage: [
        { agent: 'coder', subject: 'read', admitted: 1 },
        { agent: 'coder', subject: 'search', admitted: 1 },
      ],
    });
    expect(JSON.parse(await read('/v1/usage'))).toMatchObject({ agent: 'agent', usage: [] });
  });

  it('show an agent its denial even if the request was rejected for naming an unknown upstream', async () => {
    const response = await fetch(`${governed.url}/@coder/upstream/nothing/x`);
    const id = response.headers.get('flyball-decision');
    expect(JSON.parse(await read(`/@coder/v1/decisions/${id}`))).toMatchObject({
      decision: { agent: 'coder' },
    });
  });

  it('show all agents and keys, sorted by highest usage, when no agent is specified', async () => {
    await call('coder', 'search', { 'flyball-user': 'ann' });
    for (let i = 0; i < 3; i++) await call('mailer', 'send', { 'flyball-user': 'bob' });
    const top: unknown = JSON.parse(await read('/v1/top'));
    expect(top).toMatchObject({
      namespace: 'default',
      revision: 1,
      omittedKeys: 0,
      agents: [
        { agent: 'coder', admitted: 1, refused: 0, openCalls: 0, heldNow: 0 },
        { agent: 'mailer', admitted: 3 },
      ],
    });
    expect(top).toMatchObject({
      limits: [
        { limit: 'calls', key: { user: 'bob' }, usedPercent: 60 },
        { limit: 'calls', key: { user: 'ann' }, usedPercent: 20 },
        ...Array.from({ length: 5 }, () => expect.anything()),
      ],
    });
  });

  it('report how many keys were omitted from /v1/top', async () => {
    // Allow every call, because a key with no usage is eventually evicted.
    governed.change(
      policyOf(['{name: each, per: [session], unit: Requests, rates: [{limit: 9, window: 744h}]}']),
    );
    await Promise.all(
      Array.from({ length: 300 }, (_, i) => call('coder', 'search', { 'x-session-id': `s-${i}` })),
    );
    await Promise.all(
      Array.from({ length: 300 }, (_, i) => call('coder', 'read', { 'x-session-id': `t-${i}` })),
    );
    const { limits, omittedKeys } = JSON.parse(await read('/v1/top'));
    expect([limits.length, omittedKeys]).toEqual([500, 100]);
  });
});

describe('unlisted agents', () => {
  it('are governed up to a maximum number, and further agents are denied with a suggested fix', async () => {
    const ask = (agent: string, path = '/upstream/tools/x'): Promise<Response> =>
      fetch(`${governed.url}/@${agent}${path}`, {
        headers: { 'flyball-user': agent, 'x-session-id': agent },
      });
    for (let i = 0; i < 256; i++) await (await ask(`made-up-${i}`)).arrayBuffer();
    const beyond = await ask('made-up-256');
    expect([beyond.status, beyond.headers.get('flyball-reason')]).toEqual([401, 'IDENTITY_INVALID']);
    expect(await beyond.text()).toContain('--agents');
    expect([(await ask('made-up-0')).status, (await ask('new', '/v1/limits')).status]).toEqual([200, 401]);
  });
});

describe('GET /v1/decisions/ID', () => {
  it('shows a decision and its outcome without any prompt text, key or path', async () => {
    const body = chatBody({ user: 'ann', messages: [{ role: 'user', content: 'secret words' }] });
    const answer = await askChat(governed, body, { authorization: 'Bearer secret-key' });
    const entry = await readRecord(governed, answer);
    expect(entry.decision).toMatchObject({
      outcome: 'allow',
      kind: 'LLM',
      agent: 'agent',
      user: 'ann',
      model: 'gpt-5-mini',
      upstream: 'openai',
    });
    expect(entry.settle).toMatchObject({ outcome: 'ok', status: 200, estimated: false });
    expect(JSON.stringify(entry)).not.toMatch(/secret|completions|Bearer/);
  });

  it('shows a denial', async () => {
    for (let i = 0; i < 5; i++) await askChat(governed, chatBody({ user: 'ann' }));
    const denied = await askChat(governed, chatBody({ user: 'ann' }));
    expect(denied.status).toBe(429);
    const { decision, settle } = await readRecord(governed, denied);
    expect(decision).toMatchObject({ outcome: 'deny', class: 'DEFERRED', reason: 'REQUEST_RATE_EXCEEDED' });
    expect(decision.limits[0]).toMatchObject({ limit: 'calls', remaining: 0, requested: 1 });
    expect(settle).toBeUndefined();
  });

  it.each(['', 'x', '01M8752Z3RN0M17B5B00000000', '..x', 'a'.repeat(4_000), '__proto__'])(
    'returns not found for the id %j, and records no decision for the lookup',
    async (id) => {
      const response = await fetch(`${governed.url}/v1/decisions/${id}`);
      expect(response.status).toBe(404);
      expect(await response.json()).toMatchObject({ status: 404, title: 'Not Found' });
      expect(await readMetric(governed, 'flyball_decisions_total')).toBe(0);
      expect(governed.sidecar.usage()).toEqual([]);
    },
  );
});

describe('an unknown sidecar route', () => {
  it.each([
    ['GET', '/'],
    ['GET', '/v1'],
    ['GET', '/v1/limits/'],
    ['GET', '/v1/limitz'],
    ['POST', '/v1/limits'],
    ['DELETE', '/v1/decisions/x'],
    ['GET', '/metrics'],
    ['GET', '/upstream/nothing/x'],
    ['POST', '/openai'],
    ['POST', '/openai/v2/nothing'],
    ['GET', '/@agent'],
  ])('is rejected with a list of valid routes: %s %s', async (method, path) => {
    const response = await fetch(`${governed.url}${path}`, { method });
    expect(response.status).toBe(400);
    expect(response.headers.get('flyball-reason')).toBe('UNKNOWN_ROUTE');
    expect(response.headers.get('flyball-origin')).toBe('flyball');
    expect(response.headers.get('flyball-decision')).not.toBeNull();
    expect(await response.text()).toMatch(
      /openai\/v1.* \/v1\/top \(without an agent in the path\)\.|--upstream NAME=URL/,
    );
    expect(governed.provider.meter.total().calls).toBe(0);
  });
});

describe('the health port', () => {
  const ask = async (path: string): Promise<Response> =>
    fetch(`http://127.0.0.1:${governed.sidecar.healthPort}${path}`);

  it('reports liveness and readiness', async () => {
    expect([(await ask('/healthz')).status, await (await ask('/healthz')).text()]).toEqual([200, 'ok\n']);
    const ready = await ask('/readyz');
    expect(ready.status).toBe(200);
    expect(
      (await ready.text())
        .trim()
        .split('\n')
        .map((line): unknown => JSON.parse(line)),
    ).toMatchObject([
      { name: 'calls', ok: true },
      { name: 'policies', ok: true, detail: 'Revision 1 is active.' },
    ]);
  });

  it('serves metrics that a strict parser accepts, without users, sessions or keys', async () => {
    await askChat(governed, chatBody({ user: 'ann-the-user' }), {
      authorization: 'Bearer secret-key',
      'x-session-id': 'the-session',
    });
    const text = await governed.metrics();
    const families = parsePrometheusText(text);
    expect(families.get('flyball_decisions_total')?.samples).toHaveLength(1);
    expect(families.get('flyball_policy_revision')?.samples).toEqual([
      { name: 'flyball_policy_revision', labels: { policy: 'default/test' }, value: 1 },
    ]);
    expect(text).not.toMatch(/ann-the-user|the-session|secret-key/);
  });

  it('serves no other routes', async () => {
    for (const path of ['/', '/v1/limits', '/openai/v1/models', '/debug']) {
      expect((await ask(path)).status).toBe(404);
    }
  });
});
