import { EventEmitter } from 'node:events';
import { create } from '@bufbuild/protobuf';
import type { ServerWritableStream } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import {
  type WatchResponse,
  WatchResponseSchema,
} from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { Watchers } from '../../../../sidecar/front-ends/grpc/watchers.ts';
import { testClock } from '../../../time/test-clock.ts';

/** A stream whose reader consumes a message only when the test tells it to. */
class SlowStream extends EventEmitter {
  readonly written: WatchResponse[] = [];
  #taken: (() => void)[] = [];

  write(state: WatchResponse, taken: () => void): boolean {
    this.written.push(state);
    this.#taken.push(taken);
    return false;
  }

  take(): void {
    for (const taken of this.#taken.splice(0)) taken();
  }
}

function start(): { stream: SlowStream; watchers: Watchers; state: { revision: bigint } } {
  const stream = new SlowStream();
  const watchers = new Watchers(testClock(), () => undefined);
  const state = { revision: 1n };
  // Watchers use only these parts of a stream.
  const writable = stream as unknown as ServerWritableStream<unknown, WatchResponse>;
  watchers.add(WatchResponseSchema, writable, () => create(WatchResponseSchema, state));
  return { stream, watchers, state };
}

describe('a watched state', () => {
  it('is sent immediately, and again only when it has changed', () => {
    const { stream, watchers, state } = start();
    stream.take();
    watchers.sendChanges();
    expect(stream.written.map(({ revision }) => revision)).toEqual([1n]);
    state.revision = 2n;
    watchers.sendChanges();
    expect(stream.written.map(({ revision }) => revision)).toEqual([1n, 2n]);
  });

  it('is not sent while an earlier update is unread, and only its latest value is sent afterwards', () => {
    const { stream, watchers, state } = start();
    for (let revision = 2n; revision < 100n; revision += 1n) {
      state.revision = revision;
      watchers.sendChanges();
    }
    expect(stream.written.map(({ revision }) => revision)).toEqual([1n]);
    stream.take();
    watchers.sendChanges();
    expect(stream.written.map(({ revision }) => revision)).toEqual([1n, 99n]);
  });

  it('is no longer watched after the client disconnects, and open streams end with UNAVAILABLE at shutdown', () => {
    const { stream, watchers } = start();
    stream.emit('cancelled');
    expect(watchers.size).toBe(0);
    const other = start();
    const codes: unknown[] = [];
    other.stream.on('error', ({ code }) => codes.push(code));
    other.watchers.close();
    expect([codes, other.watchers.size]).toEqual([[14], 0]);
  });
});
