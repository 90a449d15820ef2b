// The official SDKs on both sides of flyball: each client makes the same calls and must get the same results.

import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Client, StreamableHTTPClientTransport, type Transport } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { Client as ClientV1 } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport as TransportV1 } from '@modelcontextprotocol/sdk/client/streamableHttp.js';
import {
  createMcpHandler,
  type JSONRPCMessage,
  WebStandardStreamableHTTPServerTransport,
} from '@modelcontextprotocol/server';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import { FLYBALL, flyball, runWords } from '../../../cli/flyball.ts';
import { createFolder } from '../../../folder.ts';
import { readUsed } from '../../front-ends/http/books.ts';
import { policyOf, startGoverned } from '../../governed.ts';
import { FOREIGN, MAIL_POLICY, OURS } from './messages.ts';
import { createOffice } from './office.ts';

const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const PYTHON = pathOf('../../../../.venv/bin/python');
const INFO = { name: 'visitor', version: '1.0.0' };
const STATELESS = '2026-07-28';

const CALLS = [
  { name: 'delete_file', arguments: OURS },
  ...[FOREIGN, OURS, OURS, OURS].map((args) => ({ name: 'send_email', arguments: args })),
  { name: 'history', arguments: {} },
];

const denied = (text: RegExp): object => ({
  isError: true,
  content: [{ text: expect.stringMatching(text) }],
  _meta: { 'flyball.dev/backpressure': { executed: false } },
});

const VISIT = {
  tools: ['send_email', 'history'],
  results: [
    denied(/^\[FORBIDDEN reason=TOOL_RESTRICTED executed=false]\n.*Do not repeat it/),
    denied(/^\[FORBIDDEN reason=LIMIT_IS_ZERO /),
    { content: [{ text: 'done' }] },
    { content: [{ text: 'done' }] },
    denied(
      /^\[RATE_LIMITED wait_ms=\d+ reason=TOOL_RATE_EXCEEDED executed=false]\n.*NOT run.*after \d+ seconds/,
    ),
    { content: [{ text: 'send_email ada@example.com, send_email ada@example.com' }] },
  ],
  resources: ['office://notes', 'flyball://limits'],
  limits: { text: expect.stringMatching(/"limit":"mails"(?:(?!"policy").)*"remaining":"?0/) },
};

const folder = createFolder({ 'policy.yaml': MAIL_POLICY });
afterAll(() => folder.remove());

async function visit(client: Client | ClientV1): Promise<object> {
  try {
    const tools = (await client.listTools()).tools.map(({ name }) => name);
    const results: unknown[] = [];
    for (const call of CALLS) results.push(await client.callTool(call));
    const resources = (await client.listResources()).resources.map(({ uri }) => uri);
    const [limits] = (await client.readResource({ uri: 'flyball://limits' })).contents;
    return { tools, results, resources, limits };
  } finally {
    await client.close();
  }
}

async function connect(revision: string, transport: Transport): Promise<Client> {
  const client = new Client(
    INFO,
    revision === STATELESS
      ? { versionNegotiation: { mode: { pin: revision } } }
      : { supportedProtocolVersions: [revision] },
  );
  await client.connect(transport);
  expect(client.getNegotiatedProtocolVersion()).toBe(revision);
  return client;
}

type Handler = (request: Request) => Promise<Response>;

/** Starts a server and resolves to its port. */
async function listen(handle: Handler): Promise<number> {
  const server = createServer((request, response) => {
    void buffer(request)
      .then(async (bytes) => {
        const { method = '', url } = request;
        const headers = request.headers as Record<string, string>; // No header is repeated.
        const answer = await handle(
          new Request(`http://127.0.0.1${url}`, { method, headers, body: bytes.length > 0 ? bytes : null }),
        );
        response.writeHead(answer.status, [...answer.headers].flat()).flushHeaders();
        await pipeline(answer.body ?? [], response);
      })
      .catch(() => response.destroy());
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

async function withSession(
  options: ConstructorParameters<typeof WebStandardStreamableHTTPServerTransport>[0],
): Promise<Handler> {
  const transport = new WebStandardStreamableHTTPServerTransport({
    sessionIdGenerator: randomUUID,
    ...options,
  });
  await createOffice([]).connect(transport);
  return (request) => transport.handleRequest(request);
}

/** Runs the test calls against the server at this port and path through a new sidecar. */
async function expectVisit(
  port: number,
  path: string,
  visitAt: (url: URL) => Promise<unknown>,
): Promise<void> {
  const upstreams = new Map([['office', new URL(`http://127.0.0.1:${port}${path}`)]]);
  const governed = await startGoverned({ policies: MAIL_POLICY, settings: { upstreams } });
  onTestFinished(() => governed.close());
  expect(await visitAt(new URL(`${governed.url}/upstream/office`))).toMatchObject(VISIT);
  expect(await readUsed(governed)).toMatchObject({ calls: 3 });
}

const inRevision = (revision: string) => async (url: URL) =>
  visit(await connect(revision, new StreamableHTTPClientTransport(url)));

describe.each(['/mcp', '/rpc'])('the TypeScript SDK over HTTP at %s', (path) => {
  it.each([
    ['2025-03-26', false],
    ['2025-06-18', true],
    ['2025-11-25', false],
  ])(
    'is governed in a session with protocol revision %s (JSON responses: %s)',
    async (revision, enableJsonResponse) => {
      await expectVisit(await listen(await withSession({ enableJsonResponse })), path, inRevision(revision));
    },
  );

  it('is governed without a session', async () => {
    const ran: string[] = [];
    await expectVisit(
      await listen(createMcpHandler(() => createOffice(ran)).fetch),
      path,
      inRevision(STATELESS),
    );
  });

  it('is governed in SDK version 1', async () => {
    await expectVisit(await listen(await withSession({})), path, async (url) => {
      const client = new ClientV1(INFO);
      // The v1 SDK's types do not compile with exactOptionalPropertyTypes.
      await client.connect(new TransportV1(url) as Parameters<ClientV1['connect']>[0]);
      return visit(client);
    });
  });

  it('is governed when every result arrives on a resumed stream', async () => {
    const events: { stream: string; message: JSONRPCMessage }[] = [];
    let resumed = 0;
    const handle = await withSession({
      retryInterval: 1,
      eventStore: {
        storeEvent: async (stream, message) => String(events.push({ stream, message })),
        replayEventsAfter: async (last, { send }) => {
          resumed += 1;
          const stream = events[Number(last) - 1]?.stream ?? '';
          for (const [at, event] of events.entries())
            if (at >= Number(last) && event.stream === stream) await send(String(at + 1), event.message);
          return stream;
        },
      },
    });
    const cutting: Handler = async (request) => {
      const response = await handle(request);
      if (request.method !== 'POST' || response.status !== 200 || !request.headers.has('mcp-session-id'))
        return response;
      return new Response(`${(await response.text()).split('\n\n')[0]}\n\n`, response);
    };
    await expectVisit(await listen(cutting), path, inRevision('2025-11-25'));
    expect(resumed).toBeGreaterThanOrEqual(5);
  });
});

it.each([
  ['below the URL of its upstream', '', '/mcp', '  allowedTools: [history]\n'],
  ['at an unusual path', '/rpc', '', ''],
])(
  'a session continues after a sidecar restart, with a concurrency limit of 1: endpoint %s',
  async (_, base, path, fields) => {
    const policies = policyOf(
      ['{name: slots, match: {upstreams: [office]}, unit: Concurrency, max: 1}'],
      fields,
    );
    const port = await listen(await withSession({}));
    const upstreams = new Map([['office', new URL(`http://127.0.0.1:${port}${base}`)]]);
    const settings = { upstreams, port: await findFreePort() };
    let governed = await startGoverned({ policies, settings });
    onTestFinished(() => governed.close());
    const transport = new StreamableHTTPClientTransport(new URL(`${governed.url}/upstream/office${path}`), {
      // Disable keep-alive, so that no stale pooled connection is reused for the next sidecar.
      requestInit: { headers: { connection: 'close' } },
    });
    const client = await connect('2025-11-25', transport);
    onTestFinished(() => client.close());
    await governed.close();
    governed = await startGoverned({ policies, settings });
    await client.ping();
    expect(await client.callTool({ name: 'history', arguments: {} })).not.toHaveProperty('isError', true);
    await transport.terminateSession();
  },
);

describe('policy enforcement', () => {
  const visitor = (mode: string): string[] => [pathOf('visit.py'), mode, JSON.stringify(CALLS)];

  it('works for the Python SDK over HTTP, with and without a session', async () => {
    const server = spawn(PYTHON, [pathOf('office.py'), 'http'], { stdio: ['ignore', 'pipe', 'inherit'] });
    onTestFinished(() => void server.kill('SIGKILL'));
    const port = Number(String(await once(server.stdout, 'data')));
    for (const mode of ['legacy', STATELESS]) {
      await expectVisit(port, '/mcp', async ({ href }) =>
        JSON.parse((await promisify(execFile)(PYTHON, [...visitor(mode), href], { env: {} })).stdout),
      );
    }
  });

  it.each(['2024-11-05', STATELESS])(
    'works for the TypeScript SDK over stdio with only --policies: %s',
    async (revision) => {
      const args = [
        'mcp',
        '--policies',
        folder.path,
        '--state',
        'none',
        '--',
        process.execPath,
        pathOf('main.ts'),
      ];
      const transport = new StdioClientTransport({ command: FLYBALL, args, stderr: 'ignore' });
      expect(await visit(await connect(revision, transport))).toMatchObject(VISIT);
    },
  );

  it('uses the sidecar of `flyball run` for the Python SDK over stdio, even though the SDK drops FLYBALL_URL', async () => {
    const server = [
      FLYBALL,
      'mcp',
      '--name',
      'office',
      '--policies',
      folder.path,
      '--',
      PYTHON,
      pathOf('office.py'),
    ];
    const { out, err, code } = await flyball(
      runWords(folder.path, [], [PYTHON, ...visitor('auto'), ...server]),
    );
    expect(code, err).toBe(0);
    expect(JSON.parse(out)).toMatchObject(VISIT);
    expect(err).toMatch(/office.*send_email/);
  });
});
