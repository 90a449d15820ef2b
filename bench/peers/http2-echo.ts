// What gRPC would cost without grpc-js: the same echo on node:http2. It supports only unary calls.
// Run: node bench/peers/http2-echo.ts

import { createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { type DescMessage, fromBinary, type MessageShape, toBinary } from '@bufbuild/protobuf';
import { RateLimitService } from '../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { LimitsService } from '../../proto/gen/flyball/v1/limits_service_pb.ts';
import { ALLOWED, CHECKED, RESERVED, SETTLED } from './grpc-samples.ts';

const MESSAGE_HEAD_BYTES = 5;
const HEADERS = { ':status': 200, 'content-type': 'application/grpc+proto' };
const TRAILERS = { 'grpc-status': '0' };

type Method = {
  readonly input: DescMessage;
  readonly output: DescMessage;
  readonly answer: MessageShape<DescMessage>;
};

const { reserve, settle, check } = LimitsService.method;
const METHODS: ReadonlyMap<string, Method> = new Map([
  [`/${LimitsService.typeName}/Reserve`, { ...reserve, answer: RESERVED }],
  [`/${LimitsService.typeName}/Settle`, { ...settle, answer: SETTLED }],
  [`/${LimitsService.typeName}/Check`, { ...check, answer: CHECKED }],
  [
    `/${RateLimitService.typeName}/ShouldRateLimit`,
    { ...RateLimitService.method.shouldRateLimit, answer: ALLOWED },
  ],
]);

function answer(stream: ServerHttp2Stream, { input, output, answer: message }: Method, body: Buffer): void {
  fromBinary(input, body.subarray(MESSAGE_HEAD_BYTES));
  const bytes = toBinary(output, message);
  const framed = Buffer.allocUnsafe(MESSAGE_HEAD_BYTES + bytes.length);
  framed[0] = 0;
  framed.writeUInt32BE(bytes.length, 1);
  framed.set(bytes, MESSAGE_HEAD_BYTES);
  stream.respond(HEADERS, { waitForTrailers: true });
  stream.once('wantTrailers', () => stream.sendTrailers(TRAILERS));
  stream.end(framed);
}

const server = createServer();
server.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
  const method = METHODS.get(headers[':path'] ?? '');
  if (method === undefined) {
    stream.respond({ ...HEADERS, 'grpc-status': '12' }, { endStream: true });
    return;
  }
  let body: Buffer = Buffer.alloc(0);
  stream.on('error', () => stream.destroy());
  stream.on('data', (piece: Buffer) => {
    body = body.length === 0 ? piece : Buffer.concat([body, piece]);
  });
  stream.on('end', () => answer(stream, method, body));
});
server.listen(0, '127.0.0.1', () => console.log(`127.0.0.1:${(server.address() as AddressInfo).port}`));
process.on('SIGTERM', () => process.exit(0));
process.stdin.resume().on('end', () => process.exit(0));
