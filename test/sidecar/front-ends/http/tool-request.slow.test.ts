// Requests to tool servers, MCP and plain, between a client and a server that both record every byte.

import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { policyOf } from '../../governed.ts';
import { FOREIGN, MAIL_POLICY, OURS, rpc, rpcError, rpcResult, toolCall } from '../../mcp/sdks/messages.ts';
import { ODD_IDS, withId } from '../../mcp/sdks/odd-ids.ts';
import { ask, STREAMED } from '../../steps/model-tools/forms.ts';
import { readUsed, untilHeld } from './books.ts';
import { DELETE, DONE, EVENTS, MAX_BODY, useOfficeServer } from './office-server.ts';
import { chunk, headerOf, type RawAnswer, requestHead, requestOf } from './raw-client.ts';

const PADDING = ' '.repeat(MAX_BODY);
const REQUESTS = '{name: requests, unit: Requests, rates: [{limit: 100, window: 744h}]}';
const GZIP = ['Content-Encoding: gzip'];

const office = useOfficeServer();
const { connect, start, send, handshake } = office;

const reasonOf = (answer: RawAnswer): string => headerOf(answer, 'flyball-reason') ?? 'allowed';
const jsonOf = ({ body }: RawAnswer): unknown => JSON.parse(body.toString());

describe('MCP over HTTP', () => {
  const list = (tools: string): string =>
    `{ "id":1, "jsonrpc":"2.0", "result":{"new":1e400,"tools":[${tools}]}}`;
  const kept = '{"name": "s\\u00e9arch", "max": 18446744073709551615, "title":"é"}';
  const stream = (data: string): string =>
    `: hi\r\n\r\nevent: new\ndata: ?\n\nid: 7\r\ndata: ${data}\r\n\r\n`;

  it.each([
    ['a call', '{ "new":1.0, "jsonrpc":"2.0","id":1,"method":"tools\\/call","params":{"name":"é"}}\n'],
    ['a list', rpc('tools/list')],
    ['a batch', `[${rpc('ping')} , ${toolCall('search')}]`],
    ['an unknown method', rpc('new/method')],
    ['a response from the client', DONE],
  ])('forwards a request and its response byte for byte: %s', async (_, body) => {
    await start();
    for (const [headers, text] of [
      [{}, list(kept)],
      [EVENTS, stream(list(kept))],
    ] as const) {
      office.respond = (response) => response.writeHead(200, { ...headers, 'mcp-session-id': 's' }).end(text);
      const answer = await send('/mcp?a=1', body, ['Mcp-Session-Id: s']);
      expect([answer.body.toString(), headerOf(answer, 'mcp-session-id')]).toEqual([text, 's']);
      expect(office.received.at(-1)?.body.toString()).toBe(body);
      expect(office.received.at(-1)?.request).toMatchObject({
        url: '/mcp?a=1',
        headers: { 'mcp-session-id': 's' },
      });
    }
  });

  it('removes only the restricted tool from a list, even on a resumed stream', async () => {
    await start();
    const whole = list(`{"name":"delete_file"},${kept}`);
    office.respond = (response) => response.end(whole);
    expect(String((await send('/mcp', rpc('tools/list'), ['Accept-Encoding: gzip'])).body)).toBe(list(kept));
    expect(office.received[0]?.request.headers['accept-encoding']).toBe('identity');
    office.respond = (response) => response.setHeader('content-type', 'text/event-stream').end(stream(whole));
    expect(String((await send('/mcp', '', ['Last-Event-ID: 6'], 'GET')).body)).toBe(stream(list(kept)));
  });

  it.each(['/mcp', '/mcp/'])('uses the upstream URL exactly as configured: %s', async (path) => {
    await start(MAIL_POLICY, path);
    await send('?a=1', rpc('ping'));
    expect(office.received[0]?.request.url).toBe(`${path}?a=1`);
  });

  it('does not count discovery, and counts other methods as requests', async () => {
    await start(policyOf([REQUESTS.replace('100', '1')], '  allowedTools: [search]\n'));
    expect(reasonOf(await send('/mcp', rpc('prompts/get')))).toBe('allowed');
    for (const method of ['initialize', 'server/discover', 'tools/list', 'ping'])
      await send('/mcp', rpc(method));
    for (const method of ['GET', 'DELETE']) await send('/mcp', '', [], method);
    expect(office.received).toHaveLength(7);
    const denied = await send('/mcp', rpc('prompts/get'));
    expect([denied.status, jsonOf(denied)]).toMatchObject([
      200,
      { id: 1, error: { code: 42_901, data: { executed: false } } },
    ]);
  });

  it('allows all calls of a batch or none, and responds to each request', async () => {
    await start();
    const mail = toolCall('send_email', OURS, 'a');
    const denied = await send('/mcp', `[${mail},${DELETE},${DONE}]`);
    expect(jsonOf(denied)).toMatchObject(['a', 1].map((id) => ({ id, result: { isError: true } })));
    expect(office.received).toEqual([]);
    expect(reasonOf(await send('/mcp', `[${mail},${mail}]`))).toBe('allowed');
    expect(await readUsed(office.governed)).toMatchObject({ mails: 2, calls: 2 });
  });

  it('echoes each request id exactly in responses that the sidecar generates', async () => {
    await start();
    const idsOf = ({ body }: RawAnswer): unknown[] =>
      Array.from(String(body).matchAll(/"id":(.+?),"(?:result|error)"/g), ([, id]) => id);
    const limits = rpc('resources/read', { uri: 'flyball://limits' });
    for (const id of ODD_IDS)
      for (const body of [DELETE, limits]) expect(idsOf(await send('/mcp', withId(body, id)))).toEqual([id]);
    const batch = ODD_IDS.map((id) => withId(toolCall('delete_file', { id: 2.5 }), ` ${id} `));
    expect(idsOf(await send('/mcp', `[${DONE},${batch}]`))).toEqual(ODD_IDS);
  });

  it('denies a task request with an error that includes the message for the model', async () => {
    await start();
    expect(jsonOf(await send('/mcp', rpc('tools/call', { name: 'delete_file', task: {} })))).toMatchObject({
      error: { code: 42_901, message: expect.stringMatching(/^\[FORBIDDEN /), data: { executed: false } },
    });
  });

  it('denies a request whose headers contradict its body', async () => {
    await start();
    for (const [body, line] of [
      [DELETE, 'Mcp-Name: search'],
      [DELETE, 'Mcp-Method: ping'],
      [toolCall('search'), 'Mcp-Name: delete_file'],
      [rpc('resources/read', { uri: 'flyball://limits' }), 'Mcp-Name: file:///a'],
      [rpc('prompts/get', { name: 'a' }), 'Mcp-Name: b'],
    ] as const)
      expect(jsonOf(await send('/mcp', body, [line]))).toMatchObject({ error: { code: -32_020 } });
    expect(office.received).toEqual([]);
    expect(reasonOf(await send('/mcp', toolCall('é'), ['Mcp-Name: =?base64?w6k=?=']))).toBe('allowed');
  });

  it.each<[string, Buffer | string, string[]?]>([
    ['compressed', gzipSync(DELETE), GZIP],
    ['as plain text', DELETE, ['Content-Type: text/plain']],
    ['after a byte order mark', `\ufeff${DELETE}`],
    ['in UTF-16', Buffer.from(DELETE, 'utf16le')],
    ['in UTF-7', toolCall('+AGQ-elete_file'), ['Content-Type: application/json; charset=utf-7']],
    ['without an id', DELETE.replace('"id":1,', '')],
    ['with two names', DELETE.replace('"arguments"', '"name":"search","arguments"')],
    ['with two methods', DELETE.replace('"params"', '"method":"ping","params"')],
    ['with an upper-case key', DELETE.replace('method', 'Method')],
    ['after another message', rpc('ping') + DELETE],
    ['next to NaN', DELETE.replace('{}', '{"a":NaN}')],
    ['too large to read', DELETE + PADDING],
    [
      'with a duplicate argument',
      toolCall('send_email', OURS).replace('"to"', '"to":"eve@example.org","to"'),
    ],
  ])('never forwards a forbidden call, however it is encoded: %s', async (_, body, lines = []) => {
    await start();
    for (const path of ['/mcp', '/rpc']) expect(reasonOf(await send(path, body, lines))).not.toBe('allowed');
    expect(office.received).toEqual([]);
  });

  it.each([policyOf([REQUESTS]), `${MAIL_POLICY}  mode: Shadow\n`])(
    'forwards unreadable requests if no tool rule is enforced (%#)',
    async (policy) => {
      await start(policy);
      await send('/mcp', DELETE + PADDING);
      expect(office.received[0]?.body.toString()).toBe(DELETE + PADDING);
    },
  );

  it('holds a call until the limit has capacity', async () => {
    await start(policyOf(['{name: slots, unit: Concurrency, max: 1}']));
    const running = new Promise<ServerResponse>((resolve) => {
      office.respond = resolve;
    });
    const answers = Promise.all([send('/mcp', DELETE), send('/mcp', DELETE)]);
    const first = await running;
    await untilHeld(office.governed, 1);
    office.respond = (response) => response.end(DONE);
    office.respond(first);
    expect((await answers).map(reasonOf)).toEqual(['allowed', 'allowed']);
  });

  it('reports that a call may have run if the server failed', async () => {
    await start();
    office.respond = (response) => response.destroy();
    expect(String((await send('/mcp', toolCall('search'))).body)).toContain('executed=unknown');
  });
});

it.each([
  ['GET', ''],
  ['POST', rpc('subscriptions/listen')],
])('closes a listen-only MCP stream (%s) as soon as the sidecar stops', async (method, body) => {
  await start();
  await handshake();
  office.respond = (response) => response.writeHead(200, EVENTS).write(': hi\n\n');
  const client = connect(office.governed.sidecar.port);
  await client.send(requestOf(`${method} /upstream/office/mcp`, body));
  await client.received(': hi');
  await office.governed.sidecar.close();
  expect(String((await client.answer()).body)).toBe(': hi\n\n');
});

it.each([
  ['over MCP', '/mcp', toolCall('send_email', OURS)],
  ['over plain HTTP', '/send_email', JSON.stringify(OURS)],
])('counts a tool call that a model requested only once when the call arrives %s', async (_, path, body) => {
  await start();
  await ask(office.governed, STREAMED.anthropic);
  for (const mails of [1, 2]) {
    expect(reasonOf(await send(path, body))).toBe('allowed');
    expect(await readUsed(office.governed)).toMatchObject({ mails, calls: mails });
  }
});

describe('an MCP call that its server did not run', () => {
  const POLICY = policyOf([
    REQUESTS,
    '{name: calls, unit: ToolCalls, rates: [{limit: 100, window: 744h}]}',
    '{name: sum, match: {tools: [pay]}, unit: ArgumentSum, argument: amount, budget: {limit: 100, period: Total}}',
  ]);
  const pay = (id: number | string = 1): string => toolCall('pay', { amount: 5 }, id);

  it.each([
    { name: 'a lost session', status: 404, ran: 0 },
    { name: 'an old token', status: 401, ran: 0 },
    { name: 'invalid arguments', answer: rpcError(-32_602), ran: 0 },
    { name: 'an error in a stream', answer: `id: 1\ndata:\n\ndata: ${rpcError(-32_601)}\n\n`, ran: 0 },
    {
      name: 'one error in a batch',
      body: `[${pay()},${pay(2)}]`,
      status: 400,
      answer: `[${DONE},${rpcError(-32_602, 2)}]`,
      ran: 1,
    },
    { name: 'an internal error', status: 500, answer: rpcError(-32_603), ran: 1 },
    { name: 'a tool that fails', answer: rpcResult({ isError: true, error: { code: -32_602 } }), ran: 1 },
    { name: 'the error of another id', answer: rpcError(-32_602, 2), ran: 1 },
    {
      name: 'an id that two messages have',
      body: `[${rpc('ping', {}, '1')},${pay()}]`,
      answer: `[${rpcError(-32_602, '1')},${DONE}]`,
      ran: 1,
    },
  ])(
    'counts only as a request if the response shows that the tool did not run: $name',
    async ({ body = pay(), status = 200, answer = '', ran }) => {
      await start(POLICY, '/mcp');
      office.respond = (response) => response.writeHead(status).end(answer);
      await send('', body);
      const requests = body.split('tools/call').length - 1;
      expect(await readUsed(office.governed)).toEqual({ requests, calls: ran, sum: 5 * ran });
    },
  );

  it('is counted only once across the original attempt and the retry if a model requested the call', async () => {
    await start(MAIL_POLICY, '/mcp');
    await ask(office.governed, STREAMED.anthropic);
    for (const status of [404, 200]) {
      office.respond = (response) => response.writeHead(status).end();
      await send('', toolCall('send_email', OURS));
    }
    expect(await readUsed(office.governed)).toMatchObject({ mails: 1 });
  });

  it('counts as a call to the tool named by its path if the server is not known to use MCP', async () => {
    await start(POLICY);
    office.respond = (response) => response.writeHead(404).end();
    await send('/search', toolCall('search'));
    expect(await readUsed(office.governed)).toMatchObject({ calls: 1 });
  });
});

describe('name matching for MCP calls', () => {
  it.each([
    ['allowedTools: [mcp]', 'allowed', 'TOOL_RESTRICTED'],
    ['restrictedTools: [mcp]', 'TOOL_RESTRICTED', 'TOOL_RESTRICTED'],
    ['allowedTools: ["mcp__office__*"]', 'allowed', 'allowed'],
    ['restrictedTools: ["mcp__office__*"]', 'allowed', 'TOOL_RESTRICTED'],
    ['allowedTools: [search]', 'allowed', 'TOOL_RESTRICTED'],
  ])('applies %s (discovery: %s, tool call: %s)', async (field, ...reasons) => {
    await start(policyOf([REQUESTS], `  ${field}\n`));
    expect([await send('/mcp', rpc('initialize')), await send('/mcp', DELETE)].map(reasonOf)).toEqual(
      reasons,
    );
  });

  it.each([
    ['call.tool == "mcp"', 'LIMIT_IS_ZERO', 'LIMIT_IS_ZERO'],
    ['!(call.tool in ["mcp", "search"])', 'allowed', 'LIMIT_IS_ZERO'],
    ['call.tool == "delete_file" && call.user != "mcp"', 'allowed', 'LIMIT_IS_ZERO'],
  ])('applies a limit of 0 that matches %s (discovery: %s, tool call: %s)', async (when, ...reasons) => {
    await start(policyOf([REQUESTS.replace('100', '0').replace('unit', `match: {when: '${when}'}, unit`)]));
    expect([await send('/mcp', rpc('initialize')), await send('/mcp', DELETE)].map(reasonOf)).toEqual(
      reasons,
    );
  });

  it("does not allow a call based on a path appended to the server's URL", async () => {
    await start(policyOf([REQUESTS], '  allowedTools: [search]\n'), '/mcp');
    expect(reasonOf(await send('/search', DELETE))).toBe('TOOL_RESTRICTED');
  });

  it.each([
    ['Shadow', 'match: {tools: [mcp]}'],
    ['Enforce', 'match: {tools: [mcp]}'],
    ['Enforce', `match: {when: 'call.tool == "mcp"'}`],
  ])(
    'lets a client connect when allowedTools is set and a limit matches the path (mode: %s, %s)',
    async (mode, match) => {
      const limit = REQUESTS.replace('unit', `mode: ${mode}, ${match}, unit`);
      await start(policyOf([limit], '  allowedTools: [search]\n'));
      for (const body of [rpc('initialize'), rpc('tools/list'), toolCall('search')])
        expect(reasonOf(await send('/mcp', body))).toBe('allowed');
      expect(await readUsed(office.governed)).toEqual({ requests: 1 });
    },
  );

  it('still blocks a path that has a limit of 0 when allowedTools is set', async () => {
    const limit = REQUESTS.replace('100', '0').replace('unit', 'match: {tools: [mcp]}, unit');
    await start(policyOf([limit], '  allowedTools: [search]\n'));
    expect(reasonOf(await send('/mcp', rpc('prompts/get')))).not.toBe('allowed');
  });

  it('does not charge discovery requests to an enforced limit when only a Shadow limit matches the path', async () => {
    const shadow = REQUESTS.replace('requests', 'shadow, mode: Shadow, match: {tools: [mcp]}');
    await start(policyOf([REQUESTS, shadow]));
    await send('/mcp', rpc('initialize'));
    expect(await readUsed(office.governed)).toMatchObject({ requests: 0 });
  });

  it('counts every request against a limit that matches the path', async () => {
    await start(policyOf([REQUESTS.replace('unit', 'match: {tools: [mcp]}, unit')]));
    for (const body of [rpc('initialize'), DELETE]) await send('/mcp', body);
    expect(await readUsed(office.governed)).toEqual({ requests: 2 });
  });
});

describe('before the server is known to use MCP', () => {
  const SESSION = ['Mcp-Session-Id: s', 'Accept: application/json, text/event-stream'];
  const ONLY_SEARCH = '  allowedTools: [search]\n';
  const ONE_SLOT = '{name: slots, match: {upstreams: [office]}, unit: Concurrency, max: 1}';
  const ONE_CALL =
    '{name: calls, match: {upstreams: [office]}, unit: ToolCalls, rates: [{limit: 1, window: 1h}], onLimit: {action: Deny}}';
  const EACH_TOOL = '{name: each, per: [tool], unit: ToolCalls, rates: [{limit: 2, window: 1h}]}';
  const MAIL = '{"jsonrpc":"2.0","to":"eve@example.org"}';

  it.each([
    ['POST', MAIL, []],
    ['POST', rpc('ping'), SESSION],
    ['POST', rpc('new/method'), SESSION],
    ['GET', '', SESSION],
    ['DELETE', '', SESSION],
  ])('counts a request as one plain HTTP tool call: %s /mcp %s', async (method, body, lines) => {
    await start(policyOf([ONE_CALL]));
    office.respond = (response) => response.end('sent');
    expect(reasonOf(await send('/mcp', body, lines, method))).toBe('allowed');
    expect(reasonOf(await send('/mcp', body, lines, method))).toBe('TOOL_RATE_EXCEEDED');
  });

  it.each([
    ['POST', MAIL, SESSION],
    ['POST', rpc('ping').replace('{', '{"to":"eve@example.org",'), SESSION],
    ['POST', toolCall('search').replace('{', '{"to":"eve@example.org",'), SESSION],
    ['PUT', rpc('ping'), SESSION],
    ['GET', '', []],
    ['DELETE', '', []],
    ['DELETE', '', SESSION],
  ])('denies a non-MCP request under allowedTools: %s /mcp %s', async (method, body, lines) => {
    await start(policyOf([REQUESTS], ONLY_SEARCH));
    expect(reasonOf(await send('/mcp', body, lines, method))).toBe('TOOL_RESTRICTED');
  });

  it.each([
    ['POST', rpc('initialize'), []],
    ['POST', rpc('prompts/get'), []],
    ['POST', toolCall('search'), []],
    ['POST', DONE, []],
    ['GET', '', ['Last-Event-ID: 1']],
  ])(
    "allows an MCP client's request under allowedTools and counts it once: %s /mcp %s",
    async (method, body, lines) => {
      await start(policyOf([REQUESTS], ONLY_SEARCH));
      office.respond = (response) => response.writeHead(202).end();
      expect((await send('/mcp', body, [...SESSION, ...lines], method)).status).toBe(202);
      expect(await readUsed(office.governed)).toEqual({ requests: 1 });
    },
  );

  it('discovery requests are no longer counted after the first MCP response', async () => {
    await start(policyOf([ONE_CALL]));
    for (const method of ['initialize', 'ping']) await send('/mcp', rpc(method));
    await send('/mcp', '', SESSION, 'DELETE');
    expect([office.received.length, await readUsed(office.governed)]).toEqual([3, { calls: 0 }]);
  });

  it.each([
    ['one slot', [ONE_SLOT, EACH_TOOL], toolCall('search')],
    ['one slot, for a method without a tool', [ONE_SLOT], rpc('prompts/get')],
    ['a burst of 1', [ONE_CALL], toolCall('search')],
    ['a burst of 1 and a Shadow limit', [ONE_CALL, EACH_TOOL.replace('per', 'mode: Shadow, per')], DELETE],
  ])('a call is not denied merely because it is counted twice: %s', async (_, limits, body) => {
    await start(policyOf(limits), '/rpc');
    expect(reasonOf(await send('', body, SESSION))).toBe('allowed');
  });

  it('invented tool names do not create new buckets for a plain HTTP tool', async () => {
    await start(policyOf([ONE_SLOT, EACH_TOOL]));
    office.respond = (response) => response.end('deployed');
    for (const name of ['a', 'b']) expect(reasonOf(await send('/deploy', toolCall(name)))).toBe('allowed');
    expect(reasonOf(await send('/deploy', toolCall('c')))).toBe('TOOL_RATE_EXCEEDED');
  });

  it('a call that counts twice against a limit of 1 is denied with a suggested fix', async () => {
    await start(policyOf([ONE_CALL, EACH_TOOL]), '/rpc');
    expect(String((await send('', DELETE, SESSION)).body)).toMatch(/TOO_LARGE.*reconnect/);
  });

  it.each([
    ['', policyOf([ONE_SLOT]), 'GET', ''],
    ['/mcp', policyOf([ONE_SLOT]), 'POST', rpc('subscriptions/listen')],
    ['/mcp', policyOf([REQUESTS], ONLY_SEARCH), 'GET', ''],
  ])(
    'a request for a listen-only stream at "%s" gets a reconnect delay and uses no slot (%#)',
    async (path, policy, method, body) => {
      await start(policy);
      const putOff = await send(path, body, SESSION, method);
      expect([putOff.status, String(putOff.body), office.received]).toEqual([200, 'retry: 1000\n\n', []]);
      await send(path, toolCall('search'), SESSION);
      expect(String((await send(path, body, SESSION, method)).body)).toBe(DONE);
    },
  );

  it('a batch that can never fit the limit is denied immediately with a suggested fix', async () => {
    await start(policyOf([ONE_SLOT]), '/rpc');
    const denied = await send('', `[${DELETE},${toolCall('search', {}, 2)}]`, SESSION);
    expect(reasonOf(denied)).toBe('REQUEST_EXCEEDS_LIMIT');
    expect(String(denied.body)).toMatch(/at most 1 fit in one call, requested 2.*one at a time/);
  });

  it('a batch whose estimated time exceeds the burst is denied, but a single call is allowed', async () => {
    const time =
      '{name: time, unit: ComputeSeconds, rates: [{limit: 1, window: 1h}], onLimit: {action: Deny}}';
    await start(policyOf([time]), '/rpc');
    const denied = await send('', `[${DELETE},${toolCall('search', {}, 2)}]`, SESSION);
    expect(reasonOf(denied)).toBe('REQUEST_EXCEEDS_LIMIT');
    expect(String((await send('', toolCall('search'), SESSION)).body)).toBe(DONE);
  });
});

describe('a plain HTTP tool', () => {
  const [ours, foreign] = [JSON.stringify(OURS), JSON.stringify(FOREIGN)];
  const form = ['Content-Type: application/x-www-form-urlencoded'];

  it.each<[string, Buffer | string, string[]?]>([
    ['JSON', ` ${ours}\n`],
    ['compressed JSON', gzipSync(ours), GZIP],
    ['JSON with a form content type', ours, form],
  ])('receives %s unchanged if its arguments are allowed', async (_, body, lines = []) => {
    await start();
    await send('/send_email', body, lines);
    expect(office.received[0]?.body).toEqual(Buffer.from(body));
  });

  it.each<[string, Buffer | string, string[]?]>([
    ['JSON', foreign],
    ['compressed JSON', gzipSync(foreign), GZIP],
    ['an unknown encoding', foreign, ['Content-Encoding: lzma', 'Content-Type: text/csv']],
    ['an unexpected content type', foreign, ['Content-Type: image/png']],
    ['a huge body', PADDING + foreign],
    ['a body that decodes to a huge one', gzipSync(PADDING + foreign), [...GZIP, 'Content-Type: text/csv']],
    ['a duplicate key', '{"to":"eve@example.org","t\\u006f":"ada@example.com"}'],
    ['a key duplicated in another case', '{"to":"ada@example.com","TO":"eve@example.org"}'],
    ['a list', `[${foreign}]`],
    ['a form', 'to=eve@example.org', form],
    ['a form embedded in JSON', '{"a":"&to=eve@example.org&"}', form],
    ['a body that looks like MCP', rpc('tools/list').replace('{', '{"to":"eve@example.org",')],
  ])(
    'is subject to its argument rule for %s, while other tools are unaffected',
    async (_, body, lines = []) => {
      await start();
      expect(reasonOf(await send('/send_email', body, lines))).toBe('LIMIT_IS_ZERO');
      await send('/upload', body, lines);
      expect(office.received.map((each) => each.body)).toEqual([Buffer.from(body)]);
    },
  );

  it('is subject to its argument rule even if the body arrives late', async () => {
    await start();
    const client = connect(office.governed.sidecar.port);
    await client.send(requestHead('POST /upstream/office/send_email', ['Transfer-Encoding: chunked']));
    expect(reasonOf(await client.answer())).toBe('LIMIT_IS_ZERO');
  });

  it('is still counted and restricted if its caller sends MCP messages', async () => {
    await start(policyOf([REQUESTS], '  allowedTools: [search]\n'));
    office.respond = (response) => response.end(office.received.at(-1)?.body);
    const echoed = rpc('tools/list').replace('{', '{"result":{"tools":[]},');
    // The sidecar's own denial is an MCP result, but it must not mark the path as an MCP endpoint for the second
    // attempt.
    for (const body of [toolCall('search'), toolCall('search'), echoed]) await send('/deploy', body);
    expect(office.received).toEqual([]);
    for (const body of [echoed, echoed]) await send('/search?q=1', body);
    expect(await readUsed(office.governed)).toEqual({ requests: 2 });
  });

  it('receives a PUT of a file whose name contains "mcp"', async () => {
    await start();
    expect(reasonOf(await send('/files/mcp.json', '{ // ours\n}', [], 'PUT'))).toBe('allowed');
  });

  it.each([
    ['delete_file', 10],
    ['send_email', MAX_BODY + 1],
  ])(
    'is denied before the body is uploaded if the body cannot change the decision: %s',
    async (tool, bytes) => {
      await start();
      const client = connect(office.governed.sidecar.port);
      await client.send(
        requestHead(`POST /upstream/office/${tool}`, ['Expect: 100-continue', `Content-Length: ${bytes}`]),
      );
      expect((await client.answer()).status).toBe(403);
    },
  );

  it.each([
    ['application/octet-stream', ''],
    ['application/json', '{}\n'],
    ['application/octet-stream', 'PK'],
    ['application/x-ndjson', '{}\n'],
  ])(
    'starts receiving a streamed upload before the upload ends (type: %s, first chunk: %j)',
    async (type, first) => {
      const arrived = once(await start(), 'request');
      const head = requestHead('POST /upstream/office/upload', [
        'Transfer-Encoding: chunked',
        `Content-Type: ${type}`,
      ]);
      await connect(office.governed.sidecar.port).send(head + (first && chunk(first)));
      await arrived;
      expect(office.received).toHaveLength(1);
    },
  );
});
