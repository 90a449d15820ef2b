import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer, type Server, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';
import { ConnectionPool } from '../../../../sidecar/transport/http1/connection-pool.ts';
import {
  flushAndDestroy,
  writeInBatch,
  writeParts,
} from '../../../../sidecar/transport/http1/write-batch.ts';
import { createAuthority } from '../../../certificate.ts';
import { POOL_OPTIONS, send } from './transfers.ts';

describe('writes in one event loop turn', () => {
  let server: Server;
  let port: number;
  beforeEach(async () => {
    server = createServer();
    port = await listen(server, '127.0.0.1', 0);
  });
  afterEach(() => void server.close());

  async function open(count: number): Promise<{ socket: Socket; peer: Socket }[]> {
    const opened = [];
    while (opened.length < count) {
      const socket = connect(port, '127.0.0.1');
      onTestFinished(() => void socket.destroy());
      const [[peer]] = await Promise.all([once(server, 'connection'), once(socket, 'connect')]);
      opened.push({ socket, peer });
    }
    return opened;
  }

  it('are batched, except for the first write, and flushed at 16 writes or at the end of the turn', async () => {
    const opened = await open(20);
    await nextTurn();
    for (const { socket } of opened) writeInBatch(socket, 'a');
    // Destroying a socket discards its pending writes.
    for (const at of [0, 16, 17]) opened[at]?.socket.destroy();
    await nextTurn();
    for (const { socket } of opened) socket.destroy();
    const received = await Promise.all(opened.map(({ peer }) => text(peer)));
    expect(received).toEqual(opened.map((_, at) => (at === 17 ? '' : 'a')));
  });

  it('are coalesced per socket, except for the first write', async () => {
    const writes: string[] = [];
    const socket = new Socket();
    socket._write = (data, _encoding, done) => {
      writes.push(String(data));
      done();
    };
    await nextTurn();
    for (const piece of 'abcd') writeInBatch(socket, piece);
    await nextTurn();
    expect(writes).toEqual(['a', 'bcd']);
  });

  it('are neither lost nor reordered when the connection is aborted', async () => {
    const opened = await open(2);
    for (const piece of 'abc') for (const { socket } of opened) writeInBatch(socket, piece);
    for (const { socket } of opened) flushAndDestroy(socket);
    expect(await Promise.all(opened.map(({ peer }) => text(peer)))).toEqual(['abc', 'abc']);
  });

  it('are queued in order under backpressure, and reported once sent', async () => {
    const [{ socket, peer }] = (await open(1)) as [{ socket: Socket; peer: Socket }];
    const pieces: string[] = [];
    let reported = 0;
    while (!socket.writableNeedDrain) {
      pieces.push(`${pieces.length} `.repeat(1_000));
      writeInBatch(socket, pieces.at(-1) ?? '', () => reported++);
    }
    await nextTurn();
    expect(reported).toBeLessThan(pieces.length);
    socket.end();
    expect((await text(peer)) === pieces.join('')).toBe(true);
    expect(reported).toBe(pieces.length);
  });

  it.each([10_000, 16_000_000])(
    'keep their order and are reported once sent (parts of %i bytes)',
    async (bytes) => {
      const [{ socket, peer }] = (await open(1)) as [{ socket: Socket; peer: Socket }];
      const parts = ['c', ''.padEnd(bytes, '0123456'), '', 'd'];
      for (const piece of 'ab') writeInBatch(socket, piece);
      const unsentBytes = new Promise((resolve) =>
        writeParts(
          socket,
          parts.map((part) => Buffer.from(part)),
          () => resolve(socket.writableLength),
        ),
      );
      const received = text(peer);
      expect(await unsentBytes).toBe(0);
      socket.end();
      expect((await received) === `ab${parts.join('')}`).toBe(true);
    },
  );

  it('complete only after earlier writes, even if they are empty', async () => {
    const [{ socket, peer }] = (await open(1)) as [{ socket: Socket; peer: Socket }];
    socket.write(Buffer.alloc(32 * 2 ** 20));
    const leftBytes = new Promise((resolve) =>
      writeInBatch(socket, '', () => resolve(socket.writableLength)),
    );
    await nextTurn();
    peer.resume();
    expect(await leftBytes).toBe(0);
  });

  it('raise a socket error if the peer has closed', async () => {
    const [{ socket, peer }] = (await open(1)) as [{ socket: Socket; peer: Socket }];
    peer.resetAndDestroy();
    writeInBatch(socket, 'a');
    const [error] = await once(socket, 'error');
    expect(error.code).toMatch(/^(?:EPIPE|ECONNRESET)$/);
  });
});

/** Responds with the connection count so far, and counts its responses in memory that a blocked thread can read. */
const UPSTREAM = `
const { parentPort, workerData: { answers, ...keys } } = require('node:worker_threads');
let connections = 0;
const server = require('node:https').createServer(keys, (_, response) =>
  response.end(String(connections), () => (Atomics.add(answers, 0, 1), Atomics.notify(answers, 0))));
server.on('connection', () => connections++).listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
`;

it('keeps a TLS connection open when the response arrives before the write callback fires', async () => {
  const authority = await createAuthority();
  onTestFinished(() => authority.remove());
  const { keyFile, certFile } = await authority.issue('upstream', 'IP:127.0.0.1');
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
  // Run after the batch, as in a busy process.
  setImmediate(() => {
    for (let seen = Atomics.load(answers, 0); seen < 4; seen = Atomics.load(answers, 0))
      Atomics.wait(answers, 0, seen);
  });
  await second;
  await nextTurn();
  expect(await sendTwo()).toEqual(['sent 200 2 end', 'sent 200 2 end']);
});
