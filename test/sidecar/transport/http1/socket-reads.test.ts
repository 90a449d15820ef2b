import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';
import { takeOver } from '../../../../sidecar/transport/http1/socket-reads.ts';
import { until } from '../../until.ts';

/** Opens a connection with our read handler, and returns the socket, its peer and the data read so far. */
async function open(
  nextRoom?: () => Buffer | undefined,
): Promise<{ socket: Socket; peer: Socket; reads: Buffer[] }> {
  const server = createServer({ pauseOnConnect: true });
  const peer = connect(await listen(server, '127.0.0.1', 0), '127.0.0.1');
  const [accepted] = await once(server, 'connection');
  const reads: Buffer[] = [];
  const socket = takeOver(accepted, (bytes) => reads.push(bytes), nextRoom);
  server.close();
  onTestFinished(() => {
    peer.destroy();
    socket.destroy();
  });
  return { socket, peer, reads };
}

describe('data read from a socket', () => {
  it('is not overwritten by later reads and retains little extra memory', async () => {
    const { peer, reads } = await open();
    const sent = [1, 3_000, 4_096, 4_096, 4_097, 200_000, 7].map((length) => randomBytes(length));
    let bytes = 0;
    for (const piece of sent) {
      peer.write(piece);
      bytes += piece.length;
      await until(() => Buffer.concat(reads).length === bytes, Boolean);
    }
    expect(Buffer.concat(reads).equals(Buffer.concat(sent))).toBe(true);
    for (const read of reads)
      expect(read.buffer.byteLength).toBeLessThanOrEqual(Math.max(8_192, read.length));
  });

  it("is written directly into the reader's buffer without overrunning it", async () => {
    const room = Buffer.alloc(5);
    const rooms = [room];
    const { peer, reads } = await open(() => rooms.pop());
    peer.write('firstsecond');
    await until(() => reads.join(' ') === 'first second', Boolean);
    expect(String(room)).toBe('first');
  });

  it('is buffered while the socket is paused, even if the pause immediately follows a resume', async () => {
    const { socket, peer, reads } = await open();
    socket.pause().resume().pause();
    await nextTurn();
    await new Promise((resolve) => peer.write('a', resolve));
    await nextTurn();
    await nextTurn();
    expect(reads.join('')).toBe('');
    socket.resume();
    await until(() => reads.join('') === 'a', Boolean);
  });
});
