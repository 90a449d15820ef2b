import { PassThrough } from 'node:stream';
import { expect, it } from 'vitest';
import { RequestMemory } from '../../../../operator/kube/admission/admission-server.ts';

const MIB = 2 ** 20;
const read = async (body: string): Promise<string> => body;

function bodyOf(bytes: number): PassThrough {
  const request = new PassThrough({ highWaterMark: 8 * MIB });
  request.write(Buffer.alloc(bytes, ' '));
  return request;
}

it('aborts incomplete bodies, oldest first, before they use too much memory', async () => {
  const room = new RequestMemory();
  const stalled = Array.from({ length: 6 }, () => bodyOf(3 * MIB));
  const cut = stalled.map((request) =>
    expect(room.withBody(request, read)).rejects.toThrow('body was truncated'),
  );
  // Only two of the bodies fit in memory.
  await Promise.all(cut.slice(0, 4));
  expect(stalled.map(({ destroyed }) => destroyed)).toEqual([true, true, true, true, false, false]);
  const good = new PassThrough();
  good.end('a review');
  expect(await room.withBody(good, read)).toBe('a review');
  for (const request of stalled) request.destroy();
  await Promise.all(cut);
});

it('evicts the oldest incomplete body, even if it is still sending', async () => {
  const room = new RequestMemory();
  const slow = bodyOf(5 * MIB);
  const refused = expect(room.withBody(slow, read)).rejects.toMatchObject({ code: 'EXHAUSTED' });
  const good = bodyOf(2 * MIB);
  const answered = room.withBody(good, read);
  await new Promise(setImmediate);
  slow.write(Buffer.alloc(2 * MIB, ' '));
  await new Promise(setImmediate);
  good.end();
  expect(await answered).toHaveLength(2 * MIB);
  await refused;
});

it('never evicts a request that is being processed, and asks for a retry when a new request does not fit', async () => {
  const room = new RequestMemory();
  let finish = (): void => undefined;
  const answered = new Promise<void>((resolve) => {
    finish = resolve;
  });
  let first: Promise<void> | undefined;
  await new Promise<void>((isRead) => {
    first = room.withBody(bodyOf(5 * MIB).end(), () => {
      isRead();
      return answered;
    });
  });
  await expect(room.withBody(bodyOf(5 * MIB).end(), read)).rejects.toMatchObject({ code: 'EXHAUSTED' });
  expect(await room.withBody(bodyOf(2 * MIB).end(), read)).toHaveLength(2 * MIB);
  finish();
  await first;
  expect(await room.withBody(bodyOf(5 * MIB).end(), read)).toHaveLength(5 * MIB);
});
