import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { BodyMemory } from '../../../../sidecar/front-ends/http/body-memory.ts';
import { BufferPool, MAX_IDLE_SECONDS } from '../../../../sidecar/front-ends/http/buffer-pool.ts';

const MIB = 2 ** 20;

it('reuses the memory of a released buffer, and detaches its earlier views', () => {
  const pool = new BufferPool();
  const first = pool.acquire(200_000).fill(7);
  const view = first.subarray(5, 10);
  pool.release(first);
  const second = pool.acquire(209_000);
  expect([first.length, view.length, second.length, second[5], pool.idleBytes]).toEqual([
    0, 0, 209_000, 7, 0,
  ]);
});

it('never shares memory between open buffers, and wastes at most half of each buffer', async () => {
  const step = fc.oneof(
    fc.record({ acquire: fc.integer({ min: 65_537, max: 300_000 }) }),
    fc.record({ release: fc.nat() }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
      const pool = new BufferPool();
      const open: { buffer: Buffer<ArrayBuffer>; owner: number }[] = [];
      for (const [owner, each] of steps.entries()) {
        if ('acquire' in each) open.push({ buffer: pool.acquire(each.acquire).fill(owner, 0, 1), owner });
        else for (const { buffer } of open.splice(each.release % open.length, 1)) pool.release(buffer);
        expect(open.map(({ buffer }) => buffer[0])).toEqual(open.map((kept) => kept.owner));
        expect(open.every(({ buffer }) => buffer.buffer.byteLength <= 2 * buffer.length)).toBe(true);
      }
    }),
    { numRuns: 20 },
  );
});

it('retains at most 16 MiB of idle buffers', () => {
  const pool = new BufferPool();
  for (const buffer of Array.from({ length: 3 }, () => pool.acquire(8 * MIB))) pool.release(buffer);
  pool.release(new BufferPool().acquire(17 * MIB));
  expect(pool.idleBytes).toBe(16 * MIB);
});

it('retains only one buffer for a growing conversation', () => {
  const pool = new BufferPool();
  for (let length = 70_000; length < MIB; length += 9_000) pool.release(pool.acquire(length));
  expect(pool.idleBytes).toBe(MIB);
});

it('frees the buffers that stay idle', () => {
  const pool = new BufferPool();
  const memory = new BodyMemory(16 * MIB, { pool });
  for (const buffer of [memory.allocate(MIB), memory.allocate(MIB)]) memory.recycle(buffer);
  for (let second = 0; second < MAX_IDLE_SECONDS; second++) {
    memory.tick();
    memory.recycle(memory.allocate(MIB));
  }
  expect(pool.idleBytes).toBe(MIB);
  for (let second = 0; second < MAX_IDLE_SECONDS; second++) memory.tick();
  expect(pool.idleBytes).toBe(0);
});

it('uses only the part of the memory budget that requests do not need', () => {
  const pool = new BufferPool();
  const memory = new BodyMemory(4 * MIB, { pool });
  const claimant = {
    subject: () => ({ party: '', user: '', session: '' }),
    evicted: () => expect.unreachable(),
  };
  for (const buffer of Array.from({ length: 6 }, () => memory.allocate(MIB))) memory.recycle(buffer);
  expect(pool.idleBytes).toBe(4 * MIB);
  expect(memory.reserve(claimant, 3 * MIB)).toBeDefined();
  expect(pool.idleBytes).toBe(MIB);
});
