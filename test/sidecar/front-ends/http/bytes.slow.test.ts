// The proxy preserves bodies, headers, framing, order and timing.

import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { until } from '../../until.ts';
import {
  chunk,
  countBytes,
  createRawClients,
  headerOf,
  type RawClient,
  requestHead,
  requestOf,
  valuesOf,
} from './raw-client.ts';
import {
  createScriptedUpstream,
  everyUpstream,
  type ScriptedCall,
  type ScriptedUpstream,
  STREAM_HEAD,
} from './scripted-upstream.ts';

const ROOMY = policyOf(['{name: r, unit: Requests, rates: [{limit: 1M, window: 1h}]}']);
const TOKENS = policyOf(['{name: t, unit: TotalTokens, rates: [{limit: 1M, window: 1h}]}']);
const FORBIDDING = policyOf(['{name: r, unit: Requests, rates: [{limit: 0, window: 1h}]}']);
const CHAT = 'POST /openai/v1/chat/completions';
const OK = 'HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok';

let upstream: ScriptedUpstream;
let governed: Governed;

beforeEach(async () => {
  upstream = await createScriptedUpstream();
  governed = await startGoverned({
    policies: ROOMY,
    settings: { upstreams: everyUpstream(upstream), grace: 0 },
  });
});

afterEach(async () => {
  await governed.close();
  await upstream.close();
});

const connect = createRawClients();

function open(): RawClient {
  return connect(governed.sidecar.port);
}

/** Sends a request and returns what the upstream received. */
async function forwarded(request: Buffer | string): Promise<ScriptedCall> {
  await open().send(request);
  return upstream.next();
}

/** Sends a small GET and has the upstream respond with these bytes. */
async function answered(bytes: Buffer | string, method = 'GET'): Promise<RawClient> {
  const client = open();
  await client.send(requestHead(`${method} /upstream/raw/x`));
  await (await upstream.next()).write(bytes);
  return client;
}

describe('the request body', () => {
  const small = '{"model":"gpt-5-mini","messages":[{"role":"user","content":"hi"}]}';
  it.each([
    ['unusual whitespace', '\r\n\t {  "model" :\t"gpt-5-mini" ,\n"messages":[ ] }\n\n'],
    [
      'raw and escaped unicode',
      '{"model":"gpt-5-mini","messages":[{"role":"user","content":"\u4e2d\\u4e2d \\ud83d\\ude00 \u{1f600} \\/"}]}',
    ],
    [
      'duplicate keys that do not affect metering',
      '{"metadata":{"a":"1"},"model":"gpt-5-mini","metadata":{"a":"2"},"messages":[]}',
    ],
    [
      'numbers that a parser would rewrite',
      '{"model":"gpt-5-mini","messages":[],"temperature":1.50e0,"seed":12345678901234567890}',
    ],
    [
      'a stream that already requests usage',
      '{"model":"gpt-5-mini","stream":true,"stream_options":{"include_usage":true},"messages":[]}',
    ],
  ])('is forwarded byte for byte for a model call: %s', async (_name, body) => {
    const call = await forwarded(requestOf(CHAT, body, ['Content-Type: application/json']));
    expect((await call.body).equals(Buffer.from(body))).toBe(true);
    expect(valuesOf(call, 'content-length')).toEqual([String(Buffer.byteLength(body))]);
    expect(valuesOf(call, 'transfer-encoding')).toEqual([]);
  });

  it('stays compressed for a model call', async () => {
    const body = gzipSync(small);
    const call = await forwarded(requestOf(CHAT, body, ['Content-Encoding: gzip']));
    expect((await call.body).equals(body)).toBe(true);
    expect(valuesOf(call, 'content-encoding')).toEqual(['gzip']);
    expect(valuesOf(call, 'content-length')).toEqual([String(body.length)]);
  });

  it('is forwarded with a Content-Length for a model call, however it was chunked', async () => {
    const client = open();
    await client.send(requestHead(CHAT, ['Transfer-Encoding: chunked']));
    for (const byte of small) await client.send(chunk(byte));
    await client.send('0\r\n\r\n');
    const call = await upstream.next();
    expect((await call.body).toString()).toBe(small);
    expect(valuesOf(call, 'content-length')).toEqual([String(small.length)]);
    expect(valuesOf(call, 'transfer-encoding')).toEqual([]);
  });

  it('keeps its Content-Length for a non-model call', async () => {
    const client = open();
    await client.send(`${requestHead('POST /upstream/raw/upload', ['Content-Length: 8'])}half`);
    const call = await upstream.next();
    await client.send('half');
    expect((await call.body).toString()).toBe('halfhalf');
    expect(valuesOf(call, 'content-length')).toEqual(['8']);
    expect(valuesOf(call, 'transfer-encoding')).toEqual([]);
  });

  it('is streamed for a non-model call without a Content-Length', async () => {
    const client = open();
    await client.send(
      requestHead('POST /upstream/raw/upload', ['Transfer-Encoding: chunked']) + chunk('first'),
    );
    const call = await upstream.next();
    const seen: string[] = [];
    call.socket.on('data', (bytes: Buffer) => seen.push(bytes.toString('latin1')));
    await client.send(chunk('second'));
    await until(
      () => seen.join(''),
      (text) => text.includes('second'),
    );
    await client.send('0\r\n\r\n');
    expect((await call.body).toString()).toBe('firstsecond');
    expect(valuesOf(call, 'transfer-encoding')).toEqual(['chunked']);
  });

  it('is coalesced into larger chunks for a non-model call', async () => {
    const client = open();
    await client.send(requestHead('POST /upstream/raw/upload', ['Transfer-Encoding: chunked']) + chunk('x'));
    const call = await upstream.next();
    const pieces = chunk('x').repeat(999);
    await client.send(`${pieces}0\r\n\r\n`);
    expect((await call.body).toString()).toBe('x'.repeat(1_000));
    expect(call.socket.bytesRead).toBeLessThan(pieces.length / 2);
  });

  it.each([
    ['GET', []],
    ['HEAD', []],
    ['DELETE', []],
    ['POST', ['0']],
    ['PUT', ['0']],
  ])('is not added to a request that has no body: %s', async (method, lengths) => {
    const lines = lengths.map((length) => `Content-Length: ${length}`);
    const call = await forwarded(requestHead(`${method} /upstream/raw/x`, lines));
    expect(call.requestLine).toBe(`${method} /base/x HTTP/1.1`);
    expect(valuesOf(call, 'content-length')).toEqual(lengths);
    expect(valuesOf(call, 'transfer-encoding')).toEqual([]);
  });
});

describe('the path', () => {
  it.each([
    ['/openai/v1/chat/completions?a=1&b=%2F..%00', '/v1/chat/completions?a=1&b=%2F..%00'],
    ['/@bot/openai/v1/models', '/v1/models'],
    ['/anthropic/v1/messages', '/v1/messages'],
    ['/anthropic/api/hello?a=b', '/api/hello?a=b'],
    ['/@bot/anthropic', '/'],
    ['/openai/v1', '/v1'],
    ['/openai/health', '/health'],
    ['/openai?a', '/?a'],
    ['/openai/v1/models/qwen%2Fqwen3-8b', '/v1/models/qwen%2Fqwen3-8b'],
    ['/openai/v1/models/mod%C3%A8le%208%25', '/v1/models/mod%C3%A8le%208%25'],
    ['/@bot/upstream/raw/a/b;c/d%20e?', '/base/a/b;c/d%20e?'],
    ['/upstream/raw', '/base/'],
  ])('%s is forwarded as %s', async (path, expected) => {
    expect((await forwarded(requestHead(`GET ${path}`))).requestLine).toBe(`GET ${expected} HTTP/1.1`);
  });
});

describe('the path of a POST', () => {
  it('gets the API version prefix that older clients omit', async () => {
    const call = await forwarded(requestOf('POST /anthropic/messages?beta=true', '{"model":"m"}'));
    expect(call.requestLine).toBe('POST /v1/messages?beta=true HTTP/1.1');
  });
});

describe('the headers of a request', () => {
  it('keep their order and case, except for hop-by-hop, Flyball and Host headers', async () => {
    const call = await forwarded(
      requestHead('GET /upstream/raw/x', [
        'X-Custom: a,  b',
        'Connection: keep-alive, X-Hop , close-not',
        'x-hop: 1',
        'Close-Not: 1',
        'Keep-Alive: timeout=5',
        'Proxy-Authorization: Basic x',
        'TE: trailers',
        'Upgrade-Insecure-Requests: 1',
        'flyball-user: u',
        'Flyball-Anything: 1',
        'Flyball_User: u',
        'Authorization: Bearer key',
        'x-custom: again',
        'Cookie: a=1',
        'Accept-Encoding: gzip, br',
        'X-Latin: caf\u00e9',
      ]),
    );
    expect(call.headers).toEqual([
      ['host', new URL(upstream.url).host],
      ['connection', 'keep-alive'],
      ['X-Custom', 'a,  b'],
      ['Upgrade-Insecure-Requests', '1'],
      ['Authorization', 'Bearer key'],
      ['x-custom', 'again'],
      ['Cookie', 'a=1'],
      ['Accept-Encoding', 'gzip, br'],
      ['X-Latin', 'caf\u00c3\u00a9'],
    ]);
  });

  it('are not forwarded if any Connection header lists them', async () => {
    const call = await forwarded(
      requestHead('GET /upstream/raw/x', [
        'Connection: keep-alive',
        'Connection: X-A',
        'Connection: X-B',
        'X-A: 1',
        'X-B: 1',
        'X-End: 1',
      ]),
    );
    expect(call.headers.map(([name]) => name)).toEqual(['host', 'connection', 'X-End']);
  });

  it.each([
    ['a=1,flyball.user=x,b=2;p=q', 'a=1,b=2;p=q'],
    ['a=1, FLYBALL.session=x', 'a=1'],
    ['flyball.user=x', undefined],
    [' flyball.user=x , a=1', ' a=1'],
  ])("lose only Flyball's own entries from the baggage header: %s", async (baggage, expected) => {
    const call = await forwarded(requestHead('GET /upstream/raw/x', [`baggage: ${baggage}`]));
    expect(valuesOf(call, 'baggage')).toEqual(expected === undefined ? [] : [expected.trim()]);
  });
});

describe('the response head', () => {
  it('keeps its header order and reason phrase, gains the decision header, and loses hop-by-hop and Flyball headers', async () => {
    const client = await answered(
      Buffer.from(
        'HTTP/1.1 201 Made\r\nSet-Cookie: a=1\r\nX-B: caf\u00e9\r\nset-cookie: b=2\r\nConnection: keep-alive, X-Hop\r\n' +
          'X-Hop: 1\r\nKeep-Alive: timeout=9\r\nflyball-decision: forged\r\nFlyball-Origin: flyball\r\n' +
          'RateLimit: "theirs";r=1\r\nDate: Tue, 24 Nov 2026 00:00:00 GMT\r\nContent-Length: 2\r\n\r\nok',
        'latin1',
      ),
    );
    const answer = await client.answer();
    expect([answer.status, answer.reason, answer.body.toString()]).toEqual([201, 'Made', 'ok']);
    const names = answer.headers.map(([name]) => name.toLowerCase());
    expect(names.filter((name) => ['x-hop', 'flyball-origin'].includes(name))).toEqual([]);
    expect(valuesOf(answer, 'set-cookie')).toEqual(['a=1', 'b=2']);
    expect(headerOf(answer, 'x-b')).toBe('caf\u00e9');
    expect(headerOf(answer, 'date')).toBe('Tue, 24 Nov 2026 00:00:00 GMT');
    expect(headerOf(answer, 'flyball-decision')).toMatch(/^[^f]/);
    expect(headerOf(answer, 'keep-alive')).not.toContain('9');
    expect(valuesOf(answer, 'ratelimit')).toEqual(['"theirs";r=1', expect.stringMatching(/^"test\/r";r=/)]);
  });

  it.each([
    ['a UTF-8 reason phrase', 'HTTP/1.1 200 \u4e2d\u6587\r\ncontent-length: 2\r\n\r\nok'],
    ['a header in UTF-8', 'HTTP/1.1 200 OK\r\nx-note: \u4e2d\u6587\r\ncontent-length: 2\r\n\r\nok'],
    [
      'headers named like Object.prototype properties',
      'HTTP/1.1 200 OK\r\n__proto__: a\r\nconstructor: b\r\ntoString: c\r\ncontent-length: 2\r\n\r\nok',
    ],
  ])('is accepted with unusual content: %s', async (_name, bytes) => {
    const answer = await (await answered(bytes)).answer();
    expect([answer.status, answer.body.toString()]).toEqual([200, 'ok']);
  });

  it('preserves a UTF-8 header byte for byte', async () => {
    const answer = await (
      await answered('HTTP/1.1 200 OK\r\nx-note: \u4e2d\u6587\r\ncontent-length: 2\r\n\r\nok')
    ).answer();
    expect(Buffer.from(headerOf(answer, 'x-note') ?? '', 'latin1').toString()).toBe('\u4e2d\u6587');
  });

  it('is sent after all informational responses, including early hints', async () => {
    const client = await answered(
      'HTTP/1.1 103 Early Hints\r\nlink: </a>; rel=preload\r\nlink: </b>; rel=preload\r\nflyball-x: 1\r\n\r\n' +
        `HTTP/1.1 102 Processing\r\n\r\n${OK}`,
    );
    const hints = await client.answer();
    expect(hints.status).toBe(103);
    expect(hints.headers.map(([name, value]) => [name.toLowerCase(), value])).toEqual([
      ['link', '</a>; rel=preload'],
      ['link', '</b>; rel=preload'],
    ]);
    expect((await client.answer()).status).toBe(102);
    expect((await client.answer()).status).toBe(200);
  });

  it.each([
    ['HEAD', 'HTTP/1.1 200 OK\r\ncontent-length: 1234\r\n\r\n', '1234'],
    ['GET', 'HTTP/1.1 204 No Content\r\nx-a: 1\r\n\r\n', undefined],
    ['GET', 'HTTP/1.1 304 Not Modified\r\netag: "a"\r\n\r\n', undefined],
  ])('is not followed by a body: %s %j', async (method, bytes, length) => {
    const client = await answered(bytes, method);
    const answer = await client.answer({ toHead: method === 'HEAD' });
    expect(headerOf(answer, 'content-length')).toBe(length);
    expect(headerOf(answer, 'transfer-encoding')).toBeUndefined();
    await client.send(requestHead('GET /upstream/raw/y'));
    await (await upstream.next()).write(OK);
    expect((await client.answer()).body.toString()).toBe('ok');
  });
});

describe('the response body', () => {
  it('keeps its Content-Length', async () => {
    const answer = await (await answered(OK)).answer();
    expect(headerOf(answer, 'content-length')).toBe('2');
    expect(headerOf(answer, 'transfer-encoding')).toBeUndefined();
  });

  it('is chunked if it has no length, and keeps all trailers except hop-by-hop and Flyball ones', async () => {
    const client = await answered(
      `HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n${chunk('a')}${chunk('b')}0\r\nx-sum: 1\r\nflyball-x: 2\r\nconnection: close\r\n\r\n`,
    );
    const answer = await client.answer();
    expect(answer.body.toString()).toBe('ab');
    expect(answer.trailers).toEqual([['x-sum', '1']]);
  });

  it('is treated as complete if it is delimited by connection close', async () => {
    const client = open();
    await client.send(requestHead('GET /upstream/raw/x'));
    (await upstream.next()).socket.end('HTTP/1.1 200 OK\r\nconnection: close\r\n\r\nall of it');
    expect((await client.answer()).body.toString()).toBe('all of it');
  });

  const REST = 'and more '.repeat(400_000);

  it.each([
    ['with Content-Length', `Content-Length: ${10 + REST.length}`, 'some of it', REST],
    ['chunked', 'Transfer-Encoding: chunked', chunk('some of it'), `${chunk(REST)}0\r\n\r\n`],
  ])(
    'reaches the caller even if the request is still being uploaded: %s',
    async (_name, framing, first, rest) => {
      const client = connect(governed.sidecar.port, { staysOpen: true });
      await client.send(requestHead('POST /upstream/raw/x', [framing]) + first);
      const call = await upstream.next();
      await call.write('HTTP/1.1 413 Content Too Large\r\ncontent-length: 8\r\n\r\ntoo long');
      const answer = await client.answer();
      expect([answer.status, answer.body.toString()]).toEqual([413, 'too long']);
      expect(headerOf(answer, 'connection')).toBe('close');
      await client.send(rest);
      client.socket.end();
      // A server that closed immediately would have responded to these bytes with a reset.
      expect(await client.closed).toBe(false);
    },
  );

  it('reaches the caller before the request is fully uploaded, even if the response body is empty', async () => {
    const client = connect(governed.sidecar.port, { staysOpen: true });
    await client.send(`${requestHead('POST /upstream/raw/x', ['Content-Length: 20'])}half of it`);
    const call = await upstream.next();
    await call.write('HTTP/1.1 413 Content Too Large\r\ncontent-length: 0\r\n\r\n');
    // The client has not closed its side, so these headers arrived while the server was still waiting for the rest of
    // the request.
    expect(await client.received('\r\n\r\n')).toContain('413');
    expect(governed.sidecar.openCalls).toBe(1);
    client.socket.end();
    await client.closed;
  });

  it.each(['gzip', 'br', 'zstd', 'made-up'])(
    'is forwarded unchanged with Content-Encoding %s',
    async (encoding) => {
      const body = gzipSync(JSON.stringify({ usage: { prompt_tokens: 1, completion_tokens: 1 } }));
      const client = open();
      await client.send(requestOf(CHAT, '{"model":"gpt-5-mini","messages":[]}', ['Accept-Encoding: gzip']));
      const call = await upstream.next();
      expect(valuesOf(call, 'accept-encoding')).toEqual(['gzip']);
      await call.write(
        `HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-encoding: ${encoding}\r\ncontent-length: ${body.length}\r\n\r\n`,
      );
      await call.write(body);
      const answer = await client.answer();
      expect(answer.body.equals(body)).toBe(true);
      expect(headerOf(answer, 'content-encoding')).toBe(encoding);
      expect(headerOf(answer, 'content-length')).toBe(String(body.length));
    },
  );
});

describe('a stream', () => {
  const asking = '{"model":"gpt-5-mini","stream":true,"messages":[]}';
  const event = (content: string): string =>
    `data: {"choices":[{"index":0,"delta":{"content":"${content}"}}],"usage":null}\n\n`;
  const usage = 'data: {"choices":[],"usage":{"prompt_tokens":5,"completion_tokens":2,"total_tokens":7}}\n\n';

  it.each([
    ['a chat completion', CHAT],
    ['a non-model call', 'POST /upstream/raw/events'],
  ])(
    'forwards its headers, first event and last event without waiting for more data: %s',
    async (_name, line) => {
      const client = open();
      await client.send(requestOf(line, asking));
      const call = await upstream.next();
      await call.write(STREAM_HEAD);
      await client.received('\r\n\r\n');
      await call.write(chunk(event('first')));
      await client.received(event('first'));
      await call.write(chunk(event('second')));
      await client.received(event('second'));
      await call.write(chunk('data: [DONE]\n\n'));
      await client.received('data: [DONE]\n\n');
      await call.write('0\r\n\r\n');
      expect((await client.answer()).body.toString()).toBe(
        `${event('first')}${event('second')}data: [DONE]\n\n`,
      );
    },
  );

  it.each([1, 7, 1_000])(
    'omits only the usage event that the sidecar requested, when the stream arrives in chunks of %s bytes',
    async (size) => {
      governed.change(TOKENS);
      const client = open();
      await client.send(requestOf(CHAT, asking, ['Accept-Encoding: gzip']));
      const call = await upstream.next();
      expect(JSON.parse((await call.body).toString())).toMatchObject({
        stream_options: { include_usage: true },
      });
      expect(valuesOf(call, 'accept-encoding')).toEqual(['identity']);
      await call.write(STREAM_HEAD);
      const sent = `: comment\n\n${event('a')}${event('b')}${usage}data: [DONE]\n\n`;
      for (let at = 0; at < sent.length; at += size) await call.write(chunk(sent.slice(at, at + size)));
      await call.write('0\r\n\r\n');
      expect((await client.answer()).body.toString()).toBe(sent.replace(usage, ''));
    },
  );

  it('includes the usage event if the caller requested it', async () => {
    const client = open();
    await client.send(
      requestOf(
        CHAT,
        asking.replace('"stream":true', '"stream":true,"stream_options":{"include_usage":true}'),
      ),
    );
    const call = await upstream.next();
    await call.write(`${STREAM_HEAD}${chunk(event('a') + usage)}0\r\n\r\n`);
    expect((await client.answer()).body.toString()).toBe(event('a') + usage);
  });
});

describe('connections', () => {
  it('are reused for both callers and upstreams', async () => {
    const client = open();
    for (const path of ['a', 'b', 'c']) {
      await client.send(requestOf(`POST /upstream/raw/${path}`, 'x'));
      const call = await upstream.next();
      expect([call.requestLine, call.connection]).toEqual([`POST /base/${path} HTTP/1.1`, 1]);
      await call.body;
      await call.write(OK);
      expect((await client.answer()).status).toBe(200);
    }
  });

  it('stay open after a denial, whether the request had a body or not', async () => {
    governed.change(FORBIDDING);
    const client = open();
    for (const request of [
      requestHead('GET /upstream/raw/x'),
      requestOf('POST /upstream/raw/x', 'body'),
      requestOf(CHAT, '{"model":"m","messages":[]}'),
    ]) {
      await client.send(request);
      const answer = await client.answer();
      expect(answer.status).toBe(403);
      expect(headerOf(answer, 'connection')).toBe('keep-alive');
    }
    expect(upstream.calls).toBe(0);
  });

  it('send 100 Continue to a client that waits for it before sending the body', async () => {
    const client = open();
    await client.send(requestHead(CHAT, ['Expect: 100-continue', 'Content-Length: 36']));
    await client.received('HTTP/1.1 100 Continue\r\n\r\n');
    expect((await client.answer()).status).toBe(100);
    await client.send('{"model":"gpt-5-mini","messages":[]}');
    const call = await upstream.next();
    expect(valuesOf(call, 'expect')).toEqual([]);
    await call.body;
    await call.write(OK);
    expect((await client.answer()).status).toBe(200);
  });

  it('skip 100 Continue if the call can be denied without its body', async () => {
    governed.change(FORBIDDING);
    const client = open();
    await client.send(requestHead('POST /upstream/raw/x', ['Expect: 100-continue', 'Content-Length: 36']));
    expect((await client.answer()).status).toBe(403);
  });

  it('are not upgraded, and an HTTP/2 upgrade offer is ignored', async () => {
    const client = open();
    await client.send(
      requestHead('GET /upstream/raw/x', [
        'Connection: Upgrade, HTTP2-Settings',
        'Upgrade: h2c',
        'HTTP2-Settings: AAMAAABkAAQAAP__',
      ]),
    );
    const call = await upstream.next();
    expect(call.headers.map(([name]) => name)).toEqual(['host', 'connection']);
    await call.write(OK);
    expect((await client.answer()).status).toBe(200);
  });
});

describe('back-pressure', () => {
  const TOTAL_BYTES = 96 * 1_024 * 1_024;
  const MAX_UNDERWAY_BYTES = 32 * 1_024 * 1_024;
  const PIECE = Buffer.alloc(256 * 1_024, 'x');

  /** Writes as fast as the peer reads. `sent` tracks progress. */
  function pour(write: (piece: Buffer) => Promise<void>): { sent: number; readonly done: Promise<void> } {
    const state = { sent: 0, done: Promise.resolve() };
    state.done = (async () => {
      while (state.sent < TOTAL_BYTES) {
        await write(PIECE);
        state.sent += PIECE.length;
      }
    })();
    return state;
  }

  /** Waits until 100 polls show no progress. */
  async function untilStalled(state: { readonly sent: number }): Promise<number> {
    let seen = -1;
    let still = 0;
    await until(
      () => state.sent,
      (sent) => {
        still = sent === seen ? still + 1 : 0;
        seen = sent;
        return still === 100;
      },
    );
    return seen;
  }

  it('a response is read from the upstream only as fast as its caller reads it', async () => {
    const client = open();
    client.socket.pause();
    await client.send(requestHead('GET /upstream/raw/x'));
    const call = await upstream.next();
    await call.write(`HTTP/1.1 200 OK\r\ncontent-length: ${TOTAL_BYTES}\r\n\r\n`);
    const state = pour((piece) => call.write(piece));
    expect(await untilStalled(state)).toBeLessThan(MAX_UNDERWAY_BYTES);
    const count = countBytes(client.socket);
    client.socket.resume();
    await state.done;
    await until(
      () => count.received,
      (bytes) => bytes > TOTAL_BYTES,
    );
  });

  it('a body is read from its caller only as fast as the upstream reads it', async () => {
    const client = open();
    await client.send(requestHead('POST /upstream/raw/x', [`Content-Length: ${TOTAL_BYTES}`]));
    const state = pour((piece) => client.send(piece));
    const call = await upstream.next();
    call.socket.pause();
    expect(await untilStalled(state)).toBeLessThan(MAX_UNDERWAY_BYTES);
    const count = countBytes(call.socket);
    call.socket.resume();
    await state.done;
    await until(
      () => count.received,
      (bytes) => bytes > TOTAL_BYTES - MAX_UNDERWAY_BYTES,
    );
  });
});
