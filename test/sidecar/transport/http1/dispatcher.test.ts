// Behaviour common to direct and proxied upstream connections.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ConnectionPool } from '../../../../sidecar/transport/http1/connection-pool.ts';
import type { Dispatcher } from '../../../../sidecar/transport/http1/dispatcher.ts';
import { IncomingBody } from '../../../../sidecar/transport/http1/incoming-body.ts';
import { createProxyDispatcher } from '../../../../sidecar/upstream/proxy-dispatcher.ts';
import { chunk, headerOf } from '../../front-ends/http/raw-client.ts';
import {
  createScriptedUpstream,
  type ScriptedUpstream,
  STREAM_HEAD,
} from '../../front-ends/http/scripted-upstream.ts';
import { until } from '../../until.ts';
import { OK, POOL_OPTIONS, send } from './transfers.ts';

/** Creates a dispatcher that by default uses the upstream as its own proxy. */
function throughProxy(url: URL, httpProxy = url.origin): Dispatcher {
  return createProxyDispatcher(url, { httpProxy, httpsProxy: '', noProxy: '' }, POOL_OPTIONS);
}

describe.each([
  ['the pool', (url: URL) => new ConnectionPool(url, POOL_OPTIONS)],
  ['undici through a proxy', throughProxy],
])('the dispatcher (%s)', (_name, create) => {
  let upstream: ScriptedUpstream;
  let dispatcher: Dispatcher;
  beforeEach(async () => {
    upstream = await createScriptedUpstream();
    dispatcher = create(new URL(upstream.url));
  });
  afterEach(async () => {
    await dispatcher.destroy();
    await upstream.close();
  });

  /** Waits for a call to time out, which ensures that all earlier deadlines have been processed. */
  async function passDeadlines(): Promise<void> {
    expect(await send(dispatcher, { headMs: 2 }).ended).toMatch(/^sent \w+_TIMEOUT$/);
  }

  it('sends headers and body, and reports all response headers, the body and trailers', async () => {
    const { ended } = send(dispatcher, { fields: ['X-A', 'b'], body: Buffer.from('body') });
    const call = await upstream.next();
    expect([headerOf(call, 'x-a'), String(await call.body)]).toEqual(['b', 'body']);
    await call.write(`HTTP/1.1 103 Hints\r\n\r\n${STREAM_HEAD}${chunk('a')}0\r\nsum: 1\r\n\r\n`);
    expect(await ended).toBe('sent 103 200 a sum 1 end');
  });

  it('sends a multi-buffer body with its length, without mutating the list', async () => {
    const body = ['a'.repeat(600_000), '', 'b'].map((part) => Buffer.from(part));
    send(dispatcher, { body });
    const call = await upstream.next();
    expect((await call.body).equals(Buffer.concat(body))).toBe(true);
    expect(headerOf(call, 'content-length')).toBe('600001');
  });

  it.each([2, 'chunked'] as const)(
    'streams a body and starts the upstream timeout when it ends: %s',
    async (framing) => {
      const source = { sendContinue: () => undefined, adjustFlow: () => undefined };
      const body = new IncomingBody({ framing, expectation: undefined }, source);
      body.push(Buffer.from('a'), false);
      const { ended } = send(dispatcher, { body, headMs: 1 });
      const call = await upstream.next();
      await passDeadlines();
      body.push(Buffer.from('b'), true);
      expect(String(await call.body)).toBe('ab');
      expect(headerOf(call, 'content-length') ?? 'chunked').toBe(String(framing));
      expect(await ended).toMatch(/_TIMEOUT$/);
    },
  );

  it('delivers no data while paused, and the rest after resuming', async () => {
    const { transfer, events, ended } = send(dispatcher);
    const call = await upstream.next();
    await call.write(STREAM_HEAD + chunk('a'));
    await until(() => events.includes('a'), Boolean);
    transfer.pause();
    await call.write(`${chunk('b')}0\r\n\r\n`);
    await passDeadlines();
    expect(events).not.toContain('end');
    transfer.resume();
    expect(await ended).toBe('sent 200 a b end');
  });

  it('delivers nothing after an abort, and does not send a request aborted before connecting', async () => {
    const [early, late] = [send(dispatcher), send(dispatcher)];
    early.transfer.abort();
    const call = await upstream.next();
    late.transfer.abort();
    await call.closed;
    expect([early.events, late.events, upstream.calls]).toEqual([[], ['sent'], 1]);
  });

  it('does not let a finished transfer affect the next one', async () => {
    const first = send(dispatcher);
    await (await upstream.next()).write(OK);
    await first.ended;
    await nextTurn();
    const second = send(dispatcher);
    const call = await upstream.next();
    first.transfer.pause();
    first.transfer.abort();
    await call.write(OK);
    expect(await second.ended).toBe('sent 200 ok end');
  });

  it.each(['', '0\r\n\r\n'])('fails a transfer whose handler throws (remaining bytes: %j)', async (rest) => {
    const { ended } = send(dispatcher);
    await (await upstream.next()).write(STREAM_HEAD + chunk('throw') + rest);
    expect(await ended).toBe('sent 200 THROWN');
  });

  it('fails in-flight and later transfers once it is destroyed', async () => {
    const { ended } = send(dispatcher);
    await upstream.next();
    await dispatcher.destroy();
    expect(await ended).toMatch(/^sent [A-Z_]+$/);
    expect(await send(dispatcher).ended).toMatch(/^[A-Z_]+$/);
  });
});

describe('an invalid proxy URL', () => {
  it.each(['user:secret@two words', 'ftp://user:secret@localhost'])(
    'is reported at startup without being quoted: %s',
    (proxy) => {
      expect(() => throughProxy(new URL('http://localhost'), proxy)).toThrow(
        /^invalid proxy URL in HTTPS_PROXY[^@\d]*$/,
      );
    },
  );
});
