import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ConnectionPool } from '../../../../sidecar/transport/http1/connection-pool.ts';
import { IncomingBody } from '../../../../sidecar/transport/http1/incoming-body.ts';
import type { PooledConnection } from '../../../../sidecar/transport/http1/pooled-connection.ts';
import { createScriptedUpstream, type ScriptedUpstream } from '../../front-ends/http/scripted-upstream.ts';
import { until } from '../../until.ts';
import { POOL_OPTIONS, send } from './transfers.ts';

class WatchedPool extends ConnectionPool {
  latest: PooledConnection | undefined;

  override open(): PooledConnection {
    this.latest = super.open();
    return this.latest;
  }
}

let upstream: ScriptedUpstream;
let pool: WatchedPool;
beforeEach(async () => {
  upstream = await createScriptedUpstream();
  pool = new WatchedPool(new URL(upstream.url), POOL_OPTIONS);
});
afterEach(async () => {
  await pool.destroy();
  await upstream.close();
});

describe('a transfer', () => {
  it('restarts its header timeout after an informational response', async () => {
    const { events } = send(pool);
    const call = await upstream.next();
    const deadlineMs = Number(pool.latest?.deadlineMs);
    await call.write('HTTP/1.1 102 Processing\r\n\r\n');
    await until(() => events.includes('102'), Boolean);
    expect(pool.latest?.deadlineMs).toBeGreaterThan(deadlineMs);
  });

  it.each([
    [3, 'end'],
    [4, 'ECONNRESET'],
  ])('delivers the data received before a reset during a pause (3 of %i bytes)', async (length, last) => {
    const { transfer, events, ended } = send(pool);
    const call = await upstream.next();
    await call.write(`HTTP/1.1 200 OK\r\ncontent-length: ${length}\r\n\r\na`);
    await until(() => events.includes('a'), Boolean);
    transfer.pause();
    await call.write('b');
    await call.write('c');
    await once(call.socket.resetAndDestroy(), 'close');
    transfer.resume();
    await ended;
    expect(events.join('')).toBe(`sent200abc${last}`);
  });

  it.each([
    ['HTTP/1.1 413 Too Large\r\ncontent-length: 2\r\n\r\nno', /^sent 413 no end$/],
    ['HTTP/1.1 413 Too Large\r\n\r\nno', /^sent 413 no E[A-Z]+$/],
    ['', /^sent E[A-Z]+$/],
  ])('delivers the data received if the upstream closes during the upload: %j', async (response, events) => {
    const source = { sendContinue: () => undefined, adjustFlow: () => undefined };
    const body = new IncomingBody({ framing: 100, expectation: undefined }, source);
    const { ended } = send(pool, { body });
    const { socket } = await upstream.next();
    // Do this in one event loop turn, so that the write fails before anything is read.
    socket.write(response);
    socket.resetAndDestroy();
    body.push(Buffer.from('more'), false);
    expect(await ended).toMatch(events);
  });

  it.each([
    ['chunked\r\ntransfer-encoding: chunked', '2\r\nok\r\n0\r\n\r\n'],
    ['identity', 'ok'],
  ])('accepts a nonstandard Transfer-Encoding from a gateway: %j', async (coding, body) => {
    const { ended } = send(pool);
    (await upstream.next()).socket.end(`HTTP/1.1 200 OK\r\ntransfer-encoding: ${coding}\r\n\r\n${body}`);
    expect(await ended).toBe('sent 200 ok end');
  });

  it('accepts a zero-padded Content-Length', async () => {
    const { ended } = send(pool);
    await (await upstream.next()).write(
      `HTTP/1.1 200 OK\r\ncontent-length: ${'2'.padStart(20, '0')}\r\n\r\nok`,
    );
    expect(await ended).toBe('sent 200 ok end');
  });
});
