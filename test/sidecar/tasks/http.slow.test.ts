import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';
import { readMetric } from '../front-ends/http/books.ts';
import { DEAD_UPSTREAM } from '../governed.ts';
import { createState, startRecorder, startTaskSidecar, startWorld, taskPolicy } from './world.ts';

useVirtualTime();

const KEY = { 'idempotency-key': '"k1"' };
const PATIENT = { prefer: 'respond-async, wait=50' };
const onePer = (window: string, terms = 'after: 0s') => ({
  policies: taskPolicy({
    limits: [`{name: few, unit: ToolCalls, rates: [{limit: 1, window: ${window}}], onLimit: {action: Deny}}`],
    terms,
  }),
});

describe('the task lifecycle over HTTP', () => {
  test('a long-running tool call returns 202, and the task has its result', async () => {
    const { tool, submit, get, ended, expectNothingOpen } = await startWorld({
      policies: taskPolicy({ terms: 'after: 20ms' }),
    });
    const { status, headers, task } = await submit({ prefer: 'respond-async, return=minimal' });
    expect([status, headers.get('location'), headers.get('retry-after')]).toEqual([
      202,
      task.links.self,
      '1',
    ]);
    expect(task).toMatchObject({
      status: 'running',
      durable: false,
      statusMessage: expect.stringMatching(/lost if Flyball restarts/),
    });
    const unchanged = { 'if-none-match': (await get(task.links.self)).headers.get('etag') ?? '' };
    expect((await get(task.links.self, unchanged)).status).toBe(304);
    const polling = ended(task);
    const call = await tool.call();
    expect([call.body, call.headers.prefer]).toEqual(['{"year":2026}', 'return=minimal']);
    call.response.writeHead(201).end('done');
    expect(await polling).toMatchObject({
      status: 'succeeded',
      executed: true,
      result: { status: 201, body: 'done' },
    });
    expect((await get(task.links.self, unchanged)).status).toBe(200);
    await expectNothingOpen();
  });

  test.each([
    ['that does not request a task', { prefer: '' }, 'report', 4],
    ['to another tool', {}, 'search', 4],
    ['that finishes in time', PATIENT, 'report', 4],
    ['that finishes in time with a result too large for a task', PATIENT, 'report', 20_000_000],
  ])('a call %s gets a normal response and creates no task', async (_, headers, name, bytes) => {
    const { tool, submit, get, expectNothingOpen } = await startWorld();
    const answer = submit(headers, '{}', name);
    (await tool.call()).response.writeHead(200, { 'x-own': '1' }).end('x'.repeat(bytes));
    expect([(await answer).body.length, (await answer).headers.get('x-own')]).toEqual([bytes, '1']);
    await expectNothingOpen();
    expect((await get('/v1/tasks')).tasks).toEqual([]);
  });

  test('a subscriber receives the task immediately and again on completion', async () => {
    const { tool, submit, url } = await startWorld();
    const events = await fetch(url + (await submit()).task.links.events);
    (await tool.call()).response.writeHead(500).end('no');
    expect(await events.text()).toMatch(/^data: .*"running".*\n\ndata: .*"tool_failed".*"body":"no".*\n\n$/);
  });

  test('cancelling aborts the call and is idempotent', async () => {
    const { tool, submit, cancel, expectNothingOpen } = await startWorld();
    const { task } = await submit();
    const { response } = await tool.call();
    const first = (await cancel(task)).task;
    expect(first).toMatchObject({ status: 'cancelled', executed: null });
    await idle();
    expect(response.destroyed).toBe(true);
    expect((await cancel(task)).task).toEqual(first);
    await expectNothingOpen();
  });

  test("other agents and users cannot see a caller's tasks", async () => {
    const { submit, get, cancel } = await startWorld();
    const { task } = await submit(KEY);
    const eve = { 'flyball-user': 'eve' };
    const answers = [
      get(`/@other${task.links.self}`),
      get(task.links.events, eve),
      cancel(task, eve),
      get('/v1/tasks/x'),
    ];
    expect((await Promise.all(answers)).map(({ status }) => status)).toEqual([404, 404, 404, 404]);
    expect((await submit({ ...KEY, ...eve })).task.taskId).not.toBe(task.taskId);
    expect((await get('/v1/tasks')).tasks).toMatchObject([{ taskId: task.taskId, status: 'running' }]);
  });

  test('another run of the same agent can fetch the task', async () => {
    const { submit, get } = await startWorld();
    const { task } = await submit();
    expect((await get('/run/later/v1/tasks')).tasks).toMatchObject([{ taskId: task.taskId }]);
  });

  test('fetching a missing result explains that the task is still running or was cancelled', async () => {
    const { submit, get, cancel } = await startWorld();
    const { task } = await submit();
    const running = { status: 404, detail: expect.stringMatching(/still running.*Prefer: wait=N/) };
    expect(await get(task.links.result)).toMatchObject(running);
    await cancel(task);
    expect((await get(task.links.result)).body).toContain('has no result');
  });

  test('a large result is served at a link, and a result over 8 MiB fails the task', async () => {
    const { tool, submit, get, ended } = await startWorld();
    const { task } = await submit();
    (await tool.call()).response.end('x'.repeat(1_000_000));
    expect((await ended(task)).result).not.toHaveProperty('body');
    expect((await get(task.links.result)).body).toHaveLength(1_000_000);
    const huge = await submit();
    (await tool.call(1)).response.end(Buffer.alloc(9_000_000));
    expect(await ended(huge.task)).toMatchObject({
      status: 'failed',
      reason: 'RESULT_TOO_LARGE',
      executed: true,
    });
  });

  test('a binary result is served unchanged at its link', async () => {
    const { tool, submit, ended, url } = await startWorld();
    const { task } = await submit();
    const bytes = Buffer.from([0xff, 0, 1]);
    const headers = { 'content-type': 'image/png', 'content-encoding': 'gzip' };
    (await tool.call()).response.writeHead(200, headers).end(gzipSync(bytes));
    expect((await ended(task)).result).not.toHaveProperty('body');
    const result = await fetch(url + task.links.result);
    expect([result.headers.get('content-type'), Buffer.from(await result.arrayBuffer())]).toEqual([
      'image/png',
      bytes,
    ]);
  });

  test('a failed task reports whether the tool may have run', async () => {
    const { tool, submit, ended } = await startWorld();
    const { task } = await submit();
    (await tool.call()).response.destroy();
    expect(await ended(task)).toMatchObject({ status: 'failed', executed: null });
    const dead = await startTaskSidecar(DEAD_UPSTREAM);
    expect(await dead.ended((await dead.submit()).task)).toMatchObject({ status: 'failed', executed: false });
  });

  test('an expired task returns 410', async () => {
    const { submit, cancel, get } = await startWorld(onePer('1s', 'after: 0s, resultTTL: 1s'));
    const { task } = await submit();
    await cancel(task);
    await advance(1_000);
    expect((await get(task.links.self)).status).toBe(410);
  });

  test('bad input is denied before any call is made', async () => {
    const { tool, submit, send } = await startWorld();
    expect((await submit({ 'idempotency-key': 'k'.repeat(256) })).status).toBe(400);
    expect((await submit({}, 'x'.repeat(4 * 2 ** 20 + 1))).status).toBe(413);
    expect((await send('/v1/tasks/x', { method: 'DELETE' })).body).toContain('ID:cancel');
    expect(tool.calls).toHaveLength(0);
  });

  test('abandoned calls and subscriptions leak nothing', async () => {
    const tool = await startRecorder((response) => response.write('begun'));
    const { url, submit, cancel, get, expectNothingOpen } = await startTaskSidecar(tool.url);
    const { task } = await submit();
    const leaving = new AbortController();
    const { signal } = leaving;
    for (let at = 0; at < 20; at++) {
      fetch(`${url}/upstream/tools/report`, { headers: PATIENT, signal }).catch(() => undefined);
      await fetch(url + task.links.events, { signal });
    }
    await tool.call(20);
    leaving.abort();
    await cancel(task);
    await expectNothingOpen();
    expect((await get('/v1/tasks')).tasks).toHaveLength(1);
  });

  test('open tasks use bounded memory and release it', async () => {
    const { submit, cancel, metrics } = await startWorld(onePer('1m'));
    const large = (key: number) => submit({ 'idempotency-key': `${key}` }, 'x'.repeat(4_000_000));
    const { task } = await large(0);
    for (let key = 1; key < 8; key++) await large(key);
    const denied = await large(8);
    expect(denied).toMatchObject({ status: 429, flyball: { reason: 'TOO_MANY_TASKS', action: 'wait' } });
    expect(Number(denied.headers.get('retry-after-ms'))).toBeGreaterThanOrEqual(1_000);
    expect(
      await readMetric({ metrics }, 'flyball_capacity_denials_total', { reason: 'TOO_MANY_TASKS' }),
    ).toBe(1);
    await cancel(task);
    expect((await large(8)).status).toBe(202);
  });
});

describe('an idempotency key', () => {
  test('maps concurrent requests to one task that runs once', async () => {
    const { tool, submit, ended } = await startWorld(onePer('1h'));
    const answers = await Promise.all(Array.from({ length: 20 }, () => submit(KEY)));
    (await tool.call()).response.end('done');
    const again = await submit(KEY);
    expect(new Set([...answers, again].map(({ task }) => task.taskId)).size).toBe(1);
    expect(again.headers.get('idempotency-replayed')).toBe('true');
    expect((await ended(again.task)).status).toBe('succeeded');
    expect((await submit(KEY)).body).toContain('[TASK_ENDED ');
    expect((await submit(KEY, '{"year":1}')).status).toBe(422);
    expect(tool.calls).toHaveLength(1);
  });

  test('keeps a call running after a disconnect that would otherwise abort it', async () => {
    const { tool, send, submit, ended } = await startWorld();
    const leaving = new AbortController();
    for (const [at, key] of [KEY, {}].entries()) {
      const init = { method: 'POST', headers: { ...PATIENT, ...key }, body: '{}', signal: leaving.signal };
      send('/upstream/tools/report', init).catch(() => undefined);
      await tool.call(at);
    }
    leaving.abort();
    await idle();
    expect(tool.calls[1]?.response.destroyed).toBe(true);
    (await tool.call()).response.end('done');
    expect((await ended((await submit(KEY, '{}')).task)).result?.body).toBe('done');
  });

  test('stays bound to its task after a denial if a retry has already received the task id', async () => {
    const limits = ['{name: one, unit: Concurrency, max: 1, onLimit: {action: Deny}}'];
    const { submit, get, change, ended } = await startWorld({ policies: taskPolicy({ limits }) });
    await submit();
    const first = submit({ ...KEY, ...PATIENT });
    await idle();
    expect((await get('/v1/tasks')).tasks).toHaveLength(2);
    const { task } = await submit(KEY);
    change(taskPolicy({ limits: ['{name: none, unit: Concurrency, max: 0}'] }));
    expect((await first).status).toBe(403);
    expect(await ended(task)).toMatchObject({ status: 'rejected', executed: false });
  });

  test('can be reused after a denial', async () => {
    const { tool, submit } = await startWorld();
    expect((await submit(KEY, '{}', 'delete_all')).status).toBe(403);
    expect(tool.calls).toHaveLength(0);
    expect((await submit(KEY)).status).toBe(202);
  });

  test('can be reused if the server rejected the credentials', async () => {
    const tool = await startRecorder((response) =>
      response.writeHead(response.req.headers.authorization === 'new' ? 200 : 401).end(),
    );
    const { submit, ended } = await startTaskSidecar(tool.url);
    expect((await submit({ ...KEY, ...PATIENT })).status).toBe(401);
    expect((await submit({ ...KEY, ...PATIENT, authorization: 'new' })).status).toBe(200);
    expect(await ended((await submit()).task)).toMatchObject({
      status: 'failed',
      reason: 'UPSTREAM_DENIED',
      executed: false,
    });
  });

  test.each([303, 307])('survives a %i redirect, and its call still runs only once', async (status) => {
    const tool = await startRecorder((response) =>
      response.req.url === '/report'
        ? response.writeHead(status, { location: '/new' }).end()
        : response.end('done'),
    );
    const { submit } = await startTaskSidecar(tool.url);
    expect(await submit({ ...KEY, ...PATIENT })).toMatchObject({ status: 200, body: 'done' });
    expect((await submit({ ...KEY, ...PATIENT })).task.status).toBe('succeeded');
    expect(tool.calls.filter(({ response }) => response.req.url === '/new')).toHaveLength(1);
  });

  test('has its task marked as executed when the caller abandons a response that is too large to store', async () => {
    const { tool, url, submit, ended } = await startWorld();
    const answer = fetch(`${url}/upstream/tools/report`, { method: 'POST', headers: { ...KEY, ...PATIENT } });
    (await tool.call()).response.write(Buffer.alloc(9_000_000));
    await (await answer).body?.cancel();
    expect(await ended((await submit(KEY, '')).task)).toMatchObject({
      reason: 'RESULT_TOO_LARGE',
      executed: true,
    });
  });
});

describe('a throttled call', () => {
  test('is queued, and starts automatically when a slot is free', async () => {
    const limits = ['{name: one, unit: Concurrency, max: 1, onLimit: {action: Deny}}'];
    const { tool, submit, ended } = await startWorld({ policies: taskPolicy({ limits }) });
    await submit();
    const { task } = await submit();
    expect(task.status).toBe('queued');
    (await tool.call()).response.end('first');
    (await tool.call(1)).response.end('second');
    expect((await ended(task)).result?.body).toBe('second');
  });

  test('is neither run nor charged if it is cancelled while held', async () => {
    const limits = [
      '{name: one, unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}',
      '{name: two, unit: ToolCalls, budget: {limit: 2, period: Total}}',
    ];
    const { tool, submit, cancel } = await startWorld({ policies: taskPolicy({ limits }) });
    await submit();
    expect((await cancel((await submit()).task)).task).toMatchObject({
      status: 'cancelled',
      executed: false,
    });
    (await tool.call()).response.end();
    await submit({}, 'third');
    expect((await tool.call(1)).body).toBe('third');
  });

  test('gets a task immediately if the wait is long, and can be cancelled before it runs', async () => {
    const { submit, cancel } = await startWorld(onePer('30m', 'after: 10m'));
    await submit({ prefer: 'wait=0' });
    expect((await cancel((await submit()).task)).task).toMatchObject({
      status: 'cancelled',
      executed: false,
    });
  });

  test.each([
    ['Deny', 429],
    ['Hold, maxWait: 60s', 503],
  ])('is denied if its caller is still waiting when the sidecar stops (%s)', async (action, status) => {
    const limits = [
      `{name: few, unit: ToolCalls, rates: [{limit: 1, window: 55s}], onLimit: {action: ${action}}}`,
    ];
    const { submit, get, sidecar } = await startWorld({ policies: taskPolicy({ limits }) });
    await submit();
    const answer = submit({ prefer: 'wait=100' });
    await idle();
    expect((await get('/v1/tasks')).tasks.map(({ status }) => status)).toContain('queued');
    await sidecar.close();
    expect((await answer).status).toBe(status);
  });

  test('is denied if the wait is longer than resultTTL', async () => {
    const { submit } = await startWorld(onePer('1h', 'after: 0s, resultTTL: 1m'));
    await submit();
    expect((await submit()).status).toBe(429);
  });
});

test('a waiting caller gets the full result of a task that finishes within --grace', async () => {
  const { tool, submit, get, sidecar } = await startWorld({ settings: { grace: 50_000 } });
  const answer = submit({ ...KEY, ...PATIENT });
  const { response } = await tool.call();
  const [task] = (await get('/v1/tasks')).tasks;
  const events = await fetch(`http://127.0.0.1:${sidecar.port}${task?.links.events}`);
  const closed = sidecar.close();
  response.end('x'.repeat(7_000_000));
  expect((await answer).body).toHaveLength(7_000_000);
  expect(await events.text()).toContain('"succeeded"');
  await closed;
});

describe('with --state', () => {
  test('a sidecar records at shutdown which tasks had started', async () => {
    const options = { ...onePer('30m'), settings: { state: createState() } };
    const first = await startWorld(options);
    const [running, queued] = [await first.submit(), await first.submit()];
    await first.sidecar.close();
    const { ended } = await startWorld(options);
    expect(await ended(running.task)).toMatchObject({
      status: 'failed',
      reason: 'WORKER_LOST',
      durable: true,
    });
    expect(await ended(queued.task)).toMatchObject({ status: 'rejected', executed: false });
  });

  test('no credential, argument, key or user is stored, and the files are readable only by their owner', async () => {
    const state = createState();
    const { tool, submit, ended } = await startWorld({ settings: { state } });
    const headers = { authorization: 'canary', 'idempotency-key': 'canary', 'flyball-user': 'canary' };
    await submit(headers, '{"to":"canary"}', 'canary/report?q=canary');
    await tool.call();
    const { task } = await submit();
    (await tool.call(1)).response.writeHead(200, { 'set-cookie': 'canary' }).end('the result');
    await ended(task);
    const files = readdirSync(state).flatMap((name) => (name.startsWith('tasks') ? join(state, name) : []));
    const stored = files.map((file) => readFileSync(file, 'latin1')).join();
    expect([stored.includes('the result'), stored.includes('canary')]).toEqual([true, false]);
    for (const file of files) expect(statSync(file).mode & 0o077).toBe(0);
  });

  test('a corrupt task is dropped, and its idempotency key can be reused', async () => {
    const settings = { state: createState() };
    const first = await startWorld({ settings });
    await first.submit(KEY);
    await first.sidecar.close();
    const database = new DatabaseSync(join(settings.state, 'tasks.db'));
    database.exec('UPDATE task SET json = substr(json, 2)');
    database.close();
    expect((await (await startWorld({ settings })).submit(KEY)).status).toBe(202);
  });

  test('if storage fails, a call with an idempotency key is denied and one without runs normally', async () => {
    const state = createState();
    writeFileSync(join(state, 'tasks.db'), 'no database');
    const { tool, submit } = await startWorld({ settings: { state } });
    expect(await submit(KEY)).toMatchObject({
      status: 503,
      body: expect.stringContaining('flyball accept-loss'),
    });
    const answer = submit();
    const { body, response } = await tool.call();
    response.end(body);
    expect(await answer).toMatchObject({ status: 200, body: '{"year":2026}' });
  });
});
