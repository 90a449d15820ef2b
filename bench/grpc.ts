// What does the gRPC API cost beyond gRPC itself?
//
// Measures Check, Reserve + Settle, and Envoy's ShouldRateLimit through flyball with three limits. The baselines are
// echo servers on grpc-js and on node:http2, which read and write the same messages with the same codec but make no
// decision.
// Run: npm run build, then npx --no-install node bench/grpc.ts

import { create, toBinary } from '@bufbuild/protobuf';
import {
  RateLimitRequestSchema,
  RateLimitResponse_Code,
  RateLimitService,
} from '../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import {
  CheckRequestSchema,
  LimitsService,
  ReserveRequestSchema,
  SettleRequestSchema,
} from '../proto/gen/flyball/v1/limits_service_pb.ts';
import { startGrpcFlyball } from './peers/flyball.ts';
import { CALL, DESCRIBED, USAGE } from './peers/grpc-samples.ts';
import { compiled } from './peers/peer.ts';
import { type PinnedProcess, SUBJECT_CORE, startPinned } from './pinned-process.ts';
import { RawGrpcClient } from './raw-grpc-client.ts';
import { printCalls, repeatCalls } from './repeated-calls.ts';
import { printRatio } from './report.ts';
import { alternate } from './slices.ts';

const ROUNDS = 15;
const SLICE_MS = 1_000;
const WARM_UP_MS = 8_000;
/** The number of client connections to each server. */
const CONNECTIONS = 4;
const CALLS_EACH = 8;

const SERVICE = `/${LimitsService.typeName}`;
const CHECK = toBuffer(toBinary(CheckRequestSchema, create(CheckRequestSchema, { call: CALL })));
const RESERVE = toBuffer(toBinary(ReserveRequestSchema, create(ReserveRequestSchema, { call: CALL })));
const REPORT = toBuffer(toBinary(SettleRequestSchema, create(SettleRequestSchema, { usage: USAGE })));
const DESCRIPTORS = toBuffer(toBinary(RateLimitRequestSchema, DESCRIBED));

type Peer = {
  readonly name: string;
  readonly process: PinnedProcess;
  readonly clients: readonly RawGrpcClient[];
};
type Work = (client: RawGrpcClient) => Promise<void>;

const check: Work = async (client) => {
  await client.call(`${SERVICE}/Check`, CHECK);
};

/** Reserves, then settles the reservation that the first call returned. */
const reserveAndSettle: Work = async (client) => {
  const reserved = await client.call(`${SERVICE}/Reserve`, RESERVE);
  // Both messages begin with the id of the reservation, as field 1.
  const id = reserved.subarray(0, 2 + (reserved[1] ?? 0));
  await client.call(`${SERVICE}/Settle`, Buffer.concat([id, REPORT]));
};

const shouldRateLimit: Work = async (client) => {
  const answer = await client.call(`/${RateLimitService.typeName}/ShouldRateLimit`, DESCRIPTORS);
  // A denial is not a gRPC error, so check the response code in field 1.
  if (answer[1] !== RateLimitResponse_Code.OK) throw new Error(`not allowed: ${answer}`);
};

function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

async function start(name: string, process: PinnedProcess): Promise<Peer> {
  return {
    name,
    process,
    clients: Array.from({ length: CONNECTIONS }, () => new RawGrpcClient(process.firstLine)),
  };
}

/** Repeats the work on each connection. */
function load({ clients, process }: Peer, work: Work, each: number, sliceMs: number) {
  const callers = clients.map((client) => () => work(client));
  return repeatCalls(callers, each, sliceMs, () => process.cpuMicros());
}

async function compare(title: string, peers: readonly Peer[], work: Work, ratio: string): Promise<void> {
  for (const peer of peers) await load(peer, work, CALLS_EACH, WARM_UP_MS);
  const one = await alternate(peers, ROUNDS, (peer) => load(peer, work, 1, SLICE_MS));
  const many = await alternate(peers, ROUNDS, (peer) => load(peer, work, CALLS_EACH, SLICE_MS));
  console.log(`${title}, ${CONNECTIONS} connections with ${CALLS_EACH} at once, medians of ${ROUNDS} slices`);
  printCalls(['', 'c=1 p50 us', 'p99 us', 'c=32 a second', 'p99 ms', 'CPU us'], peers, one, many);
  printRatio(`grpc_${ratio}_per_second_vs_echo`, many.ratio('flyball', 'grpc-js echo', 'perSecond'));
  printRatio(`grpc_${ratio}_cpu_vs_echo`, many.ratio('flyball', 'grpc-js echo', 'cpuMicros'));
  printRatio(`grpc_${ratio}_p50_c1_vs_echo`, one.ratio('flyball', 'grpc-js echo', 'p50Micros'));
  printRatio(
    `http2_echo_${ratio}_per_second_vs_echo`,
    many.ratio('node:http2 echo', 'grpc-js echo', 'perSecond'),
  );
}

const node = (file: string): readonly string[] => [process.execPath, compiled(file)];
const peers = await Promise.all([
  startPinned(SUBJECT_CORE, node('peers/grpc-echo.js')).then((echo) => start('grpc-js echo', echo)),
  startPinned(SUBJECT_CORE, node('peers/http2-echo.js')).then((echo) => start('node:http2 echo', echo)),
  startGrpcFlyball(process.env).then((flyball) => start('flyball', flyball)),
]);
try {
  await compare('Check', peers, check, 'check');
  await compare('Reserve + Settle', peers, reserveAndSettle, 'reserve_and_settle');
  await compare('ShouldRateLimit', peers, shouldRateLimit, 'envoy');
} finally {
  for (const { clients } of peers) for (const client of clients) client.close();
  await Promise.all(peers.map(({ process }) => process.stop()));
}
