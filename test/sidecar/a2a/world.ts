// Sidecars in front of agents, and the official client that calls through them.

import { randomUUID } from 'node:crypto';
import { type Message, SendMessageRequest, type Task } from '@a2a-js/sdk';
import {
  type Client,
  ClientFactory,
  DefaultAgentCardResolver,
  JsonRpcTransportFactory,
  RestTransportFactory,
} from '@a2a-js/sdk/client';
import { onTestFinished } from 'vitest';
import type { TaskView } from '../../../sidecar/tasks/http/task-responses.ts';
import { type Governed, type GovernedOptions, startGoverned } from '../governed.ts';

export type Binding = 'JSONRPC' | 'HTTP+JSON';

export const DIALECTS = [
  ['JSONRPC', '1.0'],
  ['HTTP+JSON', '1.0'],
  ['JSONRPC', '0.3'],
  ['HTTP+JSON', '0.3'],
] as const;

/** Starts a sidecar with these upstreams (name to URL). It stops when the test ends. */
export async function govern(
  policies: string | undefined,
  urls: Readonly<Record<string, string>>,
  options: Partial<GovernedOptions> = {},
): Promise<Governed> {
  const upstreams = new Map(Object.entries(urls).map(([name, url]) => [name, new URL(url)]));
  const governed = await startGoverned({ policies, ...options, parts: { upstreams } });
  onTestFinished(() => governed.close());
  return governed;
}

/** Creates a client from the agent card under this URL. The client sends `headers` with each request. */
export function connect(url: string, binding: Binding = 'JSONRPC', headers: object = {}): Promise<Client> {
  const fetchImpl: typeof fetch = (input, init) =>
    fetch(input, { ...init, headers: { ...init?.headers, ...headers } });
  const options = { legacyCompat: { enabled: true }, fetchImpl };
  return new ClientFactory({
    transports: [
      binding === 'JSONRPC' ? new JsonRpcTransportFactory(options) : new RestTransportFactory(options),
    ],
    cardResolver: new DefaultAgentCardResolver(options),
  }).createFromUrl(`${url}/`);
}

export function toMessage(text: string, fields: object = {}, returnImmediately = false): SendMessageRequest {
  return SendMessageRequest.fromJSON({
    message: { messageId: randomUUID(), role: 'ROLE_USER', parts: [{ text }], ...fields },
    configuration: { returnImmediately },
  });
}

/** Sends a message and resolves to the text of the agent's response. */
export async function ask(client: Client, text: string, fields: object = {}): Promise<string> {
  const { parts } = (await client.sendMessage(toMessage(text, fields))) as Message;
  return String(parts[0]?.content?.value);
}

/** Starts a task and resolves without waiting for it to finish. */
export async function begin(client: Client, fields: object = {}): Promise<Task> {
  return (await client.sendMessage(toMessage('begin', fields, true))) as Task;
}

export async function listTasks(url: string): Promise<readonly TaskView[]> {
  return ((await (await fetch(`${url}/v1/tasks`)).json()) as { tasks: TaskView[] }).tasks;
}
