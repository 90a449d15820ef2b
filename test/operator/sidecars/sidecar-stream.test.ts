import { Readable } from 'node:stream';
import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { RoundRobinQueue } from '../../../operator/sidecars/round-robin-queue.ts';
import {
  type ConnectCall,
  SidecarStream,
  type SidecarStreamListener,
} from '../../../operator/sidecars/sidecar-stream.ts';
import { ConnectRequestSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { testClock } from '../../time/test-clock.ts';
import { HELLO } from './control-client.ts';

/** A stream with a hello and a last report that the replica has not read yet. */
function createBackloggedStream() {
  const events: string[] = [];
  const call = Object.assign(new Readable({ objectMode: true, read: () => undefined }), {
    getAuthContext: () => ({}),
    end: () => undefined,
  });
  const listener: Partial<SidecarStreamListener> = {
    greeted: (stream) => stream.resume(),
    reported: () => events.push('report'),
    ended: (_, sidecar) => events.push(`end of ${sidecar?.name}`),
  };
  const stream = new SidecarStream(
    call as unknown as ConnectCall,
    'anybody',
    { turns: new RoundRobinQueue(testClock(), () => undefined), clock: testClock() },
    listener as SidecarStreamListener,
  );
  call.push({ message: create(ConnectRequestSchema, { message: { case: 'hello', value: HELLO } }) });
  call.push({
    message: create(ConnectRequestSchema, { message: { case: 'report', value: { seq: 1n, leaving: true } } }),
  });
  return { call, stream, events };
}

it('a last report counts even if its sidecar stopped waiting for a busy replica', () => {
  const { call, stream, events } = createBackloggedStream();
  stream.work();
  call.emit('cancelled');
  expect(events).toEqual(['report', 'end of pod-1']);
});

it('a sidecar that gave up before its hello was read is not registered', () => {
  const { call, events } = createBackloggedStream();
  call.emit('cancelled');
  expect(events).toEqual(['end of undefined']);
});
