// A tool server named `office` behind a sidecar. It records every byte that it receives.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { call, inTurn } from '../../../../examples/provider/script/script.ts';
import { type Governed, startGoverned } from '../../governed.ts';
import { MAIL_POLICY, OURS, rpc, rpcResult, toolCall } from '../../mcp/sdks/messages.ts';
import { createRawClients, type RawAnswer, requestOf } from './raw-client.ts';

export const MAX_BODY = 65_536;
export const DONE = rpcResult({ content: [] });
export const DELETE = toolCall('delete_file');
export const EVENTS = { 'content-type': 'text/event-stream' };

function respondDone(response: ServerResponse): void {
  response.end(DONE);
}

/** Call it at the top of a test file. Each test calls `start`, and may then replace `respond`. */
export function useOfficeServer() {
  const connect = createRawClients();
  let governed: Governed;
  let received: { readonly request: IncomingMessage; body: Buffer }[];

  async function start(policies = MAIL_POLICY, path = ''): Promise<ReturnType<typeof createServer>> {
    received = [];
    office.respond = respondDone;
    const server = createServer((request, response) => {
      const seen = { request, body: Buffer.alloc(0) };
      received.push(seen);
      request.on('end', () => office.respond(response));
      request.on('data', (data: Buffer) => {
        seen.body = Buffer.concat([seen.body, data]);
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`);
    governed = await startGoverned({
      policies,
      provider: { script: inTurn([call('mcp__office__send_email', OURS)]) },
      settings: { upstreams: new Map([['office', url]]), maxBody: MAX_BODY },
    });
    onTestFinished(async () => {
      server.close().closeAllConnections();
      await governed.close();
    });
    return server;
  }

  async function send(
    path: string,
    body: Buffer | string,
    lines: readonly string[] = [],
    method = 'POST',
  ): Promise<RawAnswer> {
    const client = connect(governed.sidecar.port);
    await client.send(requestOf(`${method} /upstream/office${path}`, body, lines));
    return client.answer();
  }

  /** Completes an MCP exchange with the server, then clears its recorded requests. */
  async function handshake(): Promise<void> {
    await send('/mcp', rpc('initialize'));
    received = [];
  }

  const office = {
    connect,
    start,
    send,
    handshake,
    respond: respondDone,
    get governed() {
      return governed;
    },
    get received() {
      return received;
    },
  };
  return office;
}
