import { afterEach, describe, expect, it } from 'vitest';
import { HttpServer } from '../../../../sidecar/transport/http1/http-server.ts';
import type { Messages, ServerBounds } from '../../../../sidecar/transport/http1/request-handler.ts';
import {
  chunk,
  createRawClients,
  headerOf,
  type RawClient,
  requestHead,
} from '../../front-ends/http/raw-client.ts';
import { until } from '../../until.ts';

const LONG_MS = 600_000;

let server: HttpServer;
afterEach(() => {
  server.destroyConnections();
  return server.close();
});

const connect = createRawClients();

/** Responds with the request target, without reading the body. */
function echo({ request, response }: Messages): void {
  response.begin(200, ['content-length', String(request.target.length)]);
  response.end(Buffer.from(request.target));
}

async function start(bounds: Partial<ServerBounds> = {}, onRequest = echo): Promise<() => RawClient> {
  server = new HttpServer(
    { onRequest, onFault: (fault) => ({ status: 400, fields: [], body: Buffer.from(fault) }) },
    { maxHeadBytes: 1_024, headMs: LONG_MS, requestMs: LONG_MS, idleMs: LONG_MS, ...bounds },
  );
  const port = await server.listen('127.0.0.1', 0);
  return () => connect(port);
}

describe('a connection', () => {
  it('is closed after the idle timeout, but not while a slow response is in progress', async () => {
    const waiting: Messages[] = [];
    const open = await start({ idleMs: 1, requestMs: 1 }, (messages) => {
      if (messages.request.target === '/slow') waiting.push(messages);
      else echo(messages);
    });
    const [slow, idle] = [open(), open()];
    await slow.send(requestHead('GET /fast') + requestHead('GET /slow'));
    await slow.answer();
    await idle.send(requestHead('GET /fast'));
    await idle.closed;
    expect(idle.text()).toMatch(/\/fast$/);
    waiting.forEach(echo);
    expect((await slow.answer()).body.toString()).toBe('/slow');
  });

  it('is closed without a response if it never sends a request', async () => {
    const client = (await start({ headMs: 1 }))();
    await client.closed;
    expect(client.text()).toBe('');
  });

  it('serves pipelined requests in order, even beyond its read-ahead limit', async () => {
    const client = (await start())();
    const targets = Array.from({ length: 8_000 }, (_, at) => `/n${at}`);
    await client.send(targets.map((target) => requestHead(`GET ${target}`)).join(''));
    await client.send(requestHead('GET /', ['Connection: close']) + requestHead('GET /n0'));
    await client.closed;
    expect(client.text().match(/\/n\d+/g)).toEqual(targets);
  });

  it('never parses a late body as a new request', async () => {
    const client = (await start())();
    const body = requestHead('GET /hidden');
    await client.send(requestHead('POST /first', [`Content-Length: ${body.length}`]));
    await client.answer();
    await client.send(body + requestHead('GET /second'));
    expect((await client.answer()).body.toString()).toBe('/second');
  });

  it.each([
    ['was never requested with 100 Continue', ['Expect: 100-continue']],
    ['never arrives', []],
  ])('closes after the response if the request body %s', async (_name, lines) => {
    const client = (await start())();
    await client.send(requestHead('POST /only', ['Content-Length: 5', ...lines]));
    await client.closed;
    expect(client.text()).toMatch(/^HTTP\/1\.1 200 .*\/only$/s);
  });
});

describe('a response', () => {
  it('has Date and Content-Length headers but no body for a HEAD request', async () => {
    const client = (await start())();
    await client.send(requestHead('HEAD /a', ['Connection: close']));
    const answer = await client.answer({ toHead: true });
    await client.closed;
    expect([headerOf(answer, 'date')?.slice(-3), headerOf(answer, 'content-length')]).toEqual(['GMT', '2']);
    expect(client.text()).toMatch(/\r\n\r\n$/);
  });

  it('is aborted and closed once if a malformed request chunk arrives while it is in progress', async () => {
    let closes = 0;
    const open = await start({}, ({ response }) => {
      response.on('close', () => closes++);
      response.begin(200, []);
      response.write(Buffer.from('begun'));
    });
    const client = open();
    await client.send(requestHead('POST /', ['Transfer-Encoding: chunked']));
    await client.received('begun');
    await client.send('xyz\r\n');
    await client.closed;
    expect([closes, client.text().endsWith(chunk('begun'))]).toEqual([1, true]);
  });

  it('is not closed until it is fully flushed to the kernel', async () => {
    const states: string[] = [];
    const open = await start({}, ({ response }) => {
      response.on('close', () => states.push('closed'));
      response.begin(200, []);
      response.end(Buffer.alloc(48 * 1_024 * 1_024));
      states.push('ended');
    });
    const client = open();
    client.socket.pause();
    await client.send(requestHead('GET /'));
    expect(await until(() => states.at(-1), Boolean)).toBe('ended');
    client.socket.resume();
    await until(() => states.includes('closed'), Boolean);
  });
});
