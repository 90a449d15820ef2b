// Body memory limits in a complete sidecar. The budget is the minimum, 16 MiB, which allows reading one 3 MB body at a
// time.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, request, type ServerResponse } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { SidecarSettings } from '../../../../sidecar/settings/settings.ts';
import { heapBytes } from '../../../core/heap-bytes.ts';
import { createFolder } from '../../../folder.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { sendCall } from '../../../send-call.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { type Form, HEADERS, noDeletes, STREAMED, start } from '../../steps/model-tools/forms.ts';
import { until } from '../../until.ts';
import { CREATE, connect as connectSocket, startWorld } from '../websocket/world.ts';
import { readMetric } from './books.ts';
import { createRawClients, requestHead, requestOf } from './raw-client.ts';
import { everyUpstream } from './scripted-upstream.ts';

const MB = 1_000_000;
const parts = { memoryLimitBytes: 1 };
const TOKENS = '{name: tokens, unit: TotalTokens, budget: {limit: 100G, period: Total}}';
const CHAT = STREAMED.chat;
/** A quarter of this client's timeout is 100 ms. */
const IMPATIENT = { 'x-stainless-timeout': '0.4' };

const connect = createRawClients();

function bodyOf(bytes: number, { body }: Form = CHAT, more: object = {}): Buffer {
  return Buffer.from(JSON.stringify({ ...body, ...more, padding: 'x'.repeat(bytes) }));
}

/** The upstream discards bodies, and responds only when the test tells it to. */
async function startSmall(policies = policyOf([TOKENS]), settings: Partial<SidecarSettings> = {}) {
  const calls: ServerResponse[] = [];
  const server = createServer((incoming, response) =>
    incoming.resume().on('end', () => calls.push(response)),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const upstreams = new Map([...everyUpstream({ url }), ['tools', new URL(url)]]);
  const governed = await start({
    policies: settings.control ? undefined : policies,
    parts,
    settings: { upstreams, grace: 0, ...settings },
  });
  const call = (at: number) => until(() => calls[at], Boolean) as Promise<ServerResponse>;
  /** Resolves when the response headers arrive. */
  const send = (body: Buffer, headers: Record<string, string> = {}, path = CHAT.path) => {
    const sent = request(governed.url + path, {
      method: 'POST',
      agent: false,
      headers: { ...HEADERS, ...headers },
    });
    return toAnswer(sent.end(body));
  };
  const begin = async (at: number) => {
    const response = await call(at);
    response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders();
    return response;
  };
  const untilOpen = (count: number) => until(() => governed.sidecar.openCalls === count, Boolean);
  return { ...governed, server, calls, call, send, begin, untilOpen };
}

function toAnswer(sent: ReturnType<typeof request>): Promise<{ outcome: string; text: Promise<string> }> {
  return new Promise((resolve) => {
    sent.on('error', ({ message }) => resolve({ outcome: message, text: Promise.resolve('') }));
    sent.on('response', (response) =>
      resolve({
        outcome: `${response.statusCode} ${response.headers['flyball-reason'] ?? ''}`.trim(),
        text: response.toArray().then(String, String),
      }),
    );
  });
}

function startSaving(policies: string) {
  const folder = createFolder();
  onTestFinished(folder.remove);
  return startSmall(policies, { state: folder.pathOf('state') });
}

/** Each user has a bucket, so that no share is leased before a user's first call. */
async function startUnderControlPlane(policies: string) {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address } = await world.start(policies.replace('unit:', 'per: [user], unit:'));
  return startSmall(policies, { control: { addresses: [address], isEncrypted: false } });
}

/** Requests that await responses occupy 8 of the 16 MiB. */
async function startFull() {
  const small = await startSmall();
  for (const [at, bytes] of [3 * MB, 3 * MB, 2 * MB].entries()) {
    void small.send(bodyOf(bytes));
    await small.call(at);
  }
  return small;
}

describe('a request body', () => {
  const STRICT = '{name: strict, unit: USD, budget: {limit: "9000", period: Day}, reserve: Strict}';
  const CASES: [string, Form, string, object?][] = [
    ...Object.values(STREAMED).map((form): [string, Form, string] => [form.name, form, policyOf([TOKENS])]),
    ['with runaway rules', CHAT, policyOf([TOKENS], '  anomaly: {action: Alert}\n')],
    [
      'while a cap field is being probed',
      CHAT,
      policyOf([STRICT]),
      { model: 'deepseek-chat', max_completion_tokens: 9 },
    ],
    ['for a plain HTTP tool', { ...CHAT, path: '/upstream/tools/save' }, noDeletes()],
  ];

  it.each(CASES)('is freed once its response begins: %s', async (_, form, policies, more) => {
    const { send, begin } = await startSmall(policies);
    const body = bodyOf(2 * MB, form, more);
    const open = async (at: number) => (await Promise.all([send(body, {}, form.path), begin(at)]))[0].outcome;
    await open(0);
    const before = heapBytes();
    for (let at = 1; at <= 10; at++) expect(await open(at)).toBe('200');
    await until(heapBytes, (bytes) => bytes - before < 8 * MB);
  });
});

describe('when the memory budget for bodies is exhausted', () => {
  it('a large request waits until the response to another request begins, but a small request does not wait', async () => {
    const { send, begin, call, calls, untilOpen } = await startFull();
    const waiting = send(bodyOf(3 * MB));
    await untilOpen(4);
    const [small] = await Promise.all([send(bodyOf(100)), begin(3)]);
    expect([small.outcome, calls.length]).toEqual(['200', 4]);
    await Promise.all([begin(0), begin(1)]);
    (await call(4)).end();
    expect((await waiting).outcome).toBe('200');
  });

  const noise = Array.from({ length: 1_000 }, (_, at) => createHash('sha256').update(`${at}`).digest('hex'));
  it.each<[string, Buffer, Record<string, string>, string?]>([
    ['with Content-Length', bodyOf(3 * MB), {}],
    ['with chunked encoding, whatever its size', bodyOf(MB / 2), { 'transfer-encoding': 'chunked' }],
    ['with compression', gzipSync(bodyOf(0, CHAT, { noise })), { 'content-encoding': 'gzip' }],
  ])('a waiting request is denied at its deadline: body %s', async (_, body, headers) => {
    const { send, calls } = await startFull();
    const { outcome, text } = await send(body, { ...headers, ...IMPATIENT });
    expect([outcome, calls.length]).toEqual(['503 TOO_MUCH_HELD', 3]);
    expect(await text).toContain('give the sidecar more memory');
  });

  it('a client that sends its entire body before reading gets the denial, not a connection reset', async () => {
    const client = connect((await startFull()).sidecar.port, { staysOpen: true });
    await client.send(requestOf(`POST ${CHAT.path}`, bodyOf(20 * MB), ['x-stainless-timeout: 0.4']));
    expect((await client.answer()).status).toBe(503);
    client.socket.end();
    expect(await client.closed).toBe(false);
  });

  it('an HTTP/2 request is also denied', async () => {
    const session = connectHttp2((await startFull()).url);
    onTestFinished(() => session.destroy());
    const stream = session.request({ ':method': 'POST', ':path': CHAT.path, ...IMPATIENT });
    const [headers] = await once(stream.on('error', () => undefined).end(bodyOf(3 * MB)), 'response');
    expect(headers['flyball-reason']).toBe('TOO_MUCH_HELD');
  });

  it('a waiting request is denied at shutdown', async () => {
    const { send, sidecar, untilOpen } = await startFull();
    const waiting = send(bodyOf(3 * MB));
    await untilOpen(4);
    // Once a later request has been denied for lack of memory, the first one must already be waiting.
    await send(bodyOf(3 * MB), IMPATIENT);
    void sidecar.close();
    expect((await waiting).outcome).toBe('503 SHUTTING_DOWN');
  });

  it("one caller's held requests are evicted to make room for a caller that uses less memory", async () => {
    const slot = '{name: slot, per: [user], unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}';
    const { send, call, metrics } = await startSmall(policyOf([slot]));
    const bob = { 'flyball-user': 'bob', 'x-stainless-timeout': '600' };
    void send(bodyOf(0), bob);
    await call(0);
    const flood = Array.from({ length: 5 }, () => send(bodyOf(2 * MB), bob));
    await until(metrics, (all) => all.includes('flyball_held_calls 5\n'));
    void send(bodyOf(2 * MB), { 'flyball-user': 'ann' });
    await call(1);
    expect((await Promise.race(flood)).outcome).toBe('503 TOO_MUCH_HELD');
  });

  it('small requests count against the budget as soon as they wait', async () => {
    const slot = '{name: slot, unit: Concurrency, max: 5, onLimit: {maxWait: 60s}}';
    const { send, metrics } = await startSmall(policyOf([slot]));
    for (let sent = 0; sent < 105; sent++) void send(bodyOf(60_000), { 'x-stainless-timeout': '600' });
    await until(metrics, (all) => all.includes('flyball_held_calls 100\n'));
    expect((await send(bodyOf(3 * MB), IMPATIENT)).outcome).toBe('503 TOO_MUCH_HELD');
  });

  describe.each([
    ['its charge to be saved', startSaving],
    ["an owner's reply", startUnderControlPlane],
  ])('a request that only waits for %s is not evicted', (_, startWith) => {
    const policies = `${policyOf([TOKENS])}  restrictedTools: [delete_*]\n  hideRestrictedTools: true\n`;

    it.each([
      ['of equal size', [3, 3, 3, 3]],
      ['of smaller size', [3, 2.8, 2.6, 2.4]],
    ])('for requests %s', async (_, sizes) => {
      const { send, server } = await startWith(policies);
      server.on('request', (incoming, response) =>
        incoming.on('end', () => response.writeHead(200, { 'content-type': 'text/event-stream' }).end()),
      );
      // Hiding this tool edits the body, so that its claim leaves no room for the next request.
      const tools = [{ type: 'function', function: { name: 'delete_file' } }];
      const answers = await Promise.all(
        sizes.map((size, at) => send(bodyOf(size * MB, CHAT, { tools }), { 'flyball-user': `user-${at}` })),
      );
      expect(answers.map(({ outcome }) => outcome)).toEqual(sizes.map(() => '200'));
    });

    it('for a response that exceeds the budget', async () => {
      const { send, call, begin } = await startWith(policies);
      for (const [at, bytes] of [3 * MB, 3 * MB, 0].entries()) {
        void send(bodyOf(bytes));
        await call(at);
      }
      const buffered = (await call(2)).writeHead(200, { 'content-type': 'application/json' });
      buffered.write(`{"padding":"${'a'.repeat(20 * MB)}`);
      // The response grows past the budget during these calls.
      for (let at = 3; at < 13; at++) {
        const answer = send(bodyOf(0), { 'flyball-user': `user-${at}` });
        await Promise.race([answer, begin(at)]);
        expect((await answer).outcome).toBe('200');
      }
    });
  });

  it('a WebSocket is closed if its message does not fit in memory', async () => {
    const world = await startWorld({ parts });
    const [first, second] = [await connectSocket(world), await connectSocket(world)];
    for (const { socket } of [first, second])
      socket.send(JSON.stringify(CREATE).padEnd(9 * MB), { fin: false });
    expect(await Promise.race([first.closed, second.closed])).toEqual([
      1013,
      expect.stringContaining('memory'),
    ]);
    expect(await readMetric(world, 'flyball_capacity_denials_total', { reason: 'TOO_MUCH_HELD' })).toBe(1);
  });
});

it.each([
  ['expands over 100 times', 32 * MB, 'expands more than 100 times, .* send it uncompressed'],
  ['exceeds --max-body', 50_000, 'larger than 50000 bytes, .* raise --max-body'],
])('the 413 response explains the cause when a compressed body %s', async (_, maxBody, advice) => {
  const { url } = await start({ policies: policyOf([TOKENS]), settings: { maxBody } });
  const headers = { ...HEADERS, 'content-encoding': 'gzip' };
  const answer = await sendCall(url + CHAT.path, gzipSync(bodyOf(MB)), headers);
  expect([answer.status, await answer.text()]).toEqual([413, expect.stringMatching(advice)]);
});

describe('an unread response', () => {
  useVirtualTime();

  it('is dropped to free memory for a waiting request', async () => {
    const { send, call, calls, sidecar } = await startSmall(noDeletes());
    const client = connect(sidecar.port);
    client.socket.pause();
    await client.send(requestOf(`POST ${CHAT.path}`, bodyOf(0)));
    const response = (await call(0)).writeHead(200, { 'content-type': 'application/json' });
    await once(response.end(bodyOf(20 * MB)), 'finish');
    void send(bodyOf(3 * MB));
    await idle();
    await call(1);
    expect(calls).toHaveLength(2);
    expect(sidecar.openCalls).toBe(1);
  });
});

describe('a client that stalls during upload', () => {
  const head = requestHead(`POST ${CHAT.path}`, [`Content-Length: ${3 * MB}`]);

  it('reserves no memory by sending only headers', async () => {
    const { send, begin, sidecar, untilOpen } = await startSmall();
    await connect(sidecar.port).send(`${head}{`);
    await untilOpen(1);
    const [answer] = await Promise.all([send(bodyOf(3 * MB), IMPATIENT), begin(0)]);
    expect(answer.outcome).toBe('200');
  });

  it('loses its memory reservation to a waiting request', { timeout: 30_000 }, async () => {
    const { sidecar } = await startSmall();
    const clients = [connect(sidecar.port), connect(sidecar.port)];
    for (const client of clients) void client.send(head.padEnd(100_000));
    await Promise.race(clients.map((client) => client.received('flyball-reason: TOO_MUCH_HELD')));
  });
});

describe('under tool rules', () => {
  const toolCall = {
    index: 0,
    id: 'c',
    type: 'function',
    function: { name: 'delete_file', arguments: '{"§":1}' },
  };
  const choice = {
    index: 0,
    delta: { role: 'assistant', tool_calls: [toolCall] },
    finish_reason: 'tool_calls',
  };
  const DELETE = `data: ${JSON.stringify({ id: 'a', choices: [choice] })}\n\ndata: [DONE]\n\n`;

  const padded = (bytes: number) =>
    JSON.stringify({
      id: 'a',
      choices: [{ index: 0, message: { ...choice.delta, content: 'a'.repeat(bytes) } }],
    });
  const JSON_TYPE = { 'content-type': 'application/json' };

  it.each<[string, Record<string, string>, Buffer | string]>([
    ['whole', JSON_TYPE, padded(5 * MB)],
    ['compressed', { ...JSON_TYPE, 'content-encoding': 'gzip' }, gzipSync(padded(5 * MB))],
    ['streamed', { 'content-type': 'text/event-stream' }, DELETE.replace('§', '§'.repeat(2 * MB))],
  ])(
    'responses that exceed the memory budget are all checked and delivered: %s',
    async (_, headers, body) => {
      const { send, server } = await startSmall(noDeletes());
      server.on('request', (_, response) => response.writeHead(200, headers).end(body));
      const answers = [0, 1, 2].map(() => send(bodyOf(0)));
      for (const { text } of await Promise.all(answers)) {
        const whole = await text;
        expect([whole.includes('§'), whole.includes('was not run')]).toEqual([false, true]);
      }
    },
  );

  const LIST = Buffer.from('{"jsonrpc":"2.0","id":1,"method":"tools/list"}');
  it.each([
    ['from a model', bodyOf(0), CHAT.path],
    ['from a tool server', LIST, '/upstream/tools/mcp'],
  ])(
    'a buffered response %s counts against the memory budget until the response ends',
    async (_, body, path) => {
      const { send, call } = await startSmall(`${noDeletes()}  hideRestrictedTools: true\n`);
      const first = send(body, {}, path);
      const response = (await call(0)).writeHead(200, JSON_TYPE);
      // More than the socket buffers can hold.
      await new Promise((resolve) => response.write(`{"padding":"${'a'.repeat(20 * MB)}`, resolve));
      expect((await send(bodyOf(3 * MB), IMPATIENT)).outcome).toBe('503 TOO_MUCH_HELD');
      response.end('"}');
      expect((await (await first).text).length).toBeGreaterThan(20 * MB);
      void send(bodyOf(3 * MB));
      await call(1);
    },
  );

  it('a large request body is retained so that the sidecar can send a follow-up request', async () => {
    const { send, begin, call } = await startSmall(noDeletes());
    void send(bodyOf(3 * MB));
    (await begin(0)).end(DELETE);
    expect(Number((await call(1)).req.headers['content-length'])).toBeGreaterThan(3 * MB);
  });

  it.each([
    ['with a notice', {}, true],
    ['without a notice in JSON mode', { response_format: { type: 'json_object' } }, false],
  ])(
    'a denied tool call is still withheld %s after its request body was evicted from memory',
    async (_, more, hasNotice) => {
      const { send, begin, call, calls } = await startSmall(noDeletes());
      const open = async (at: number, bytes: number) =>
        (await Promise.all([send(bodyOf(bytes, CHAT, more), IMPATIENT), begin(at)]))[0];
      const largest = await open(0, 3 * MB);
      const before = heapBytes();
      for (let at = 1; at <= 16; at++) expect((await open(at, 2 * MB)).outcome).toBe('200');
      await until(heapBytes, (bytes) => bytes - before < 16 * MB);
      (await call(0)).end(DELETE);
      const text = await largest.text;
      expect([text.includes('§'), text.includes('was not run'), calls.length]).toEqual([
        false,
        hasNotice,
        17,
      ]);
    },
  );
});
