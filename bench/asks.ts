// How long does a reserve request to a shared limit's owner take, compared with a bare gRPC echo?
//
// For each call, the sidecar sends a reserve request on its stream, and the owner decides. The echo server responds to
// unary calls with a prepared message. Run: npm run build, then npx --no-install node bench/asks.ts

import { create, toBinary } from '@bufbuild/protobuf';
import { CheckRequestSchema, LimitsService } from '../proto/gen/flyball/v1/limits_service_pb.ts';
import { startFleet } from './fleet.ts';
import { startControl } from './peers/control.ts';
import { CALL } from './peers/grpc-samples.ts';
import { compiled } from './peers/peer.ts';
import { SUBJECT_CORE, startPinned } from './pinned-process.ts';
import { RawGrpcClient } from './raw-grpc-client.ts';
import { type Caller, printCalls, repeatCalls } from './repeated-calls.ts';
import { printRatio } from './report.ts';
import { alternate } from './slices.ts';

const ROUNDS = 9;
const SLICE_MS = 1_000;
const WARM_UP_MS = 5_000;
const CONNECTIONS = 4;
const CALLS_EACH = 8;

/** In failure mode `Open`, a concurrency limit is not leased to sidecars, so every call needs a reserve request. */
const POLICIES = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  failureMode: Open
  limits:
  - {name: calls, unit: Concurrency, max: 1000000}
`;

type Peer = { readonly name: string; readonly callers: readonly Caller[]; cpuMicros(): Promise<number> };

const ask = ({ callers, cpuMicros }: Peer, each: number, sliceMs: number) =>
  repeatCalls(callers, each, sliceMs, cpuMicros);

const control = await startControl(SUBJECT_CORE, POLICIES);
const echo = await startPinned(SUBJECT_CORE, [process.execPath, compiled('peers/grpc-echo.js')]);
const sidecars = await startFleet(control.address, CONNECTIONS);
const clients = sidecars.map(() => new RawGrpcClient(echo.firstLine));
const message = Buffer.from(toBinary(CheckRequestSchema, create(CheckRequestSchema, { call: CALL })));
const peers: readonly Peer[] = [
  {
    name: 'grpc-js echo',
    callers: clients.map((client) => () => client.call(`/${LimitsService.typeName}/Check`, message)),
    cpuMicros: async () => echo.cpuMicros(),
  },
  {
    name: 'owner',
    callers: sidecars.map((sidecar) => async () => {
      if ((await sidecar.call({}, 0)) !== 'allow')
        throw new Error('the limit is wide, and yet a call was refused');
    }),
    cpuMicros: async () => control.cpuMicros(),
  },
];
for (const peer of peers) await ask(peer, CALLS_EACH, WARM_UP_MS);
const one = await alternate(peers, ROUNDS, (peer) => ask(peer, 1, SLICE_MS));
const many = await alternate(peers, ROUNDS, (peer) => ask(peer, CALLS_EACH, SLICE_MS));
console.log(`${CONNECTIONS} connections with ${CALLS_EACH} at once, medians of ${ROUNDS} slices`);
printCalls(['', 'c=1 p50 us', 'p99 us', 'c=32 a second', 'p99 ms', 'CPU us'], peers, one, many);
printRatio('ask_p50_c1_vs_echo', one.ratio('owner', 'grpc-js echo', 'p50Micros'));
printRatio('ask_p99_c1_vs_echo', one.ratio('owner', 'grpc-js echo', 'p99Micros'));
printRatio('ask_cpu_vs_echo', many.ratio('owner', 'grpc-js echo', 'cpuMicros'));
for (const client of clients) client.close();
await Promise.all(sidecars.map((sidecar) => sidecar.close()));
await Promise.all([control.stop(), echo.stop()]);
