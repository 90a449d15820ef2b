// The API client's wire protocol, tested over plain HTTP.

import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ApiClient, type WatchEvent } from '../../../../operator/kube/api/api-client.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';

let folder: Folder;
beforeEach(() => {
  folder = createFolder({ ca: '', token: 'first\n' });
});
afterEach(() => folder.remove());

/** Opens a client to a server with this request handler. */
async function open(answer: RequestListener, silenceMs?: number): Promise<ApiClient> {
  // Like the API server, it does not announce how long it keeps an idle connection.
  const server = createServer({ keepAliveTimeout: 0 }, answer).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const kubeApi = new URL(`http://127.0.0.1:${port}`);
  const files = { kubeCa: folder.pathOf('ca'), kubeToken: folder.pathOf('token') };
  const client = await ApiClient.open({ kubeApi, ...files }, silenceMs);
  onTestFinished(async () => {
    await client.close();
    server.close();
  });
  return client;
}

async function watch(client: ApiClient, told: WatchEvent[] = []): Promise<WatchEvent[]> {
  for await (const event of client.watch('/api/v1/pods', {}, new AbortController().signal)) told.push(event);
  return told;
}

const EVENTS: readonly WatchEvent[] = [
  { type: 'ADDED', object: { note: 'two\u2028lines, größer, 日本' } },
  { type: 'DELETED', object: {} },
];
const LINES = Buffer.from(EVENTS.map((event) => `${JSON.stringify(event)}\n`).join(''));

describe('a watch', () => {
  it('delivers complete events regardless of packet boundaries', async () => {
    let at = 0;
    const client = await open((_, response) => {
      response.write(LINES.subarray(0, at), () => setImmediate(() => response.end(LINES.subarray(at))));
    });
    for (at = 1; at < LINES.length; at++) expect(await watch(client)).toEqual(EVENTS);
  });

  it('reports a broken connection and discards the partial event', async () => {
    const told: WatchEvent[] = [];
    const client = await open(async (_, response) => {
      response.write(LINES.subarray(0, -2));
      await until(
        () => told.length,
        (count) => count > 0,
      );
      response.destroy();
    });
    await expect(watch(client, told)).rejects.toThrow();
    expect(told).toEqual(EVENTS.slice(0, 1));
  });

  it('fails after being idle for too long', async () => {
    const client = await open((_, response) => response.write(LINES), 50);
    await expect(watch(client)).rejects.toThrow(/timeout/i);
  });
});

describe('a request', () => {
  it.each([
    [401, 'UNAUTHENTICATED'],
    [404, 'NOT_FOUND'],
    [409, 'CONFLICT'],
    [410, 'UNAVAILABLE'],
    [429, 'EXHAUSTED'],
    [500, 'UNAVAILABLE'],
  ])("rejects on status %s with the code %s and the API server's message", async (status, code) => {
    const client = await open((_, response) => {
      response.writeHead(status).end(JSON.stringify({ kind: 'Status', message: 'its words' }));
    });
    const sent = client.send({ method: 'GET', path: '/api/v1/pods' });
    await expect(sent).rejects.toMatchObject({ code, message: 'API server error: its words' });
  });

  it('uses the new token as soon as the old one is rejected', async () => {
    const client = await open(({ headers }, response) => {
      response.writeHead(headers.authorization === 'Bearer second' ? 200 : 401).end('{}');
    });
    const ask = () => client.send({ method: 'GET', path: '/api/v1/pods' });
    await expect(ask()).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
    folder.write('token', 'second');
    expect(await ask()).toEqual({});
  });

  it.each(['POST', 'PUT', 'PATCH', 'DELETE'] as const)(
    'preserves every request and response field for %s',
    async (method) => {
      const client = await open((request, response) => request.pipe(response));
      const metadata = { name: 'a', creationTimestamp: '2026-01-02T03:04:05Z', ofNextYear: 1 };
      for (const type of [
        { apiVersion: 'v1', kind: 'Secret' },
        { apiVersion: 'admissionregistration.k8s.io/v1', kind: 'MutatingWebhookConfiguration' },
        { apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy' },
      ]) {
        const body = { ...type, metadata, ofNextYear: { too: true } };
        expect(await client.send({ method, path: '/api/v1/things/a', body })).toEqual(body);
      }
    },
  );

  it('writes a status by server-side apply, with flyball as the field manager', async () => {
    const client = await open(({ method, url, headers }, response) => {
      response.end(JSON.stringify({ said: [method, url, headers['content-type'], headers['user-agent']] }));
    });
    expect((await client.apply('/api/v1/things/a/status', {})).said).toEqual([
      ...['PATCH', '/api/v1/things/a/status?fieldManager=flyball&force=true'],
      ...['application/apply-patch+yaml', 'flyball'],
    ]);
  });
});

describe('requests and watches', () => {
  it('reuse connections: 200 requests, 4 at a time, use at most 8', async () => {
    const sockets = new Set<unknown>();
    const client = await open(({ socket }, response) => {
      sockets.add(socket);
      response.end('{}\n');
    });
    const send = () => client.send({ method: 'GET', path: '/api/v1/pods' });
    for (let round = 0; round < 50; round++) await Promise.all([send(), send(), send(), watch(client)]);
    expect(sockets.size).toBeLessThanOrEqual(8);
  });

  it('keep a connection from one reconciliation to the next', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const sockets = new Set<unknown>();
    const client = await open(({ socket }, response) => {
      sockets.add(socket);
      response.end('{}\n');
    });
    for (let round = 0; round < 3; round++) {
      await client.send({ method: 'GET', path: '/api/v1/pods' });
      await vi.advanceTimersByTimeAsync(10_000);
    }
    expect(sockets.size).toBe(1);
  });
});

describe('when the API server is busy, the client', () => {
  /** Rejects the first request, and records when each request arrives. */
  function busyOnce(status: number, headers: Readonly<Record<string, string>>, timesMs: number[] = []) {
    return open((_, response) => {
      if (timesMs.push(performance.now()) === 1) response.writeHead(status, headers);
      response.end('{}\n');
    });
  }

  it.each([
    ['request', 429, (client: ApiClient) => client.send({ method: 'POST', path: '/api/v1/pods', body: {} })],
    ['request', 503, (client: ApiClient) => client.send({ method: 'GET', path: '/api/v1/pods' })],
    ['watch', 429, watch],
  ])('retries a %s after status %s, no sooner than Retry-After', async (_what, status, ask) => {
    const timesMs: number[] = [];
    await ask(await busyOnce(status, { 'retry-after': '2' }, timesMs));
    const [firstMs = 0, secondMs = 0] = timesMs;
    expect(secondMs - firstMs).toBeGreaterThan(1_990);
  });

  it('retries requests that can wait, even without Retry-After', async () => {
    const client = await busyOnce(429, {});
    const waitsMs: number[] = [];
    const send = () => client.send({ method: 'GET', path: '/api/v1/pods' });
    expect(await client.withUnlimitedRetries(send, (waitMs) => waitsMs.push(waitMs))).toEqual({});
    expect(waitsMs).toEqual([1_000]);
  });

  it('stops waiting once it is closed', async () => {
    const client = await busyOnce(429, { 'retry-after': '300' });
    const send = () => client.send({ method: 'GET', path: '/api/v1/pods' });
    await expect(client.withUnlimitedRetries(send, () => void client.close())).rejects.toMatchObject({
      code: 'EXHAUSTED',
    });
  });
});
