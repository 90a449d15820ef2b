// The ways in which a caller reaches Flyball. Each sends one request at a time, and returns the whole response.

import { once } from 'node:events';
import { gunzipSync, gzipSync, zstdCompressSync } from 'node:zlib';
import type { DescMessage, MessageInitShape, MessageShape } from '@bufbuild/protobuf';
import { create, type DescMethodUnary, fromBinary, toBinary } from '@bufbuild/protobuf';
import { Client, credentials } from '@grpc/grpc-js';
import { type Dispatcher, request } from 'undici';
import { WebSocket } from 'ws';
import { CallKind } from '../../proto/gen/flyball/v1/call_pb.ts';
import { LimitsService, Outcome } from '../../proto/gen/flyball/v1/limits_service_pb.ts';
import { EVENT_STREAM_TYPE } from '../../sidecar/protocol/bedrock/event-stream/frame.ts';
import { type AwsKeys, hashBody, sign, toSigningTime } from '../../sidecar/upstream/aws/signature.ts';
import type { Post } from '../turn/conversation.ts';
import { RESPONSES } from '../turn/responses.ts';
import { decodeFrames } from './converse.ts';
import { type SearchCall, toSearchResponse } from './search-tool.ts';

export type Connection = { readonly post: Post; close(): unknown };

/** Rejects a response unless its status is 200. Decodes gzip and Amazon event streams. */
export function overHttp(dispatcher: Dispatcher): Connection {
  return {
    post: async (url, headers, body) => {
      const response = await request(url, {
        dispatcher,
        method: 'POST',
        headers: { 'content-type': 'application/json', ...headers },
        body,
      });
      const bytes = Buffer.from(await response.body.arrayBuffer());
      if (response.statusCode !== 200)
        throw new Error(`${url}: ${response.statusCode} ${bytes.subarray(0, 500)}`);
      if (response.headers['content-encoding'] === 'gzip') return gunzipSync(bytes);
      return response.headers['content-type'] === EVENT_STREAM_TYPE ? decodeFrames(bytes) : bytes;
    },
    close: () => dispatcher.destroy(),
  };
}

const COMPRESSORS = { gzip: (body: Buffer) => gzipSync(body, { level: 1 }), zstd: zstdCompressSync };

export type Encoding = keyof typeof COMPRESSORS;

/** Compresses each request. */
export function compressing({ post, close }: Connection, encoding: Encoding): Connection {
  return {
    post: (url, headers, body) =>
      post(url, { ...headers, 'content-encoding': encoding }, COMPRESSORS[encoding](body)),
    close,
  };
}

/** Adds a header to each request. */
export function withHeader({ post, close }: Connection, name: string, value: string): Connection {
  return { post: (url, headers, body) => post(url, { ...headers, [name]: value }, body), close };
}

/** Replaces each request's API key with an AWS signature. */
export function signing({ post, close }: Connection, keys: AwsKeys): Connection {
  const scope = { region: 'us-east-1', service: 'bedrock', headerNames: ['host'] };
  return {
    post: async (url, headers, body) => {
      const { host, pathname: target } = url;
      const parts = { method: 'POST', host, target, fields: [], bodyHash: await hashBody(body) };
      const time = toSigningTime(Date.now());
      const [, authorization = ''] = sign(parts, scope, keys, time);
      return post(url, { ...headers, authorization, 'x-amz-date': time }, body);
    },
    close,
  };
}

const CREATE = Buffer.from('{"type":"response.create",');
const DATA = Buffer.from('data: ');
const EVENT_END = Buffer.from('\n\n');

/** Sends requests of OpenAI's responses on one WebSocket, and returns the messages as server-sent events. */
export function overWebSocket(): Connection {
  let socket: WebSocket | undefined;
  return {
    post: async (url, headers, body) => {
      if (socket === undefined) {
        socket = new WebSocket(url, { headers, perMessageDeflate: false });
        await once(socket, 'open');
      }
      const events: Buffer[] = [];
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      socket.removeAllListeners().on('error', reject);
      socket.on('close', (code) => reject(new Error(`${url}: the WebSocket was closed with ${code}`)));
      socket.on('message', (message: Buffer) => {
        events.push(DATA, message, EVENT_END);
        const start = message.toString('utf8', 0, 40);
        if (start.includes(RESPONSES.endMark)) resolve();
        else if (start.includes('"error"')) reject(new Error(`${url}: ${message}`));
      });
      socket.send(Buffer.concat([CREATE, body.subarray(1)]), { binary: false });
      await promise;
      return Buffer.concat(events);
    },
    close: () => socket?.close(),
  };
}

/** Runs each tool call in this process, between `Reserve` and `Settle` of the gRPC API. */
export function overGrpc(target: string): Connection {
  const client = new Client(target, credentials.createInsecure());
  const send = <Input extends DescMessage, Output extends DescMessage>(
    { name, input, output }: DescMethodUnary<Input, Output>,
    fields: MessageInitShape<Input>,
  ) =>
    new Promise<MessageShape<Output>>((resolve, reject) =>
      client.makeUnaryRequest(
        `/${LimitsService.typeName}/${name}`,
        (message) => Buffer.from(toBinary(input, message)),
        (bytes) => fromBinary(output, bytes),
        create(input, fields),
        (error, reply) => (reply === undefined ? reject(error) : resolve(reply)),
      ),
    );
  return {
    post: async (_url, _headers, body) => {
      const { id, params }: SearchCall = JSON.parse(body.toString());
      const call = { kind: CallKind.TOOL, tool: params.name, args: params.arguments };
      const { reservationId } = await send(LimitsService.method.reserve, { call });
      await send(LimitsService.method.settle, { reservationId, outcome: Outcome.COMPLETE });
      return Buffer.from(toSearchResponse(id, params.arguments));
    },
    close: () => client.close(),
  };
}
