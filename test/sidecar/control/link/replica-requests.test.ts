import { expect, it } from 'vitest';
import { ReplicaRequests } from '../../../../sidecar/control/link/replica-requests.ts';
import type { ReplicaStream } from '../../../../sidecar/control/link/replica-stream.ts';
import { testClock } from '../../../time/test-clock.ts';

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
