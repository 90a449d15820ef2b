import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../runtime/listen.ts';
import { ConnectionPool } from '../../../sidecar/http1/connection-pool.ts';
import { breakOff, joinBatch } from '../../../sidecar/http1/write-batch.ts';
import { createAuthority } from '../../certificate.ts';
import { POOL_OPTIONS, send } from './transfers.ts';

describe('of the writes of one turn', () => {
  let server: Server;
  let port: number;
  beforeEach(async () => {
    server = createServer();
    port = await listen(server, '127.0.0.1', 0);
  });
  afterEach(() => void server.close());

  /** Connections, each with all that its peer will receive. */
  async function open(count: number): Promise<{ socket: Socket; received: Promise<string> }[]> {
    const opened = [];
    while (opened.length < count) {
      const socket = connect(port, '127.0.0.1');
      onTestFinished(() => void socket.destroy());
      const [[peer]] = await Promise.all([once(server, 'connection'), once(socket, 'connect')]);
      opened.push({ socket, received: text(peer) });
    }
    return opened;
  }

  function write(socket: Socket, piece: string): void {
    joinBatch(socket);
    socket.write(piece);
  }

  it('the first leaves at once, at most 16 wait, and none beyond the turn', async () => {
    const sockets = (await open(20)).map(({ socket }) => socket);
    const waiting = (): number => sockets.filter(({ writableLength }) => writableLength > 0).length;
    const counts = sockets.map((socket) => {
      write(socket, 'a');
      return waiting();
    });
    expect([counts[0], Math.max(...counts)]).toEqual([0, 16]);
    await nextTurn();
    expect(waiting()).toBe(0);
  });

  it('none is lost or out of order when its connection is broken off', async () => {
    const opened = await open(2);
    for (const piece of 'abc') for (const { socket } of opened) write(socket, piece);
    for (const { socket } of opened) breakOff(socket);
    expect(await Promise.all(opened.map(({ received }) => received))).toEqual(['abc', 'abc']);
  });
});

/** Answers with the number of connections so far, and counts its answers where a blocked thread can see it. */
const UPSTREAM = `
const { parentPort, workerData: { answers, ...keys } } = require('node:worker_threads');
let connections = 0;
const server = require('node:https').createServer(keys, (_, response) =>
  response.end(String(connections), () => (Atomics.add(answers, 0, 1), Atomics.notify(answers, 0))));
server.on('connection', () => connections++).listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
`;

it('a TLS connection is kept whose response is read before Node reports the write', async () => {
  const authority = createAuthority();
  onTestFinished(() => authority.remove());
  const { keyFile, certFile } = authority.issue('upstream', 'IP:127.0.0.1');
  const answers = new Int32Array(new SharedArrayBuffer(4));
  const workerData = { answers, key: readFileSync(keyFile, 'utf8'), cert: readFileSync(certFile, 'utf8') };
  const upstream = new Worker(UPSTREAM, { eval: true, workerData });
  onTestFinished(async () => void (await upstream.terminate()));
  const [port] = await once(upstream, 'message');
  const ca = [readFileSync(authority.certFile, 'utf8')];
  const pool = new ConnectionPool(new URL(`https://127.0.0.1:${port}`), { ...POOL_OPTIONS, ca });
  onTestFinished(() => pool.destroy());
  const sendTwo = () => Promise.all([send(pool).ended, send(pool).ended]);

  await sendTwo();
  await nextTurn();
  const second = sendTwo();
  // Behind the batch, as in a busy process.
  setImmediate(() => {
    for (let seen = Atomics.load(answers, 0); seen < 4; seen = Atomics.load(answers, 0))
      Atomics.wait(answers, 0, seen);
  });
  await second;
  await nextTurn();
  expect(await sendTwo()).toEqual(['sent 200 2 end', 'sent 200 2 end']);
});
