// The baseline for the gRPC API: a grpc-js server that decodes each request and returns a prepared response.
// Run: node bench/peers/grpc-echo.ts

import { create } from '@bufbuild/protobuf';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { addService } from '../../lib/wire/service-definition.ts';
import { RateLimitService } from '../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { LimitsService, RenewResponseSchema } from '../../proto/gen/flyball/v1/limits_service_pb.ts';
import { ALLOWED, CHECKED, RESERVED, SETTLED } from './grpc-samples.ts';

const server = new Server({ 'grpc.enable_channelz': 0 });
addService(server, LimitsService, {
  reserve: (_rpc, reply) => reply(null, RESERVED),
  settle: (_rpc, reply) => reply(null, SETTLED),
  renew: (_rpc, reply) => reply(null, create(RenewResponseSchema)),
  check: (_rpc, reply) => reply(null, CHECKED),
  watch: (stream) => stream.end(),
});
addService(server, RateLimitService, { shouldRateLimit: (_rpc, reply) => reply(null, ALLOWED) });
server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) => {
  if (error !== null) throw error;
  console.log(`127.0.0.1:${port}`);
});
process.on('SIGTERM', () => process.exit(0));
process.stdin.resume().on('end', () => process.exit(0));
