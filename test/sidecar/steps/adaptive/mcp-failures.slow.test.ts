// An adaptive limit in front of servers on the official MCP SDK, over each transport.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PassThrough } from 'node:stream';
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StdioServerTransport } from '@modelcontextprotocol/sdk/server/stdio.js';
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js';
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js';
import { CallToolRequestSchema } from '@modelcontextprotocol/sdk/types.js';
import { describe, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { Relay } from '../../../../sidecar/mcp/stdio/relay.ts';
import { SidecarClient } from '../../../../sidecar/mcp/stdio/sidecar-client.ts';
import { sendCall } from '../../../send-call.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';
import { readMetric } from '../../front-ends/http/books.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { toolCall } from '../../mcp/sdks/messages.ts';

useVirtualTime();

const POLICY = policyOf(
  ['{name: queries, match: {upstreams: [db]}, unit: Concurrency, max: 8}'],
  '  adaptive: {targets: [{upstreams: [db]}]}\n',
);

/** The SDK reports an exception of a registered tool with `isError`, and one of a request handler with -32603. */
type Form = 'isError' | '-32603';

type Connection = { readonly governed: Governed; send(message: string): Promise<string> };

/** Creates a server whose tool throws its argument. */
function createDatabase(form: Form): McpServer {
  const database = new McpServer({ name: 'db', version: '1.0.0' }, { capabilities: { tools: {} } });
  const fail = (error: unknown) => Promise.reject(new Error(String(error)));
  if (form === 'isError')
    database.registerTool('query', { inputSchema: { error: z.string() } }, ({ error }) => fail(error));
  else
    database.server.setRequestHandler(CallToolRequestSchema, ({ params }) => fail(params.arguments?.error));
  return database;
}

async function connectStdio(form: Form): Promise<Connection> {
  const governed = await startGoverned({ policies: POLICY });
  const client = { from: new PassThrough(), to: new PassThrough() };
  const server = { from: new PassThrough(), to: new PassThrough() };
  await createDatabase(form).connect(new StdioServerTransport(server.to, server.from));
  const sidecars = [new SidecarClient(new URL(governed.url), 'db')];
  const ended = new Relay({ client, server, sidecars, warn: () => undefined }).run();
  onTestFinished(async () => {
    server.from.end();
    await ended;
    await governed.close();
  });
  const send = async (message: string): Promise<string> => {
    client.from.write(`${message}\n`);
    return String(await once(client.to, 'data'));
  };
  return { governed, send };
}

async function connectHttp(form: Form, enableJsonResponse: boolean): Promise<Connection> {
  const server = createServer(async (request, response) => {
    const transport = new StreamableHTTPServerTransport({ enableJsonResponse });
    // The SDK's types do not support exactOptionalPropertyTypes.
    await createDatabase(form).connect(transport as Transport);
    await transport.handleRequest(request, response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/mcp`);
  const governed = await startGoverned({ policies: POLICY, settings: { upstreams: new Map([['db', url]]) } });
  onTestFinished(governed.close);
  const headers = { accept: 'application/json, text/event-stream', 'content-type': 'application/json' };
  return {
    governed,
    send: async (message) => (await sendCall(`${governed.url}/upstream/db`, message, headers)).text(),
  };
}

describe.each([
  ['stdio', connectStdio],
  ['HTTP with JSON responses', (form: Form) => connectHttp(form, true)],
  ['HTTP with event streams', (form: Form) => connectHttp(form, false)],
])('an adaptive limit over %s', (_, connect) => {
  it.each([
    ['shrinks', '-32603', 'sorry, too many clients already'],
    ['shrinks', 'isError', 'sorry, too many clients already'],
    ['stays', '-32603', 'syntax error at or near "selec"'],
    ['stays', 'isError', 'syntax error at or near "selec"'],
    ['stays', 'isError', { isInvalidArgument: true }],
  ] as const)('%s after %s with %j', async (effect, form, error) => {
    const { governed, send } = await connect(form);
    for (let id = 1; id <= 8; id++) {
      expect(await send(toolCall('query', { error, id }, id))).toContain(form);
      await advance(200);
    }
    const adaptations = await readMetric(governed, 'flyball_adaptations_total', { cause: 'failing' });
    expect(adaptations).toBe(effect === 'shrinks' ? 1 : 0);
  });
});
