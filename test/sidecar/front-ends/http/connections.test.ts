// Tests the rules of RFC 9112 that no SDK exercises: line endings, trailers, HTTP/1.0 clients, and connections that
// close unexpectedly.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { untilClear } from './books.ts';
import { chunk, createRawClients, headerOf, type RawClient, requestHead, requestOf } from './raw-client.ts';
import {
  createScriptedUpstream,
  everyUpstream,
  type ScriptedUpstream,
  STREAM_HEAD,
} from './scripted-upstream.ts';

const GET = requestHead('GET /upstream/raw/x');
const CHUNKED = requestHead('POST /openai/v1/chat/completions', ['Transfer-Encoding: chunked']);
const OK = 'HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok';

let upstream: ScriptedUpstream;
let governed: Governed;

beforeEach(async () => {
  upstream = await createScriptedUpstream();
  governed = await startGoverned({
    policies: policyOf(['{name: slots, unit: Concurrency, max: 10}']),
    settings: { upstreams: everyUpstream(upstream), grace: 0 },
  });
});

afterEach(async () => {
  await untilClear(governed);
  await governed.close();
  await upstream.close();
});

const connect = createRawClients();

async function sent(request: string | Buffer): Promise<RawClient> {
  const client = connect(governed.sidecar.port);
  await client.send(request);
  return client;
}

async function answered(request: string, response: string): Promise<RawClient> {
  const client = await sent(request);
  await (await upstream.next()).write(response);
  return client;
}

describe('a line that ends in a bare LF', () => {
  it.each([
    ['every line', GET.replaceAll('\r', '')],
    ['the request line', GET.replace('\r', '')],
    ['a header', requestHead('GET /upstream/raw/x', ['A: 1\nB: 2'])],
    ['the empty line', `${GET.slice(0, -2)}\n`],
    ['the size of a chunk', `${CHUNKED}2\n{}\r\n0\r\n\r\n`],
    ['the extension of a chunk', `${CHUNKED}2;a\n{}\r\n0\r\n\r\n`],
    ['the data of a chunk', `${CHUNKED}2\r\n{}\n0\r\n\r\n`],
    ['a trailer', `${CHUNKED}2\r\n{}\r\n0\r\nA: 1\n\r\n`],
  ])('is rejected in a request: %s', async (_name, request) => {
    const client = await sent(request);
    await client.closed;
    expect(client.text()).toMatch(/^HTTP\/1\.1 400 .*not well-formed/s);
    expect(upstream.calls).toBe(0);
  });

  it('is treated as an upstream failure in a response', async () => {
    const client = await answered(GET, 'HTTP/1.1 200 OK\r\na: 1\ncontent-length: 2\r\n\r\nok');
    expect(headerOf(await client.answer(), 'flyball-reason')).toBe('UPSTREAM_BROKEN');
  });
});

describe('the trailers of a request', () => {
  it('are dropped, and the connection serves the next request', async () => {
    const client = await sent(
      requestHead('POST /upstream/raw/x', ['Transfer-Encoding: chunked']) + chunk('a'),
    );
    const call = await upstream.next();
    const seen: Buffer[] = [];
    call.socket.on('data', (bytes: Buffer) => seen.push(bytes));
    await client.send('0\r\nAuthorization: late\r\n\r\n');
    expect((await call.body).toString()).toBe('a');
    expect(Buffer.concat(seen).toString()).not.toContain('late');
    await call.write(OK);
    await client.answer();
    await client.send(requestHead('GET /v1/about'));
    expect((await client.answer()).status).toBe(200);
  });
});

describe('a flood of informational responses', () => {
  it('is cut off after 16 responses, and the final response still arrives', async () => {
    const client = await answered(GET, 'HTTP/1.1 102 Processing\r\n\r\n'.repeat(20_000) + OK);
    expect((await client.received('\r\n\r\nok')).match(/HTTP\/1\.1 102/g)).toHaveLength(16);
  });
});

describe('a keep-alive connection that the upstream closes', () => {
  it('is replaced if it was idle', async () => {
    const client = await sent(GET);
    const first = await upstream.next();
    await first.write(OK);
    await client.answer();
    first.socket.end();
    await first.closed;
    await client.send(requestOf('POST /upstream/raw/x', 'a'));
    await (await upstream.next()).write(OK);
    expect((await client.answer()).status).toBe(200);
  });

  it('fails an in-flight POST without resending it', async () => {
    const client = await answered(GET, OK);
    await client.answer();
    await client.send(requestOf('POST /upstream/raw/x', ''));
    const call = await upstream.next();
    call.socket.destroy();
    expect(headerOf(await client.answer(), 'flyball-reason')).toBe('UPSTREAM_BROKEN');
    expect([call.connection, upstream.calls]).toEqual([1, 2]);
  });
});

describe('a caller that half-closes after its request', () => {
  it('is treated as disconnected and gets no response', async () => {
    const client = await sent(requestHead('GET /openai/v1/models'));
    const call = await upstream.next();
    client.socket.end();
    await Promise.all([client.closed, call.closed]);
    expect(client.text()).toBe('');
  });
});

describe('an HTTP/1.0 caller', () => {
  const old = (lines: string[]): string => requestHead('GET /upstream/raw/x', lines).replace('1.1', '1.0');

  it('has its connection closed after one response', async () => {
    const client = await answered(old([]), OK);
    expect(headerOf(await client.answer(), 'connection')).toBe('close');
    await client.closed;
  });

  it('keeps its connection if it requests keep-alive', async () => {
    const client = await answered(old(['Connection: keep-alive']), OK);
    expect(headerOf(await client.answer(), 'connection')).toBe('keep-alive');
    await client.send(requestHead('GET /v1/about'));
    expect((await client.answer()).status).toBe(200);
  });

  it('receives a stream without chunked encoding, delimited by connection close', async () => {
    const client = await answered(old(['Connection: keep-alive']), `${STREAM_HEAD}${chunk('a')}0\r\n\r\n`);
    const answer = await client.answer();
    expect([headerOf(answer, 'transfer-encoding'), answer.body.toString()]).toEqual([undefined, 'a']);
    await client.closed;
  });
});

describe('a client connection', () => {
  it('advertises a keep-alive timeout of 65 s', async () => {
    expect(headerOf(await (await answered(GET, OK)).answer(), 'keep-alive')).toBe('timeout=65');
  });

  it('serves pipelined requests in order', async () => {
    const client = await answered(GET + requestHead('GET /nothing') + requestHead('GET /v1/about'), OK);
    const answers = [await client.answer(), await client.answer(), await client.answer()];
    expect(answers.map(({ status }) => status)).toEqual([200, 400, 200]);
    expect(answers[0]?.body.toString()).toBe('ok');
  });
});
