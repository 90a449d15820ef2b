import { execFile } from 'node:child_process';
import { pbkdf2, randomBytes } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { open, readFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { gzip } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { sleep, within } from '../../lib/runtime/wait.ts';
import { advance, idle, useVirtualTime } from './virtual-time.ts';

const LARGE = Buffer.alloc(16 * 2 ** 20);

async function connectTo(serve: (socket: Socket) => void): Promise<Socket> {
  const server = createServer((socket) => serve(socket.on('error', () => undefined))).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  onTestFinished(() => {
    socket.destroy();
    server.close();
  });
  return socket;
}

describe('in virtual time', () => {
  const clock = useVirtualTime();

  it.each<[string, () => Promise<unknown>]>([
    ['reading a file', () => readFile(import.meta.filename)],
    ['opening and closing a file', async () => (await open(import.meta.filename)).close()],
    ['a name lookup', () => lookup('localhost')],
    ['compression', () => promisify(gzip)(randomBytes(2 ** 20))],
    ['cryptography with a callback', () => promisify(pbkdf2)('a', 'b', 100_000, 8, 'sha256')],
    ['Web Crypto', () => crypto.subtle.digest('SHA-512', LARGE)],
    ['a worker thread', () => once(new Worker('', { eval: true, execArgv: [] }), 'exit')],
    ['a child process', () => promisify(execFile)(process.execPath, ['--eval', '0'])],
    ['a timer that only yields', () => pause(20)],
    ['a large transfer', async () => buffer(await connectTo((socket) => socket.end(LARGE)))],
    ['closing a connection', async () => buffer(await connectTo((socket) => socket.end()))],
  ])('%s takes no time', async (_, work) => {
    const done = work().then(() => 'done');
    expect(await within(clock, 1, done)).toBe('done');
  });

  it('time passes while a reader has paused', async () => {
    const socket = await connectTo((served) => served.end(LARGE));
    await advance(1);
    expect(socket.bytesRead).toBeLessThan(LARGE.length);
  });

  it('a wait takes exactly its time, and `idle` takes none', async () => {
    const startMs = clock.nowMs();
    const day = sleep(clock, 86_400_000);
    await idle();
    expect(clock.nowMs()).toBe(startMs);
    await day;
    expect(clock.nowMs()).toBe(startMs + 86_400_000);
  });

  it('`advance` finishes the work of each timer before the next one, and runs no later timer', async () => {
    const startMs = clock.nowMs();
    const times: number[] = [];
    const read = () => readFile(import.meta.filename).then(() => times.push(clock.nowMs() - startMs));
    const timer = clock.every(100, () => void read());
    await advance(300);
    timer.cancel();
    expect(times).toEqual([100, 200, 300]);
  });

  it('an aborted sleep ends at once, and leaves no timer', async () => {
    const stopped = new AbortController();
    const sleeping = sleep(clock, 1_000, stopped);
    const startMs = clock.nowMs();
    expect(clock.timerCount).toBe(1);
    stopped.abort();
    await Promise.all([sleeping, sleep(clock, 1_000, stopped)]);
    expect([clock.nowMs(), clock.timerCount, clock.nextMs]).toEqual([startMs, 0, Number.POSITIVE_INFINITY]);
  });
});

it('a test in real time cannot advance the clock', async () => {
  await expect(advance(1)).rejects.toThrow('call useVirtualTime()');
});
