// The web UI's routes: aggregation, caching, and what each viewer may see and do.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it } from 'vitest';
import type { ActivityReply } from '../../../core/page/action-api.ts';
import {
  type AgentReply,
  GROUPINGS,
  type LimitsReply,
  type Overview,
  type RowsReply,
} from '../../../core/page/page-api.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { AsyncCache } from '../../../web/server/async-cache.ts';
import { createPageFiles } from '../../../web/server/page-files.ts';
import {
  agentOf,
  budgetOf,
  DAY,
  denialOf,
  MINUTE,
  NOW,
  requestOf,
  shortOf,
  stopOf,
  USD,
} from '../../core/page/samples.ts';
import { sendCall } from '../../send-call.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { startPage, sumOf } from './page-world.ts';

const VIEWS = ['overview', 'limits', 'activity', 'agents/x', ...GROUPINGS.map((by) => `rows?by=${by}`)];

describe('totals', () => {
  const sums = () =>
    Array.from({ length: 40 }, (_, ago) =>
      sumOf(`x${ago % 3}`, 2 ** ago, NOW - ago * DAY, { user: `u${ago % 4}` }),
    );

  it.each([
    [0, 2 ** 14 - 1],
    [10, 2 ** 24 - 1],
    [-13, 1],
  ])('are the same in every grouping and in the overview, %i days later', async (later, month) => {
    const { root, clock } = await startPage(
      {},
      sums().map((sum) => ({ ...sum, hourMs: sum.hourMs + later * DAY })),
    );
    clock.advance(later * DAY);
    const days = Array.from({ length: 14 }, (_, at) => 2 ** (13 - at));
    for (const by of GROUPINGS) {
      const { sum, rows } = await root.send<RowsReply>(`rows?by=${by}`);
      expect(sum).toMatchObject({ today: 1, week: 127, month, days, calls: 1 });
      expect(rows.reduce((all, row) => all + row.month, 0)).toBe(month);
    }
    const overview = await root.overview();
    expect([overview.month.spent, overview.month.days.length]).toEqual([month, 14 + later]);
    expect(overview.month.forecast?.low.filter((each) => each >= month)).toHaveLength(18 - later);
  });

  it("use the viewer's time zone for day boundaries", async () => {
    const { as } = await startPage({}, [sumOf('x', 1), sumOf('x', 10, NOW - 15 * 60 * MINUTE)]);
    const [utc, berlin] = [await as('root').overview(), await as('root', 'Europe/Berlin').overview()];
    expect([utc.hours.length, utc.month.days.slice(-2)]).toEqual([15, [10, 1]]);
    expect([berlin.hours[0], berlin.hours[15], berlin.month.days.at(-1)]).toEqual([10, 1, 11]);
  });

  it('are computed once a second, but a past day is recomputed only when its data changes', async () => {
    const all = sums();
    const { root, world, clock } = await startPage({}, all);
    const poll = async () => {
      world.queries.length = 0;
      const [{ month }, { sum }] = await Promise.all([root.overview(), root.send<RowsReply>('rows')]);
      const ago = new Set(world.queries.map(({ fromMs }) => Math.floor((NOW - fromMs) / DAY)));
      return {
        spent: [month.spent, sum.month].map((each) => each - 16_383),
        ago: [...ago],
        reads: world.reads,
      };
    };
    await Promise.all([poll(), poll()]);
    all.push(sumOf('x', 5));
    clock.advance(999);
    expect(await poll()).toEqual({ spent: [0, 0], ago: [], reads: 1 });
    clock.advance(1);
    expect(await poll()).toEqual({ spent: [5, 5], ago: [0], reads: 2 });
    all.push(sumOf('x', 2, NOW - 3 * DAY));
    clock.advance(1_000);
    expect(await poll()).toEqual({ spent: [7, 7], ago: [3], reads: 3 });
  });
});

it('an agent whose calls are all denied is not shown as making no calls', async () => {
  const decisions = [denialOf({ reason: 'TOOL_RESTRICTED' })];
  const { root } = await startPage({ agents: [agentOf('x', { lastAllowedMs: 0, decisions })] });
  expect((await root.send<AgentReply>('agents/x')).sentence).toMatch(
    /^The agent is not blocked, but has had no allowed calls here/,
  );
});

it('computes totals every ten seconds for more than 1,000 agents', async () => {
  const sums = [sumOf('x', 1)];
  const { root, clock } = await startPage(
    { agents: Array.from({ length: 1_001 }, (_, at) => agentOf(`${at}`)) },
    sums,
  );
  const spent: number[] = [];
  for (const ms of [0, 9_000, 1_000]) {
    clock.advance(ms);
    spent.push((await root.send<RowsReply>('rows')).sum.today);
    sums.push(sumOf('x', 1));
  }
  expect(spent).toEqual([1, 1, 3]);
});

it('with 10,000 agents, the overview is under 20 KB and rows can be searched, sorted and paginated', async () => {
  const names = Array.from({ length: 10_000 }, (_, at) => `agent-of-a-large-fleet-${at}`);
  const namespace = (at: number): string => `namespace-of-team-${at % 250}`;
  const agents = names.map((name, at) => {
    const decisions = at % 10 === 0 ? [denialOf({ policy: `${namespace(at)}/team` })] : [];
    return agentOf(name, { namespace: namespace(at), decisions });
  });
  const { root } = await startPage(
    {
      agents,
      omittedKeys: 9_500,
      // The list is full, so half of the blocked agents are known only by their denials.
      limits: names
        .map((name, at) => shortOf(name, 0.1, { policy: `${namespace(at)}/team` }))
        .filter((_, at) => at % 20 === 0),
    },
    names.map((name, at) => sumOf(name, at, NOW, { namespace: namespace(at) })),
  );
  const overview = await root.overview();
  expect(Buffer.byteLength(root.texts.join())).toBeLessThan(20_000);
  const listed = overview.blocked.reduce((sum, { count }) => sum + count, 0);
  expect([overview.agents.count, overview.headline.blocked, listed + overview.blockedNotListed]).toEqual([
    10_000, 1_000, 1_000,
  ]);
  const first = await root.send<RowsReply>('rows?q=FLEET-12');
  const last = await root.send<RowsReply>('rows?q=FLEET-12&after=100');
  expect([first.count, first.rows.length, first.rows[0]?.month, first.after]).toEqual([111, 50, 1_299, '50']);
  expect([last.rows.length, last.rows.at(-1)?.month, last.after]).toEqual([11, 12, null]);
  const top = async (order: string) => (await root.send<RowsReply>(`rows?order=${order}`)).rows[0];
  expect([await top('-name'), await top('state'), await top('-limit')]).toMatchObject([
    { name: names[9_999] },
    { state: 'denied' },
    { limit: { used: 24_900_000 } },
  ]);
});

describe('a viewer of one namespace', () => {
  const OTHER = { namespace: 'secret', user: 'secret', session: 'secret', model: 'secret', tool: 'secret' };
  const ofCluster = requestOf('x', { id: 'cluster', policy: '/all' });
  const start = () => {
    const stops = [
      stopOf({ namespace: 'secret', agent: 'x' }),
      stopOf({ agent: 'secret' }),
      stopOf({ agent: 'y' }),
    ];
    const rule = 'RateLimitPolicy/secret/team/day/USD/agent/Day';
    const bucket = { ruleId: rule, kind: 'key', key: ['trusted', '', 'x'], payer: '' } as const;
    const act = { kind: 'reset', id: 'e', bucket, by: 'secret', reason: '', atMs: NOW } as const;
    return startPage(
      {
        stops,
        agents: [
          agentOf('x'),
          agentOf('y'),
          agentOf('x', { namespace: 'secret', decisions: [denialOf({ subject: 'secret' })] }),
        ],
        limits: [
          ...[
            budgetOf('x', '1.00'),
            budgetOf('x', '0', { policy: 'secret/team' }),
            budgetOf('secret', '0', { policy: '/all' }),
          ],
          ...['a', 'secret'].map((tenant) => budgetOf('', '2.00', { policy: '/each', key: { tenant } })),
        ],
        approvals: [requestOf('secret', { namespace: 'secret' }), ofCluster],
      },
      [0, 1, 20].flatMap((ago) => [
        sumOf('x', 1, NOW - ago * DAY),
        sumOf('x', 7_777_000, NOW - ago * DAY, OTHER),
      ]),
      {
        stops,
        answers: [requestOf('x', { id: 'old', namespace: 'secret', state: 'used', by: 'secret' })],
        budgets: [{ act, result: { outcome: 'done', units: 1, limit: 0, extra: 0, spent: 0, left: 0 } }],
        policies: ['secret/p', '/secret', 'a/team'].map((policy) => ({
          policy,
          atMs: NOW,
          by: '',
          change: 'changed',
          revision: 2,
        })),
      },
    );
  };

  it('sees no names or figures from another namespace, even from the cache', async () => {
    const { root, as } = await start();
    const ann = as('ann');
    for (const view of VIEWS) {
      await root.send(view);
      expect((await ann.send(view)).status).toBe(200);
    }
    expect(root.texts.filter((text) => !/secret|7777|Several/.test(text))).toEqual([]);
    expect(ann.texts.filter((text) => /secret|7777|1555/.test(text))).toEqual([]);
    expect(await ann.overview()).toMatchObject({
      namespaces: ['a'],
      month: { spent: 2 },
      agents: { count: 2 },
      limits: 2,
      blocked: [
        { id: 'cluster', mayAct: false },
        { state: 'stopped', mayAct: false },
      ],
    });
    expect((await ann.send<LimitsReply>('limits')).limits.map(({ mayAdd }) => mayAdd)).toEqual([true, false]);
    expect((await ann.send<ActivityReply>('activity')).acts).toMatchObject([{ on: 'a/team' }]);
    expect((await ann.send('overview?namespace=secret')).status).toBe(403);
    expect((await root.send<Overview>('overview?namespace=a')).month.spent).toBe(2);
  });

  it('sees only its own sidecars', async () => {
    const { root, as } = await startPage({
      sidecars: { connected: 9, silent: 5, behind: 3 },
      sidecarsIn: new Map([
        ['a', { connected: 2, silent: 1, behind: 0 }],
        ['secret', { connected: 7, silent: 4, behind: 3 }],
      ]),
    });
    const views = [root.overview(), as('ann').overview(), as('ann').send<LimitsReply>('limits')];
    expect((await Promise.all(views)).map(({ sidecars }) => sidecars)).toEqual([
      { connected: 9, silent: 5 },
      { connected: 2, silent: 1 },
      { connected: 2, behind: 0 },
    ]);
  });

  it('cannot exhaust the shared capacity for stops', async () => {
    const stops = Array.from({ length: 31 }, (_, at) => stopOf({ namespace: 'a', agent: `${at}` }));
    const { root, as } = await startPage({ stops: [...stops, stopOf({ namespace: 'secret' })] });
    const replies = [
      await as('ann').stop('a', 'x'),
      await as('ann').stop('a', 'y'),
      await root.stop('a', 'y'),
    ];
    expect(replies.map(({ status }) => status)).toEqual([200, 429, 200]);
  });

  it("can lift only stops created with that namespace's permissions", async () => {
    const stored = stopOf({ namespace: 'a', agent: 'of-earlier-version' });
    const { root, as } = await startPage({ stops: [stored] });
    const ann = as('ann');
    await root.stop('a', 'of-root');
    await ann.stop('a', 'of-ann');
    const outcomes: Record<string, unknown> = {};
    for (const { id, target, mayAct } of (await ann.overview()).blocked)
      outcomes[String(target)] = [mayAct, (await ann.resume(id)).status];
    expect(outcomes).toEqual({
      'of-earlier-version': [false, 403],
      'of-root': [false, 403],
      'of-ann': [true, 200],
    });
  });

  it('cannot lift a stop from the hub, even with cluster-wide permissions', async () => {
    const stored = { ...stopOf({ namespace: 'a', agent: 'coder' }), origin: 'hub' } as const;
    const { root } = await startPage({ stops: [stored] });
    const [line] = (await root.overview()).blocked;
    expect([line?.mayAct, (await root.resume(line?.id ?? '')).status]).toEqual([false, 404]);
  });

  it("cannot act elsewhere with another user's ids, and cannot act at all if read-only", async () => {
    const { root, as, world, acts } = await start();
    const [{ blocked }, { limits }] = [await root.overview(), await root.send<LimitsReply>('limits')];
    const others = limits.filter(({ policy }) => policy !== 'a/team');
    const stopped = await root.stop('secret', 'z');
    const resumed = await root.resume(
      (await root.overview()).blocked.find(({ target }) => target === 'x')?.id,
    );
    const undos = [stopped, resumed, await root.post('extras', { limit: others[0]?.id, amount: 1 })];
    undos.push(await root.post('answers/r-secret', { allow: true }));
    const before = structuredClone([world.state, world.extras, acts]);
    for (const page of [as('ann'), as('rita')]) {
      const replies = await Promise.all([
        ...[page.stop('secret', 'w'), page.post('answers/cluster', { allow: true })],
        ...blocked.map(({ id }) => page.resume(id)),
        ...others.map(({ id }) => page.post('extras', { limit: id, amount: 1 })),
        ...undos.map(page.undo),
      ]);
      expect(replies.filter(({ status }) => ![403, 404, 409].includes(status))).toEqual([]);
    }
    expect([world.state, world.extras, acts]).toEqual(before);
    expect(undos.map(({ status }) => status)).toEqual([200, 200, 200, 200]);
  });
});

describe('actions', () => {
  it('the first of two concurrent verdicts wins, and the second user sees who decided', async () => {
    const { root, as, acts } = await startPage({ approvals: [requestOf('x')] });
    const replies = await Promise.all(
      [root, as('ann')].map((page) => page.post('answers/r-x', { allow: false })),
    );
    const detail = `${acts.answers[0]?.by.replace(' (page)', '')} already denied it at 14:30.`;
    expect(replies.sort((a, b) => a.status - b.status)).toMatchObject([
      { status: 200 },
      { status: 409, detail },
    ]);
    expect((await root.post('answers/r-x', { allow: true })).status).toBe(409);
  });

  it('a verdict on a row, and its undo, apply to every request shown in that row', async () => {
    const { root, world } = await startPage({ approvals: [requestOf('x'), requestOf('y')] });
    const [line] = (await root.overview()).blocked;
    world.state = {
      ...world.state,
      approvals: [...world.state.approvals, requestOf('late', { askedMs: NOW })],
    };
    const allowed = await root.post(`answers/${line?.id}`, { allow: true });
    expect(allowed.message).toBe('Allowed $10.00 more for 2 requests.');
    expect((await root.overview()).blocked).toMatchObject([{ id: 'r-late' }]);
    await root.undo(allowed);
    expect(world.extras).toMatchObject([{ of: 'approval-r-x' }, { of: 'approval-r-y' }]);
  });

  it("a verdict in an agent's view applies only to its own request", async () => {
    const { root } = await startPage({ approvals: [requestOf('x'), requestOf('y')] });
    const { blocked } = await root.send<AgentReply>('agents/y');
    expect(blocked).toMatchObject({ id: 'r-y', count: 1, asks: { amount: 5 * USD } });
    expect((await root.post('answers/r-y', { allow: true, amount: 1_500_000 })).message).toBe(
      'Allowed $1.50 more for y.',
    );
  });

  it('a verdict on a row does not apply to other requests for the same budget that the row did not show', async () => {
    const { budget } = requestOf('x');
    const ask = (id: string, namespace: string, agent: string) =>
      requestOf(agent, { id, namespace, policy: '/all', ...(budget && { budget }) });
    const approvals = [ask('1', 'a', 'x'), ask('2', 'a', 'x'), ask('3', 'a', 'y'), ask('4', 'b', 'x')];
    const answered = async (view: string) => {
      const { root, acts } = await startPage({ approvals });
      const { blocked } = await root.send<AgentReply | Overview>(view);
      await root.post(`answers/${[blocked].flat()[0]?.id}`, { allow: true });
      return acts.answers.map(({ id }) => id).join('');
    };
    const views = ['agents/x?namespace=a', 'overview?namespace=a', 'overview'];
    expect(await Promise.all(views.map(answered))).toEqual(['12', '123', '1234']);
  });

  it('a duplicate stop is rejected, undoing a resume restores the stop, and undoing an old stop does not lift a later one', async () => {
    const { root, as, clock, world } = await startPage();
    const first = await as('ann').stop('a', 'x');
    expect(await root.stop('a', 'x')).toEqual({
      status: 409,
      detail: 'ann already stopped it at 14:30.',
    });
    const id = (await root.overview()).blocked[0]?.id;
    clock.advance(MINUTE);
    const resumed = await as('ann').resume(id);
    expect((await root.resume(id)).detail).toBe('ann already resumed it at 14:31.');
    await as('ann').undo(resumed);
    expect((await root.undo(first)).status).toBe(409);
    expect(world.state.stops).toMatchObject([{ by: 'ann (page)', reason: 'it loops' }]);
  });

  it.each([
    ['ask 👩‍💻 or 👨‍👩‍👧', 200],
    ['🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f} office', 200],
    ['نمی\u200cخواهم', 200],
    ['👩‍💻\u202e', 400],
    ['🏴\u{e0068}\u{e0069}\u{e007f} hidden text', 400],
    ['👩‍💻'.repeat(25), 400],
  ])('a stop with the reason %j gets %d', async (reason, status) => {
    const { root, world } = await startPage({});
    const reply = await root.post('stops', { on: { namespace: 'a', agent: 'x' }, reason });
    expect([reply.status ?? 200, world.state.stops[0]?.reason]).toEqual([
      status,
      status === 200 ? reason : undefined,
    ]);
  });

  it("a top-up goes to the row's key, not to a verified user's key with the same values", async () => {
    const { root, world } = await startPage({ limits: [budgetOf('x', '0')] });
    const [row] = (await root.send<LimitsReply>('limits')).limits;
    await root.post('extras', { limit: row?.id, amount: USD });
    expect(world.extras).toMatchObject([
      { kind: 'add', units: USD, by: 'root (page)', bucket: { key: ['trusted', '', 'x'] } },
    ]);
  });
});

describe('requests', () => {
  it('from anonymous users get the session status and no data', async () => {
    const { as, acts } = await startPage();
    const nobody = as('nobody');
    expect(await nobody.send('session')).toEqual({
      status: 200,
      name: null,
      mayRead: false,
      proof: 'sign-in',
    });
    const replies = await Promise.all([...VIEWS.map((view) => nobody.send(view)), nobody.stop('a', 'x')]);
    expect([new Set(replies.map(({ status }) => status)), acts.stops]).toEqual([new Set([401]), []]);
    const [signedIn, signedOut] = [
      await sendCall(nobody.url('session'), '{"token":"t"}', { 'content-type': 'application/json' }),
      await fetch(nobody.url('session'), { method: 'DELETE' }),
    ];
    expect([signedIn, signedOut].map(({ headers }) => headers.get('set-cookie'))).toEqual([
      'session=t',
      'session=',
    ]);
    expect((await nobody.post('session', { token: 'wrong' })).status).toBe(401);
  });

  it('from a user without permissions get a permission error and end the session', async () => {
    const { root } = await startPage();
    const reply = await fetch(root.url('session'), { headers: { viewer: 'otto' } });
    expect([await reply.json(), reply.headers.get('set-cookie')]).toEqual([
      { status: 403, detail: 'Ask for a role.' },
      'session=',
    ]);
  });

  it('do not reach the data source if they cannot take effect', async () => {
    const { root, as, world } = await startPage({}, [sumOf('x', 1)]);
    expect((await root.send(`agents/${'x'.repeat(257)}`)).status).toBe(400);
    expect((await as('rita').post('answers/r-x', { allow: true })).status).toBe(403);
    expect([world.reads, world.queries]).toEqual([0, []]);
  });

  it('from other sites change nothing', async () => {
    const { root, acts, port } = await startPage();
    const foreign = [
      { 'content-type': 'text/plain' },
      ...['http://127.0.0.1:1', 'null'].map((origin) => ({ origin })),
      ...['cross-site', 'same-site'].map((site) => ({ 'sec-fetch-site': site })),
    ];
    const replies = await Promise.all(foreign.map((headers) => root.stop('a', 'x', headers)));
    replies.push(await root.post('session', { token: 't' }, { origin: 'null' }));
    expect([replies.map(({ status }) => status), acts.stops]).toEqual([[400, 403, 403, 403, 403, 403], []]);
    expect((await root.stop('a', 'x', { origin: `http://127.0.0.1:${port}` })).status).toBe(200);
    expect(
      (await root.stop('a', 'y', { origin: 'https://proxy.example', 'sec-fetch-site': 'same-origin' }))
        .status,
    ).toBe(200);
  });

  it('get an error with a suggested fix if they are invalid', async () => {
    const { root, acts } = await startPage({ approvals: [requestOf('x')] });
    const on = { namespace: 'a', agent: 'x' };
    const cases: [string, unknown, number, string][] = [
      ['rows?by=pod', undefined, 400, '"by"'],
      ['rows?order=x', undefined, 400, '"order"'],
      ['limits?after=-1', undefined, 400, '"after"'],
      ['overview?timeZone=Mars', undefined, 400, '"timeZone"'],
      ['agents/%', undefined, 400, '%25'],
      ['agents/nobody', undefined, 404, 'No agent'],
      ['stops', undefined, 404, 'Route not found'],
      ['stops', [], 400, 'JSON object'],
      ['stops', { on: { ...on, agent: '*' } }, 400, '"on"'],
      ['stops', { on, until: '2020-01-01T00:00:00Z' }, 400, '"until"'],
      ['stops', { on, reason: 'a\nb' }, 400, '"reason"'],
      ['stops', { on, reason: 'x'.repeat(70_000) }, 413, 'at most'],
      ['answers/r-x', { allow: 'yes' }, 400, '"allow"'],
      ['answers/r-x', { allow: true, amount: 0.5 }, 400, '"amount"'],
      ['extras', { limit: 'x', amount: 1 }, 404, 'limit no longer exists'],
      ['undo', { undo: 'x' }, 400, '"undo"'],
    ];
    for (const [path, body, status, words] of cases)
      expect(await (body === undefined ? root.send(path) : root.post(path, body))).toEqual({
        status,
        detail: expect.stringContaining(words),
      });
    expect([acts.stops, acts.answers]).toEqual([[], []]);
  });

  it('get a same-origin content security policy, and 304 for unchanged data', async () => {
    const { root } = await startPage();
    const get = (etag: string) =>
      fetch(root.url('rows'), { headers: { viewer: 'root', 'if-none-match': etag } });
    const { headers, status } = await get('"other"');
    expect([status, (await get(`W/${headers.get('etag')}`)).status]).toEqual([200, 304]);
    expect(headers.get('content-security-policy')).toMatch(
      /^default-src 'none'; script-src 'self'; .* frame-ancestors 'none'$/,
    );
  });

  it('get 304 for an overview in which only the current time has changed', async () => {
    const sums = [sumOf('x', 1)];
    const { root, clock } = await startPage({}, sums);
    const get = (etag = '') =>
      fetch(root.url('overview'), { headers: { viewer: 'root', 'if-none-match': etag } });
    const etag = (await get()).headers.get('etag') ?? '';
    clock.advance(2_000);
    expect((await get(etag)).status).toBe(304);
    sums.push(sumOf('x', 1));
    clock.advance(2_000);
    expect(await (await get(etag)).json()).toMatchObject({ at: '2026-12-14T14:30:04.000Z' });
  });

  it("for Activity and an agent's view succeed despite a record with an invalid timestamp", async () => {
    const answers = [9e15, NOW].map((answeredMs) => requestOf('x', { state: 'used', answeredMs }));
    const { root } = await startPage({ agents: [agentOf('x')] }, [], { answers });
    for (const view of ['activity', 'agents/x'])
      expect(await root.send(view)).toMatchObject({ acts: [{ at: '2026-12-14T14:30:00.000Z' }] });
  });

  it('get an uncached error when the data source fails', async () => {
    const { root, source } = await startPage();
    const { state } = source;
    source.state = () => Promise.reject(new Problem('UNAVAILABLE', 'etcd does not answer'));
    expect(await root.overview()).toEqual({ status: 503, detail: 'etcd does not answer' });
    source.state = state;
    expect((await root.overview()).status).toBe(200);
  });
});

it.each(['dist/web/server/page-server.js', 'dist/cli/main.js', 'web/server/page-server.ts'])(
  "serves only the web UI's files from %s",
  async (module) => {
    const folder = temporaryFolder();
    const files = createPageFiles(pathToFileURL(join(folder, module)).href);
    await expect(files('/')).rejects.toThrow('make build');
    mkdirSync(join(folder, 'dist/dashboard'), { recursive: true });
    writeFileSync(join(folder, 'dist/dashboard/index.html'), 'page');
    expect(await files('/')).toMatchObject({
      body: 'page',
      headers: { 'content-type': 'text/html; charset=utf-8' },
    });
    expect(files('/../dashboard/index.html')).toBeUndefined();
  },
);

it('evicts the least recently used cached responses', async () => {
  const kept = new AsyncCache<string>(4, ({ length }) => length);
  const made: string[] = [];
  for (const key of ['aa', 'bb', 'aa', 'cc', 'aa', 'bb'])
    await kept.get(key, {}, async () => {
      made.push(key);
      return key;
    });
  expect(made).toEqual(['aa', 'bb', 'cc', 'bb']);
});
