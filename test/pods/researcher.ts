// An A2A client and server on the official SDK, written as docs/guides/a2a.md
// describes. For each message, the researcher calls its model until it is denied, then replies with the denial.

import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { AgentCard, Message, SendMessageRequest } from '@a2a-js/sdk';
import { ClientFactory } from '@a2a-js/sdk/client';
import {
  AgentEvent,
  type AgentExecutor,
  DefaultRequestHandler,
  defaultServerCallContextBuilder,
  InMemoryTaskStore,
  JsonRpcTransportHandler,
  STATE_HEADERS_KEY,
} from '@a2a-js/sdk/server';
import { callUntilDenied, chat } from './calls.ts';

const MAX_CALLS = 20;

const EXECUTOR: AgentExecutor = {
  execute: async ({ contextId, context }, bus) => {
    const { baggage } = context.state.get(STATE_HEADERS_KEY) as { baggage: string };
    const parts = [{ text: await callUntilDenied(() => chat({ baggage }), MAX_CALLS) }];
    const reply = Message.fromJSON({ messageId: randomUUID(), contextId, role: 'ROLE_AGENT', parts });
    bus.publish(AgentEvent.message(reply));
    bus.finished();
  },
  cancelTask: async () => undefined,
};

/** Avoids express, a peer dependency of the SDK that this project does not declare. */
export function serveResearcher(url: string): void {
  const card = AgentCard.fromJSON({
    name: 'researcher',
    description: 'Finds things out.',
    version: '1',
    capabilities: {},
    supportedInterfaces: [{ url, protocolBinding: 'JSONRPC', protocolVersion: '1.0' }],
  });
  const rpc = new JsonRpcTransportHandler(new DefaultRequestHandler(card, new InMemoryTaskStore(), EXECUTOR));
  createServer(async (request, response) => {
    const { method, headers } = request;
    const options = { headers, extensions: undefined, user: undefined, requestedVersion: '1.0' };
    const answer =
      method === 'GET'
        ? AgentCard.toJSON(card)
        : await rpc.handle(await text(request), defaultServerCallContextBuilder(options));
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(answer));
  }).listen(9000);
}

/** Resolves to the text of the reply. */
export async function askResearcher(): Promise<string> {
  const client = await new ClientFactory().createFromUrl(`${process.env.FLYBALL_URL}/upstream/researcher/`);
  const message = { messageId: randomUUID(), role: 'ROLE_USER', parts: [{ text: 'Find out.' }] };
  const { parts } = (await client.sendMessage(SendMessageRequest.fromJSON({ message }))) as Message;
  return String(parts[0]?.content?.value);
}
