// A sidecar in front of a mock with WebSockets, and an agent on a plain socket. Everything is stopped when the test
// ends.

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { type GovernedOptions, policyOf, startGoverned } from '../../governed.ts';
import { MockSockets } from './mock-sockets.ts';

export const TOKENS = '{name: tokens, unit: TotalTokens, budget: {limit: 1000M, period: Total}}';
export const DOLLARS = '{name: dollars, unit: USD, budget: {limit: "100.00", period: Total}}';
export const CREATE = { type: 'response.create', model: 'gpt-5-mini', input: 'Go on.' } as const;
export const RESPONSES = '/openai/v1/responses';

// biome-ignore lint/suspicious/noExplicitAny: tests read events of many shapes
export type Event = Record<string, any>;

export async function startWorld(options: Partial<GovernedOptions> = {}) {
  const sockets = new MockSockets();
  const governed = await startGoverned({
    policies: policyOf([TOKENS, DOLLARS]),
    ...options,
    provider: { onUpgrade: sockets.onUpgrade, ...options.provider },
  });
  onTestFinished(() => governed.close());
  return { ...governed, sockets };
}

const KEY = { authorization: 'Bearer key' };
const LAST = /^(?:error|response\.(?:completed|incomplete|failed|done|steer\.failed))$/;

/** Resolves when the socket is open. */
export async function connect(
  { url }: { url: string },
  path = RESPONSES,
  headers: Record<string, string> = {},
) {
  const socket = new WebSocket(url + path, { headers: { ...KEY, ...headers } });
  const texts: string[] = [];
  let read = 0;
  socket.on('message', (message) => texts.push(String(message)));
  const closed = new Promise<[number, string]>((resolve) =>
    socket.on('close', (code, reason) => resolve([code, String(reason)])),
  );
  onTestFinished(() => socket.terminate());
  await once(socket, 'open');
  const send = (event: object): void => socket.send(JSON.stringify(event));
  /** Reads events up to the next one of this type. */
  const upTo = async (type: RegExp = LAST): Promise<Event[]> => {
    const unread = (): Event[] => texts.slice(read).map((each) => JSON.parse(each));
    const isWanted = (event: Event): boolean => type.test(event.type);
    while (!unread().some(isWanted)) await once(socket, 'message');
    const events = unread();
    const count = events.findIndex(isWanted) + 1;
    read += count;
    return events.slice(0, count);
  };
  /** The last event of the next response. */
  const last = async (): Promise<Event> => (await upTo()).at(-1) ?? {};
  const ask = (event: object = CREATE): Promise<Event> => {
    send(event);
    return last();
  };
  return { socket, texts, closed, send, upTo, last, ask };
}

/** Attempts a handshake that should be rejected, and returns the HTTP response. */
export async function refusalOf(
  { url }: { url: string },
  path = RESPONSES,
  headers: Record<string, string> = KEY,
) {
  const socket = new WebSocket(url + path, { headers }).on('error', () => undefined);
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    socket.on('unexpected-response', (_, refused) => resolve(refused));
    socket.on('open', () => reject(new Error('the socket opened')));
  });
  return {
    status: response.statusCode,
    reason: response.headers['flyball-reason'],
    body: await text(response),
  };
}
