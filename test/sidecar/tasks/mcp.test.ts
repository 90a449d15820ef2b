// The official clients, in front of official servers that know nothing of tasks.

import { randomUUID } from 'node:crypto';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { TasksClientExtension } from '@modelcontextprotocol/client/ext/tasks';
import { Client as CoreClient } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport as CoreClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import { McpServer as CoreServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js';
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js';
import { CallToolResultSchema, CreateTaskResultSchema } from '@modelcontextprotocol/sdk/types.js';
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { GovernedOptions } from '../governed.ts';
import { until } from '../until.ts';
import { createState, serve, startTaskSidecar, taskPolicy } from './world.ts';

const INFO = { name: 'test', version: '1' };
const DONE = { content: [{ type: 'text' as const, text: 'done' }] };
const REPORT = { name: 'report', arguments: {} };

/** A tool that ends when the test says so. */
function createTool() {
  const runs: { signal: AbortSignal | undefined; finish(): void }[] = [];
  return {
    runs,
    run: (signal?: AbortSignal) =>
      new Promise<typeof DONE>((resolve) => runs.push({ signal, finish: () => resolve(DONE) })),
    finish: async () => (await until(() => runs[0], Boolean))?.finish(),
  };
}

describe('revision 2025-11-25', () => {
  async function connect() {
    const tool = createTool();
    const server = new CoreServer(INFO);
    for (const name of ['report', 'search', 'delete_all'])
      server.registerTool(name, {}, ({ signal }) => tool.run(signal));
    const transport = new StreamableHTTPServerTransport({ sessionIdGenerator: randomUUID });
    await server.connect(transport as Transport);
    const { url } = await startTaskSidecar(
      await serve((request, response) => transport.handleRequest(request, response)),
    );
    const client = new CoreClient(INFO, { enforceStrictCapabilities: true });
    await client.connect(new CoreClientTransport(new URL(`${url}/upstream/tools/mcp`)) as Transport);
    onTestFinished(() => client.close());
    const submit = async (name: string) =>
      (await client.request({ method: 'tools/call', params: { name } }, CreateTaskResultSchema, { task: {} }))
        .task.taskId;
    return { tool, client, submit, tasks: client.experimental.tasks };
  }

  test('a client learns which tools are long, and follows their tasks by itself', async () => {
    const { tool, client, tasks } = await connect();
    const { tools } = await client.listTools();
    expect(tools.filter(({ execution }) => execution?.taskSupport === 'optional')).toMatchObject([
      { name: 'report' },
    ]);
    const messages = [];
    for await (const message of tasks.callToolStream(REPORT)) {
      messages.push(message);
      await tool.finish();
    }
    expect([messages[0], messages.at(-1)]).toMatchObject([{ type: 'taskCreated' }, { result: DONE }]);
  });

  test('a call that asks for no task gets its result', async () => {
    const { tool, client } = await connect();
    expect((await Promise.all([client.callTool(REPORT), tool.finish()]))[0]).toEqual(DONE);
  });

  test('cancelling reaches the tool, and is an error the second time', async () => {
    const { tool, submit, tasks } = await connect();
    const id = await submit('report');
    await until(() => tool.runs.length, Boolean);
    expect((await tasks.cancelTask(id)).status).toBe('cancelled');
    await until(() => tool.runs[0]?.signal?.aborted, Boolean);
    await expect(tasks.cancelTask(id)).rejects.toMatchObject({ code: -32_602 });
  });

  test('a denial is a result that the model gets', async () => {
    const { tool, submit, tasks } = await connect();
    const id = await submit('delete_all');
    expect(JSON.stringify(await tasks.getTaskResult(id, CallToolResultSchema))).toContain('TOOL_RESTRICTED');
    expect((await tasks.getTask(id)).status).toBe('completed');
    expect(tool.runs).toHaveLength(0);
  });
});

describe('the tasks extension', () => {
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

  test('a long call becomes one task, however often it is sent with its key', async () => {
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

  test('a call that ends in time gets its result', async () => {
    const { tool, tasks } = await connect({ policies: taskPolicy({ terms: 'after: 30s' }) });
    expect((await Promise.all([tasks.callTool(REPORT), tool.finish()]))[0]).toMatchObject({ result: DONE });
  });

  test('a task can be cancelled, and an unknown one is an error', async () => {
    const { tasks, submit } = await connect();
    const id = await submit();
    await tasks.update(id, {});
    await tasks.cancel(id);
    expect((await tasks.get(id)).status).toBe('cancelled');
    await expect(tasks.get(`fbt_${'0'.repeat(32)}`)).rejects.toMatchObject({ code: -32_602 });
  });

  test('the task of a stopped sidecar has failed, and says that it may have run', async () => {
    const settings = { state: createState() };
    const { tool, submit, sidecar } = await connect({ settings });
    const id = await submit();
    await until(() => tool.runs.length, Boolean);
    await sidecar.close();
    const error = { message: expect.stringContaining('may have run') };
    expect(await (await connect({ settings })).tasks.get(id)).toMatchObject({ status: 'failed', error });
  });
});
