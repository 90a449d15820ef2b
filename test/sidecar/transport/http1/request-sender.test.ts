import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { RequestSender } from '../../../../sidecar/transport/http1/request-sender.ts';

const BODY_BYTES = 100_000;

/** A connection whose peer reads nothing until `drain`, which returns when all is written. */
async function open() {
  const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [[peer]] = await Promise.all([once(server, 'connection'), once(socket, 'connect')]);
  onTestFinished(() => {
    for (const each of [socket, peer as Socket]) each.destroy();
    server.close();
  });
  const drain = (): Promise<void> => {
    peer.resume();
    return finished(socket.end(), { readable: false });
  };
  return { socket, drain };
}

function toSender(socket: Socket, body: Buffer): RequestSender {
  const request = { method: 'POST', target: '/', fields: [], body, headMs: 1, idleTimeoutMs: 1 };
  return new RequestSender(socket, 'upstream', request);
}

function isFreed(body: Buffer): boolean {
  RequestSender.freeSent(body);
  return body.length === 0;
}

describe('a large body', () => {
  it('is freed only when the OS has all of it', async () => {
    const { socket, drain } = await open();
    const body = Buffer.alloc(BODY_BYTES);
    socket.cork();
    toSender(socket, body).send();
    expect(isFreed(body)).toBe(false);
    await drain();
    expect(isFreed(body)).toBe(true);
  });

  it('is kept if it was not sent here, shares its buffer, or has a second sender that is not done', async () => {
    const [first, second] = await Promise.all([open(), open()]);
    const shared = Buffer.alloc(BODY_BYTES).subarray(1);
    const twice = Buffer.alloc(BODY_BYTES);
    toSender(first.socket, shared).send();
    toSender(second.socket, twice);
    toSender(second.socket, twice).send();
    await Promise.all([first.drain(), second.drain()]);
    expect([Buffer.alloc(BODY_BYTES), shared, twice].map(isFreed)).toEqual([false, false, false]);
  });
});
