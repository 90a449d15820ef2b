// The official clients, in front of official servers that do not support tasks.

import { randomUUID } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { TasksClientExtension } from '@modelcontextprotocol/client/ext/tasks';
import { Client as CoreClient } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport as CoreClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import { InMemoryEventStore } from '@modelcontextprotocol/sdk/examples/shared/inMemoryEventStore.js';
import { McpServer as CoreServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js';
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js';
import {
  CallToolResultSchema,
  CreateTaskResultSchema,
  EmptyResultSchema,
} from '@modelcontextprotocol/sdk/types.js';
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server';
import { describe, expect, onTestFinished, test } from 'vitest';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import type { GovernedOptions } from '../governed.ts';
import { rpc, rpcResult } from '../mcp/sdks/messages.ts';
import { withId } from '../mcp/sdks/odd-ids.ts';
import { createState, serve, startTaskSidecar, startWorld, taskPolicy } from './world.ts';

const INFO = { name: 'test', version: '1' };
const DONE = { content: [{ type: 'text' as const, text: 'done' }] };
const REPORT = { name: 'report', arguments: {} };

/** A tool that finishes when the test tells it to. */
function createTool() {
  const runs: { signal: AbortSignal | undefined; finish(): void }[] = [];
  const started = Promise.withResolvers<void>();
  return {
    runs,
    started: started.promise,
    run: (signal?: AbortSignal) => {
      started.resolve();
      return new Promise<typeof DONE>((resolve) => runs.push({ signal, finish: () => resolve(DONE) }));
    },
    finish: () => started.promise.then(() => runs[0]?.finish()),
  };
}

// In real time, because this SDK polls with its own timers.
describe('MCP revision 2025-11-25', () => {
  async function connect() {
    const tool = createTool();
    const server = new CoreServer(INFO);
    for (const name of ['report', 'search', 'delete_all'])
      server.registerTool(name, {}, ({ signal }) => tool.run(signal));
    server.registerTool('report_polled', {}, ({ closeSSEStream }) => {
      closeSSEStream?.();
      return tool.run();
    });
    server.registerTool('report_asking', {}, async ({ sendRequest }) => {
      await sendRequest({ method: 'ping' }, EmptyResultSchema);
      await sendRequest({ method: 'roots/list' }, EmptyResultSchema);
      return DONE;
    });
    const transport = new StreamableHTTPServerTransport({
      sessionIdGenerator: randomUUID,
      eventStore: new InMemoryEventStore(),
      retryInterval: 0,
    });
    await server.connect(transport as Transport);
    const { url } = await startTaskSidecar(
      await serve((request, response) => transport.handleRequest(request, response)),
      { policies: taskPolicy().replace('[report,', '["report*",') },
    );
    const client = new CoreClient(INFO, { enforceStrictCapabilities: true });
    await client.connect(new CoreClientTransport(new URL(`${url}/upstream/tools/mcp`)) as Transport);
    onTestFinished(() => client.close());
    const submit = async (name: string) =>
      (await client.request({ method: 'tools/call', params: { name } }, CreateTaskResultSchema, { task: {} }))
        .task.taskId;
    return { tool, client, submit, tasks: client.experimental.tasks };
  }

  test('a client discovers long-running tools and polls their tasks automatically', async () => {
    const { tool, client, tasks } = await connect();
    const { tools } = await client.listTools();
    expect(tools.filter(({ execution }) => execution?.taskSupport === 'optional')).toMatchObject([
      { name: 'report' },
      { name: 'report_polled' },
      { name: 'report_asking' },
    ]);
    const messages = [];
    for await (const message of tasks.callToolStream(REPORT)) {
      messages.push(message);
      await tool.finish();
    }
    expect([messages[0], messages.at(-1)]).toMatchObject([{ type: 'taskCreated' }, { result: DONE }]);
  });

  test('a call that does not request a task gets its result directly', async () => {
    const { tool, client } = await connect();
    expect((await Promise.all([client.callTool(REPORT), tool.finish()]))[0]).toEqual(DONE);
  });

  test('a cancellation reaches the tool, and a second cancellation is an error', async () => {
    const { tool, submit, tasks } = await connect();
    const id = await submit('report');
    await tool.started;
    const aborted = new Promise((resolve) => tool.runs[0]?.signal?.addEventListener('abort', resolve));
    expect((await tasks.cancelTask(id)).status).toBe('cancelled');
    await aborted;
    expect(tool.runs[0]?.signal?.aborted).toBe(true);
    await expect(tasks.cancelTask(id)).rejects.toMatchObject({ code: -32_602 });
  });

  test('a task gets its result from a server that closes the stream and expects polling', async () => {
    const { tool, submit, tasks } = await connect();
    const result = tasks.getTaskResult(await submit('report_polled'), CallToolResultSchema);
    await tool.finish();
    expect(await result).toMatchObject(DONE);
  });

  test('a tool gets a response to its ping, and an error for other requests to the client', async () => {
    const { submit, tasks } = await connect();
    expect(await tasks.getTaskResult(await submit('report_asking'), CallToolResultSchema)).toMatchObject({
      isError: true,
      content: [{ text: expect.stringContaining('is running as a task') }],
    });
  });

  test('a denial is returned as a tool result for the model', async () => {
    const { tool, submit, tasks } = await connect();
    const id = await submit('delete_all');
    expect(JSON.stringify(await tasks.getTaskResult(id, CallToolResultSchema))).toContain('TOOL_RESTRICTED');
    expect((await tasks.getTask(id)).status).toBe('completed');
    expect(tool.runs).toHaveLength(0);
  });
});

describe('the tasks extension', () => {
  useVirtualTime();

  async function connect(options: Partial<GovernedOptions> = {}) {
    const tool = createTool();
    const handler = createMcpHandler(() => {
      const server = new McpServer(INFO);
      server.registerTool('report', {}, () => tool.run());
      return server;
    });
    const upstream: URL = await serve(async (request, response) => {
      const headers = request.headers as Record<string, string>;
      const answer = await handler.fetch(
        new Request(upstream, { method: 'POST', headers, body: await text(request) }),
      );
      Readable.from(answer.body ?? []).pipe(response.writeHead(answer.status, [...answer.headers].flat()));
    });
    const { url, sidecar } = await startTaskSidecar(upstream, options);
    const tasks = new TasksClientExtension();
    const client = new Client(INFO, { extensions: [tasks], versionNegotiation: { mode: 'auto' } });
    await client.connect(new StreamableHTTPClientTransport(new URL(`${url}/upstream/tools/mcp`)));
    onTestFinished(() => client.close());
    const submit = async () => {
      const outcome = await tasks.callTool({ ...REPORT, _meta: { 'flyball.dev/idempotencyKey': 'k' } });
      return outcome.kind === 'task' ? outcome.task.taskId : 'no task';
    };
    return { tool, client, tasks, submit, sidecar };
  }

  test('a long call creates one task, however often it is sent with the same idempotency key', async () => {
    const { tool, client, tasks, submit } = await connect();
    expect(client.getServerCapabilities()?.extensions).toHaveProperty([tasks.id]);
    const id = await submit();
    expect(await submit()).toBe(id);
    await tool.finish();
    expect(await tasks.waitFor(id, { pollIntervalMs: 5 })).toMatchObject({
      status: 'completed',
      result: DONE,
    });
    expect(tool.runs).toHaveLength(1);
  });

  test('a call that finishes in time gets its result directly', async () => {
    const { tool, tasks } = await connect({ policies: taskPolicy({ terms: 'after: 30s' }) });
    expect((await Promise.all([tasks.callTool(REPORT), tool.finish()]))[0]).toMatchObject({ result: DONE });
  });

  test('a task can be cancelled, and an unknown task id is an error', async () => {
    const { tasks, submit } = await connect();
    const id = await submit();
    await tasks.update(id, {});
    await tasks.cancel(id);
    expect((await tasks.get(id)).status).toBe('cancelled');
    await expect(tasks.get(`fbt_${'0'.repeat(32)}`)).rejects.toMatchObject({ code: -32_602 });
  });

  test('a task fails when its sidecar shuts down, and reports that the tool may have run', async () => {
    const settings = { state: createState() };
    const { tool, submit, sidecar } = await connect({ settings });
    const id = await submit();
    await tool.started;
    await sidecar.close();
    const error = { message: expect.stringContaining('may have run') };
    expect(await (await connect({ settings })).tasks.get(id)).toMatchObject({ status: 'failed', error });
  });
});

describe('a request in the tasks extension', () => {
  useVirtualTime();

  const EXTENSIONS = { extensions: { 'io.modelcontextprotocol/tasks': {} } };
  const DECLARED = { _meta: { 'io.modelcontextprotocol/clientCapabilities': EXTENSIONS } };
  const LONG_ID = '9007199254740993';

  /** Starts a task and waits until its call has reached the server. Every request uses `LONG_ID`. */
  async function start() {
    const { tool, send, expectNothingOpen } = await startWorld();
    const ask = async (method: string, params: object, more = {}) => {
      const headers = { 'mcp-protocol-version': '2026-07-28', ...more };
      const init = { method: 'POST', headers, body: withId(rpc(method, params), LONG_ID) };
      const { status, body } = await send('/upstream/tools/mcp', init);
      return { status, body, ...JSON.parse(body) };
    };
    const created = await ask('tools/call', { ...REPORT, ...DECLARED });
    const task = { taskId: created.result.taskId, ...DECLARED };
    return { tool, expectNothingOpen, ask, created, task, response: (await tool.call()).response };
  }

  test('has its JSON-RPC id echoed exactly, including when the server sends the request', async () => {
    const { tool, expectNothingOpen, ask, created, task, response } = await start();
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    response.write(`data: ${withId(rpc('ping'), '2.0')}\n\n`);
    expect((await tool.call(1)).body).toContain('"id":2.0,');
    (await tool.call(1)).response.end();
    response.end(`data: ${withId(rpcResult(DONE), LONG_ID)}\n\n`);
    await expectNothingOpen();
    const ended = await ask('tasks/get', task);
    expect(ended.result).toMatchObject({ status: 'completed', result: DONE });
    for (const { body } of [created, ended]) expect(body).toContain(`"id":${LONG_ID},`);
  });

  test('has no effect if its headers contradict its body or it does not declare the extension', async () => {
    const { tool, ask, task } = await start();
    for (const answer of [
      await ask('tasks/cancel', task, { 'mcp-name': 'other' }),
      await ask('tasks/cancel', task, { 'mcp-method': 'tasks/get' }),
      await ask('tools/call', { ...REPORT, ...DECLARED }, { 'mcp-name': 'other' }),
    ])
      expect(answer).toMatchObject({ status: 400, error: { code: -32_020 } });
    const error = { code: -32_021, data: { requiredCapabilities: EXTENSIONS } };
    const { taskId } = task;
    for (const method of ['tasks/get', 'tasks/update', 'tasks/cancel', 'subscriptions/listen'])
      expect(await ask(method, { taskId, notifications: { taskIds: [taskId] } })).toMatchObject({
        status: 400,
        error,
      });
    expect(await ask('tasks/result', task)).toMatchObject({ status: 404, error: { code: -32_601 } });
    expect((await ask('tasks/get', task, { 'mcp-name': taskId })).result.status).toBe('working');
    expect(tool.calls).toHaveLength(1);
  });

  test.each([
    ['has no tasks', 404, { error: { code: -32_601 } }, { status: 200, error: { code: -32_602 } }],
    ['has lost the session', 404, { error: { code: -32_001 } }, { status: 404, error: { code: -32_001 } }],
    ['has that task', 200, { result: { taskId: 'own' } }, { status: 200, result: { taskId: 'own' } }],
  ])(
    'is forwarded when the sidecar does not own the task id, and gets a valid response if the server %s',
    async (_, status, reply, expected) => {
      const { tool, ask } = await start();
      const answer = ask('tasks/get', { taskId: 'own', ...DECLARED });
      (await tool.call(1)).response
        .writeHead(status)
        .end(withId(JSON.stringify({ id: 1, ...reply }), LONG_ID));
      expect(await answer).toMatchObject({ ...expected, body: expect.stringContaining(LONG_ID) });
    },
  );
});

describe("an MCP server's response", () => {
  useVirtualTime();

  const EVENTS = { 'content-type': 'text/event-stream' };
  const ANSWER = JSON.stringify({ jsonrpc: '2.0', id: 1, result: DONE });

  /** Starts a task, and returns the server's response object before anything is written to it. */
  async function start() {
    const { tool, send, expectNothingOpen } = await startWorld();
    const ask = async (method: string, params: object) => {
      const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
      const headers = { 'mcp-protocol-version': '2025-11-25', 'mcp-session-id': 's' };
      return JSON.parse((await send('/upstream/tools/mcp', { method: 'POST', headers, body })).body);
    };
    const { taskId } = (await ask('tools/call', { ...REPORT, task: {} })).result.task;
    const { response } = await tool.call();
    return { tool, expectNothingOpen, response, ask: (method = 'tasks/result') => ask(method, { taskId }) };
  }

  test.each<[string, (response: ServerResponse) => void]>([
    ['stays open', (response) => response.writeHead(200, EVENTS).write(`data: ${ANSWER}\r\n\r\n`)],
    [
      'breaks',
      (response) => response.writeHead(200, EVENTS).write(`data: ${ANSWER}\n\n`, () => response.destroy()),
    ],
    [
      'is unexpectedly compressed',
      (response) => response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync(ANSWER)),
    ],
  ])('yields its result even if it %s', async (_, respond) => {
    const { response, ask, expectNothingOpen } = await start();
    respond(response);
    expect(await ask()).toMatchObject({ result: DONE });
    await expectNothingOpen();
  });

  test('fails the task if the server requests input, with a hint to call the tool without a task', async () => {
    const { response, ask } = await start();
    response.end(JSON.stringify({ id: 1, result: { resultType: 'input_required' } }));
    expect((await ask()).error).toMatchObject({
      message: expect.stringContaining('without a task'),
      data: { reason: 'INPUT_REQUIRED' },
    });
  });

  test('is forwarded unchanged with all its events if it arrives in time', async () => {
    const { tool, send } = await startWorld({ policies: taskPolicy({ terms: 'after: 30s' }) });
    const _meta = {
      'io.modelcontextprotocol/clientCapabilities': { extensions: { 'io.modelcontextprotocol/tasks': {} } },
    };
    const answer = send('/upstream/tools/mcp', {
      method: 'POST',
      headers: { 'mcp-protocol-version': '2026-07-28' },
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: { ...REPORT, _meta } }),
    });
    const events = `: hi\r\nevent: new\r\ndata: ?\r\n\r\ndata: ${ANSWER}\n\n: bye`;
    const { body, response } = await tool.call();
    response.writeHead(200, EVENTS).end(events);
    expect([body.includes('/tasks'), (await answer).body]).toEqual([false, events]);
  });

  test('is resumed in its session after the last complete event', async () => {
    const { tool, response, ask, expectNothingOpen } = await start();
    response
      .writeHead(200, EVENTS)
      .write('id: 1\nretry: 0\ndata:\n\nid: 2\ndata: {"js', () => response.destroy());
    const resumed = await tool.call(1);
    expect(resumed.headers).toMatchObject({ 'last-event-id': '1', 'mcp-session-id': 's' });
    resumed.response.writeHead(200, EVENTS).end(`id: 2\ndata: ${ANSWER}\n\n`);
    expect(await ask()).toMatchObject({ result: DONE });
    await expectNothingOpen();
  });

  test('fails the task if the stream cannot be resumed, and reports that the tool may have run', async () => {
    const { tool, response, ask, expectNothingOpen } = await start();
    response.writeHead(200, EVENTS).end('id: 1\nretry: 0\ndata:\n\n');
    (await tool.call(1)).response.writeHead(404).end();
    expect((await ask()).error.data).toEqual({ reason: 'UPSTREAM_BROKEN', executed: null });
    await expectNothingOpen();
  });

  test('is closed when its task is cancelled, even after being resumed', async () => {
    const { tool, response, ask } = await start();
    response.writeHead(200, EVENTS).end('id: 1\nretry: 0\ndata:\n\n');
    const resumed = await tool.call(1);
    await ask('tasks/cancel');
    await idle();
    expect(resumed.response.destroyed).toBe(true);
    expect((await tool.call(2)).body).toContain('notifications/cancelled');
  });

  test.each([
    [307, 'UPSTREAM_REDIRECTED'],
    [401, 'UPSTREAM_DENIED'],
    [404, 'UPSTREAM_DENIED'],
  ])('marks the tool as not run if its status is %i', async (status, reason) => {
    const { response, ask } = await start();
    response.writeHead(status).end();
    expect((await ask()).error.data).toEqual({ reason, executed: false, status });
  });
});
