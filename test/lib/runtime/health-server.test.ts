import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  createHealthServer,
  type HealthServer,
  type ReadinessCheck,
} from '../../../lib/runtime/health-server.ts';
import { createRawClients, requestHead } from '../../sidecar/front-ends/http/raw-client.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';

let clock: VirtualClock;
let checks: ReadinessCheck[];
let scrape: () => Promise<string>;
let errors: unknown[];
let server: HealthServer;

beforeEach(async () => {
  clock = new VirtualClock();
  checks = [{ name: 'policies', ok: true, detail: 'revision 12 is in force' }];
  scrape = () => Promise.resolve('# HELP x X\n');
  errors = [];
  server = await createHealthServer({
    host: '127.0.0.1',
    port: 0,
    readiness: () => checks,
    scrape: () => scrape(),
    views: { '/v1/things': () => ({ things: 2 }) },
    actions: { '/v1/take': async (query) => ({ taken: query.get('what') }) },
    clock,
    onError: (error) => errors.push(error),
  });
});

afterEach(async () => {
  await server.close(0);
});

const connect = createRawClients();

function get(path: string, init: RequestInit = {}): Promise<Response> {
  return fetch(`http://127.0.0.1:${server.port}${path}`, init);
}

describe('a read-only admin route', () => {
  it('is served as JSON to local clients', async () => {
    const answer = await get('/v1/things');
    expect([answer.status, await answer.json()]).toEqual([200, { things: 2 }]);
  });

  it.each([
    ['a page that uses DNS rebinding', 'GET /v1/things HTTP/1.1\r\nHost: evil.example\r\n\r\n'],
    ['a cross-site page', requestHead('GET /v1/things', ['Origin: https://evil.example'])],
  ])('is not served to %s', async (_who, request) => {
    const client = connect(server.port);
    await client.send(request);
    expect((await client.answer()).status).toBe(403);
  });
});

describe('an admin action', () => {
  it('runs on a POST from a local client and returns JSON', async () => {
    const answer = await get('/v1/take?what=one%20thing', { method: 'POST' });
    expect([answer.status, await answer.json()]).toEqual([200, { taken: 'one thing' }]);
    const read = await get('/v1/take?what=one');
    expect([read.status, read.headers.get('allow')]).toEqual([405, 'POST']);
  });

  it('is rejected for cross-site requests', async () => {
    const client = connect(server.port);
    await client.send(requestHead('POST /v1/take', ['Origin: https://evil.example', 'Content-Length: 0']));
    expect((await client.answer()).status).toBe(403);
  });
});

describe('the health port', () => {
  it.each([
    { path: '/healthz', status: 200, type: 'text/plain; charset=utf-8', body: 'ok\n' },
    { path: '/healthz?verbose=1', status: 200, type: 'text/plain; charset=utf-8', body: 'ok\n' },
    {
      path: '/metrics',
      status: 200,
      type: 'text/plain; version=0.0.4; charset=utf-8',
      body: '# HELP x X\n',
    },
    {
      path: '/readyz',
      status: 200,
      type: 'application/jsonl; charset=utf-8',
      body: '{"name":"policies","ok":true,"detail":"revision 12 is in force"}\n',
    },
  ])('responds to $path with $status', async ({ path, status, type, body }) => {
    const answer = await get(path);
    expect([answer.status, answer.headers.get('content-type'), await answer.text()]).toEqual([
      status,
      type,
      body,
    ]);
    expect(answer.headers.get('cache-control')).toBe('no-store');
    const head = await get(path, { method: 'HEAD' });
    expect([head.status, head.headers.get('content-length'), await head.text()]).toEqual([
      status,
      String(Buffer.byteLength(body)),
      '',
    ]);
  });

  it('reports not ready while any check fails, and names that check', async () => {
    checks = [...checks, { name: 'shutdown', ok: false, detail: 'the process "stops"' }];
    const answer = await get('/readyz');
    expect(answer.status).toBe(503);
    const lines = (await answer.text()).trimEnd().split('\n');
    expect(lines.map((line) => JSON.parse(line))).toEqual(checks);
  });

  it('reports ready when only an advisory check fails, and includes that failure', async () => {
    checks = [...checks, { name: 'owners', ok: false, detail: 'one is missing', advisory: true }];
    const answer = await get('/readyz');
    expect(answer.status).toBe(200);
    expect(await answer.text()).toContain(
      '{"name":"owners","ok":false,"detail":"one is missing","advisory":true}',
    );
  });

  it.each(['/', '/metrics/', '/v1/limits', '/openai/v1/chat/completions', '/healthz/../admin', '//metrics'])(
    'returns 404 for %s',
    async (path) => {
      const answer = await get(path);
      expect(answer.status).toBe(404);
      expect(await answer.text()).toContain('/healthz, /readyz, /metrics');
    },
  );

  it.each(['POST', 'PUT', 'DELETE', 'OPTIONS', 'PATCH'])('rejects %s', async (method) => {
    const answer = await get('/metrics', { method });
    expect([answer.status, answer.headers.get('allow')]).toEqual([405, 'GET, HEAD']);
  });

  it('returns 500 when a scrape fails, reports the error, and keeps serving', async () => {
    const failure = new Error('broken gauge');
    scrape = () => Promise.reject(failure);
    const answer = await get('/metrics');
    expect([answer.status, await answer.text()]).toEqual([
      500,
      'failed to read the requested data; see the log for details\n',
    ]);
    expect(errors).toEqual([failure]);
    scrape = () => Promise.resolve('');
    expect((await get('/metrics')).status).toBe(200);
  });

  it('caches metrics for ten times as long as they took to collect', async () => {
    let scrapes = 0;
    scrape = () => {
      clock.advance(20);
      scrapes += 1;
      return Promise.resolve(`scrape ${scrapes}\n`);
    };
    const texts: string[] = [];
    for (const waitMs of [0, 0, 199, 1]) {
      clock.advance(waitMs);
      texts.push(await (await get('/metrics')).text());
    }
    expect(texts).toEqual(['scrape 1\n', 'scrape 1\n', 'scrape 1\n', 'scrape 2\n']);
  });

  it('caches metrics for at most one second, even after a slow scrape', async () => {
    let scrapes = 0;
    scrape = () => {
      clock.advance(3_000);
      scrapes += 1;
      return Promise.resolve(`scrape ${scrapes}\n`);
    };
    const texts: string[] = [];
    for (const waitMs of [0, 999, 1]) {
      clock.advance(waitMs);
      texts.push(await (await get('/metrics')).text());
    }
    expect(texts).toEqual(['scrape 1\n', 'scrape 1\n', 'scrape 2\n']);
  });

  it('names the address in the error if it fails to bind', async () => {
    const options = { host: '127.0.0.1', readiness: () => checks, scrape, clock, onError: () => {} };
    await expect(createHealthServer({ ...options, port: server.port })).rejects.toMatchObject({
      code: 'UNAVAILABLE',
      message: expect.stringContaining(`127.0.0.1:${server.port}`),
    });
  });
});

describe('the health server', () => {
  async function answerTo(request: string): Promise<string> {
    const client = connect(server.port);
    await client.send(request);
    await client.closed;
    return client.text();
  }

  it.each([
    {
      what: 'headers beyond 8 KiB',
      request: `GET /healthz HTTP/1.1\r\nHost: x\r\nA: ${'a'.repeat(9_000)}\r\n\r\n`,
      status: 431,
    },
    {
      what: 'a body',
      request: 'GET /healthz HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello',
      status: 400,
    },
    {
      what: 'a chunked body',
      request: 'GET /healthz HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n',
      status: 400,
    },
    { what: 'non-HTTP data', request: 'hello\r\n\r\n', status: 400 },
    { what: 'an invalid path', request: 'GET * HTTP/1.1\r\nHost: x\r\n\r\n', status: 404 },
  ])('responds to $what with $status and closes the connection', async ({ request, status }) => {
    expect(await answerTo(request)).toMatch(
      new RegExp(`^HTTP/1.1 ${status} [^]*\\r\\nconnection: close\\r\\n`, 'i'),
    );
  });

  it('disconnects a client that requests a tunnel', async () => {
    expect(await answerTo('CONNECT example.com:443 HTTP/1.1\r\nHost: x\r\n\r\n')).toBe('');
  });

  it('stays reachable when one client opens too many connections', async () => {
    for (let n = 0; n < 140; n += 1) {
      const client = connect(server.port);
      await client.send(requestHead('GET /healthz'));
      // A connection over the limit is closed without a response.
      await client.answer().catch(() => undefined);
    }
    await expect.poll(async () => (await get('/healthz')).status).toBe(200);
  });
});

describe('closing the health port', () => {
  it('does not wait for idle connections', async () => {
    const idle = connect(server.port);
    await idle.send(requestHead('GET /healthz'));
    await idle.answer();
    const closed = server.close(3_600_000);
    await idle.send(requestHead('GET /healthz'));
    await expect(idle.answer()).rejects.toThrow();
    await closed;
    await expect(get('/healthz')).rejects.toThrow();
  });

  it('waits for an in-flight response', async () => {
    let finish = (_: string): void => {};
    const asked = new Promise<void>((resolve) => {
      scrape = () => {
        resolve();
        return new Promise((done) => {
          finish = done;
        });
      };
    });
    const answer = get('/metrics');
    await asked;
    const closed = server.close(60_000);
    finish('last\n');
    const answered = await answer;
    expect([await answered.text(), answered.headers.get('connection')]).toEqual(['last\n', 'close']);
    await closed;
  });

  it('finishes within the grace period despite hung responses and silent clients', async () => {
    const silent = connect(server.port);
    await once(silent.socket, 'connect');
    const asked = new Promise<void>((resolve) => {
      scrape = () => {
        resolve();
        return new Promise(() => {});
      };
    });
    const answer = get('/metrics').catch((error: unknown) => error);
    await asked;
    await server.close(20);
    expect(await answer).toBeInstanceOf(Error);
  });

  it('is idempotent', async () => {
    await Promise.all([server.close(10), server.close(10)]);
    await server.close(10);
  });
});
