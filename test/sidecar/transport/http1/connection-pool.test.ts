import { readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:https';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { closeServer } from '../../../../lib/runtime/close-server.ts';
import { listen } from '../../../../lib/runtime/listen.ts';
import { ConnectionPool, type PoolOptions } from '../../../../sidecar/transport/http1/connection-pool.ts';
import type { OutgoingRequest } from '../../../../sidecar/transport/http1/dispatcher.ts';
import { createAuthority } from '../../../certificate.ts';
import {
  createScriptedUpstream,
  type ScriptedCall,
  type ScriptedUpstream,
} from '../../front-ends/http/scripted-upstream.ts';
import { OK, POOL_OPTIONS, send } from './transfers.ts';

const okWith = (line: string): string => OK.replace('\r\n', `\r\n${line}\r\n`);
const KEPT = okWith('keep-alive: timeout=600');

let upstream: ScriptedUpstream;
let pool: ConnectionPool;
beforeEach(async () => {
  upstream = await createScriptedUpstream();
  usePool(upstream.url);
});
afterEach(async () => {
  await pool.destroy();
  await upstream.close();
});

function usePool(url: string, options: Partial<PoolOptions> = {}): void {
  pool = new ConnectionPool(new URL(url), { ...POOL_OPTIONS, ...options });
}

async function exchange(response = KEPT, request: Partial<OutgoingRequest> = {}): Promise<ScriptedCall> {
  const { ended } = send(pool, request);
  const call = await upstream.next();
  await call.write(response);
  expect(await ended).toMatch(/ end$/);
  await nextTurn();
  return call;
}

describe('a connection', () => {
  it('is reused, even after an unsolicited 100 Continue', async () => {
    await exchange(`HTTP/1.1 100 Continue\r\n\r\n${KEPT}`);
    expect((await exchange()).connection).toBe(1);
  });

  it.each([
    ['a response with Connection: close', okWith('Connection: x, Close'), {}],
    ['an HTTP/1.0 response', OK.replace('1.1', '1.0'), {}],
    ['a keep-alive timeout too short to rely on', okWith('Keep-Alive: timeout=2'), {}],
    ['extra bytes after the response', `${OK}x`, {}],
    ['a 204 that declares a body', 'HTTP/1.1 204\r\ncontent-length: 2\r\n\r\n', {}],
    ['HEAD', 'HTTP/1.1 200 OK\r\n\r\n', { method: 'HEAD' }],
    ['a GET with a body', OK, { method: 'GET', body: Buffer.from('x') }],
    ['a response before the end of the request', OK, { body: Buffer.alloc(64 * 1_024 * 1_024) }],
  ])('is not reused after %s', async (_name, response, request) => {
    await exchange(response, request);
    expect((await exchange()).connection).toBe(2);
  });

  it('is not reused beyond its maximum age, so that DNS is resolved again', async () => {
    usePool(upstream.url, { maxAgeMs: 0 });
    await exchange();
    expect((await exchange()).connection).toBe(2);
  });

  it('is not reused immediately after an abort, so that the upstream sees the aborted connection close first', async () => {
    const { transfer } = send(pool);
    await upstream.next();
    await exchange();
    transfer.abort();
    expect([(await exchange()).connection, (await exchange()).connection]).toEqual([3, 3]);
  });

  it('is reused only after a delay, in case the upstream closes it immediately after the response', async () => {
    const first = send(pool);
    (await upstream.next()).socket.end(KEPT);
    await first.ended;
    const second = send(pool);
    await (await upstream.next()).write(OK);
    expect(await second.ended).toBe('sent 200 ok end');
  });

  it("is closed before the upstream's idle timeout", async () => {
    // Freeze time a second before the upstream would close, so a pool that waits longer never closes.
    const uptime = vi.spyOn(process, 'uptime').mockReturnValue(0);
    onTestFinished(() => uptime.mockRestore());
    await exchange(okWith('keep-alive: timeout=30'));
    const call = await exchange(okWith('keep-alive: timeout=30'));
    expect(call.connection).toBe(1);
    uptime.mockReturnValue(29);
    await call.closed;
  });

  it('is closed on an unsolicited response', async () => {
    const call = await exchange();
    await call.write(OK);
    await call.closed;
  });
});

describe('a request whose keep-alive connection closes', () => {
  it.each([
    [OK, 'sent sent 200 ok end'],
    ['', 'sent sent CONNECTION_CLOSED'],
  ])('is retried once if it is a GET: %j', async (response, events) => {
    await exchange();
    const { ended } = send(pool, { method: 'GET' });
    (await upstream.next()).socket.resetAndDestroy();
    (await upstream.next()).socket.end(response);
    expect(await ended).toBe(events);
  });

  it.each([
    ['POST', ''],
    ['DELETE', ''],
    ['GET', 'HTTP/1.'],
  ])('is not retried: %s after %j', async (method, received) => {
    await exchange();
    const { ended } = send(pool, { method });
    (await upstream.next()).socket.end(received);
    expect(await ended).toBe('sent CONNECTION_CLOSED');
  });
});

describe('a TLS connection', () => {
  let server: Server;
  let port: number;
  let ca: string[];
  beforeAll(async () => {
    const authority = await createAuthority();
    const { keyFile, certFile } = await authority.issue('upstream', 'DNS:localhost');
    ca = [readFileSync(authority.certFile, 'utf8')];
    server = createServer(
      { key: readFileSync(keyFile), cert: readFileSync(certFile) },
      (request, response) => {
        const socket = request.socket as TLSSocket; // An HTTPS server's sockets are TLS sockets.
        const said = [socket.servername, socket.alpnProtocol, socket.isSessionReused() ? 'resumed' : 'new'];
        if (request.url === '/close') response.setHeader('connection', 'close');
        response.end(said.join(' '));
      },
    );
    server.keepAliveTimeout = POOL_OPTIONS.maxAgeMs;
    authority.remove();
    port = await listen(server, '127.0.0.1', 0);
  });
  afterAll(() => closeServer(server, 0));

  it('sends SNI, reuses its connection, and resumes the session on a new one', async () => {
    usePool(`https://localhost:${port}`, { ca });
    expect(await send(pool).ended).toBe('sent 200 localhost http/1.1 new end');
    await nextTurn();
    expect(await send(pool, { target: '/close' }).ended).toMatch(/ new end$/);
    expect(await send(pool).ended).toMatch(/ resumed end$/);
  });

  it('never sends to a server whose certificate is for another name', async () => {
    usePool(`https://127.0.0.1:${port}`, { ca });
    for (const attempt of ['first', 'second'])
      expect(await send(pool).ended, attempt).toBe('ERR_TLS_CERT_ALTNAME_INVALID');
  });

  it('counts the handshake towards the connect timeout', async () => {
    usePool(upstream.url.replace('http', 'https'), { connectMs: 1 });
    expect(await send(pool).ended).toBe('CONNECT_TIMEOUT');
  });
});
