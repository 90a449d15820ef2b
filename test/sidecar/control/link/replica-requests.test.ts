import { expect, it, vi } from 'vitest';
import { ControlApprovals } from '../../../../sidecar/control/control-approvals.ts';
import { ReplicaRequests } from '../../../../sidecar/control/link/replica-requests.ts';
import type { ReplicaStream } from '../../../../sidecar/control/link/replica-stream.ts';
import { testClock } from '../../../time/test-clock.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';

it.each([0, 1, 2])('a request passes over replicas that are not reading, to replica %i', (reading) => {
  // The cast is safe: only `isFull` is read.
  const streams = [0, 1, 2].map((at) => ({ isFull: at !== reading }) as ReplicaStream);
  const used: number[] = [];
  const requests = new ReplicaRequests<string, string>({
    clock: testClock(),
    streams: () => streams,
    send: (stream) => void used.push(streams.indexOf(stream)),
    noReplica: 'no replica',
    noReply: 'no reply',
  });
  void requests.request('get');
  requests.receive(1, 'done');
  expect(used).toEqual([reading]);
});

/** Two replicas that reply only when the test does. `used` has the stream of each request that was sent. */
function withTwoReplicas() {
  const clock = new VirtualClock();
  // The cast is safe: only `isFull` is read.
  const streams = [0, 1].map(() => ({ isFull: false }) as ReplicaStream);
  const used: ReplicaStream[] = [];
  const requests = new ReplicaRequests<string, string>({
    clock,
    streams: () => streams,
    send: (stream) => void used.push(stream),
    noReplica: 'no replica',
    noReply: 'no reply',
  });
  const request = (count: number) =>
    Promise.all(Array.from({ length: count }, () => requests.request('get').catch(({ message }) => message)));
  return { clock, requests, request, used };
}

it('does not return to a silent replica because a queued request ran out of time at the other', async () => {
  const { clock, request, used } = withTwoReplicas();
  const results = request(9);
  clock.advance(5_000);
  expect(await results).toEqual(Array(9).fill('no reply'));
  void request(1);
  expect(used).toHaveLength(10);
  expect(used.at(-1)).not.toBe(used[0]);
});

it('leaves a silent replica even if all its requests were queued first', () => {
  const { clock, requests, request, used } = withTwoReplicas();
  void request(16);
  clock.advance(1_000);
  for (let number = 1; number <= 8; number += 1) requests.receive(number, 'done');
  clock.advance(5_000);
  void request(1);
  expect(used).toHaveLength(17);
  expect(used.at(-1)).not.toBe(used[0]);
});

it('sends as many approval requests at once as can be open', () => {
  const send = vi.fn();
  const stream: Pick<ReplicaStream, 'isFull' | 'send'> = { isFull: false, send };
  // The cast is safe: nothing else is read.
  const approvals = new ControlApprovals(() => [stream as ReplicaStream], new VirtualClock());
  for (let at = 0; at < 200; at += 1) void approvals.release('default', `claim-${at}`);
  expect(send).toHaveBeenCalledTimes(128);
});
