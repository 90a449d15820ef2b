// A stop in a fleet of simulated sidecars, whose streams are in memory.

import { Duplex } from 'node:stream';
import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { expect, it, onTestFinished } from 'vitest';
import { parseStopList } from '../../../core/stops/stop-list.ts';
import { createInstruments } from '../../../lib/runtime/instruments.ts';
import { createLifecycle } from '../../../lib/runtime/lifecycle.ts';
import { createTelemetry } from '../../../lib/runtime/telemetry.ts';
import { ControlReplica } from '../../../operator/control-replica.ts';
import { CONTROL_METRICS } from '../../../operator/metrics.ts';
import type { ConnectCall } from '../../../operator/sidecars/sidecar-stream.ts';
import { ACTIONS_PREFIX, ACTIVE_KEY } from '../../../operator/stops/stop-layout.ts';
import {
  ConnectRequestSchema,
  type ConnectResponse,
} from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { actionOf } from '../../core/stops/actions.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { SILENT } from '../../silent-log.ts';
import { createTextSource } from '../../text-source.ts';
import { settled, useVirtualTime } from '../../time/virtual-time.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const clock = useVirtualTime();

const SIDECARS = 10_000;
const POLICY = policyOf(['{name: calls, per: [pod], unit: Requests, rates: [{limit: 1M, window: 1s}]}']);

async function startReplica(keys: MemoryKeys): Promise<ControlReplica> {
  const replica = new ControlReplica({
    name: 'replica',
    actor: 'tester',
    store: createMemoryStore(clock, keys),
    clock,
    log: SILENT,
    metrics: createInstruments(CONTROL_METRICS, createTelemetry(clock)),
    source: createTextSource(POLICY),
    toCommand: (words) => words,
  });
  const lifecycle = createLifecycle(clock);
  await replica.policyFlow.start(lifecycle, () => undefined);
  const endWatch = replica.stops.watch((list) => replica.sidecarServer.setStops(list));
  replica.join({ address: '127.0.0.1:1', healthPort: 1 });
  onTestFinished(async () => {
    await replica.leave();
    await replica.sidecarServer.close();
    await replica.flush();
    endWatch();
    await lifecycle.stop(0);
  });
  return replica;
}

/** The stream of a sidecar that only greets and acknowledges stops. */
function createSidecar(name: string): ConnectCall {
  const say = (request: MessageInitShape<typeof ConnectRequestSchema>): void =>
    void call.push({ message: create(ConnectRequestSchema, request) });
  const write = ({ message }: ConnectResponse, _: unknown, done: () => void): void => {
    const list = message.case === 'stops' ? parseStopList(message.value.list) : undefined;
    if (list) say({ message: { case: 'stopsApplied', value: { revision: BigInt(list.revision) } } });
    done();
  };
  const call = new Duplex({ objectMode: true, read: () => undefined, write }).on('error', () => undefined);
  const hello = { instance: name, name, namespace: 'default', agent: 'coder', acknowledgesStops: true };
  say({ message: { case: 'hello', value: hello } });
  // The cast is safe: a replica uses only the stream and its certificate.
  return Object.assign(call, { getAuthContext: () => ({}) }) as unknown as ConnectCall;
}

it('a stop of 10,000 sidecars is confirmed with the one write that stores it', async () => {
  const keys = new MemoryKeys();
  const replica = await startReplica(keys);
  await settled();
  for (let at = 0; at < SIDECARS; at++) replica.sidecarServer.connect(createSidecar(`pod-${at}`), 'anybody');
  await settled();
  const writes: (readonly string[])[] = [];
  const stopListening = keys.listen((written) => writes.push(written));
  const { reach } = await replica.admin.stop(actionOf({ agent: 'coder' }));
  await settled();
  stopListening();
  expect(reach).toEqual({ unit: 'sidecar', total: SIDECARS, missed: [] });
  expect(writes).toEqual([[ACTIVE_KEY, expect.stringContaining(ACTIONS_PREFIX)]]);
});
