// Adapts protobuf-es services to grpc-js, which works with bytes.

import {
  create,
  type DescMessage,
  type DescMethod,
  type DescService,
  fromBinary,
  type MessageShape,
  toBinary,
} from '@bufbuild/protobuf';
import type {
  handleBidiStreamingCall,
  handleServerStreamingCall,
  handleUnaryCall,
  MethodDefinition,
  Server,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';

/** A request. `message` is decoded on first access, and is undefined if the bytes are invalid. */
export type Received<Message extends DescMessage> = {
  readonly message: MessageShape<Message> | undefined;
  /** The bytes as received. Absent for a message that was created locally. */
  readonly bytes?: Uint8Array;
};

/** A handler for each method of a service, by its name in lower camel case. */
export type Handlers<Service extends DescService> = {
  readonly [Name in keyof Service['method']]: Service['method'][Name] extends {
    readonly methodKind: infer Kind;
    readonly input: infer Input extends DescMessage;
    readonly output: infer Output extends DescMessage;
  }
    ? Handler<Kind, Received<Input>, MessageShape<Output>>
    : never;
};

type Handler<Kind, Request, Response> = Kind extends 'bidi_streaming'
  ? handleBidiStreamingCall<Request, Response>
  : Kind extends 'server_streaming'
    ? handleServerStreamingCall<Request, Response>
    : handleUnaryCall<Request, Response>;

/** Serves a service whose methods are unary, server-streaming or bidirectional. */
export function addService<Service extends DescService>(
  server: Server,
  service: Service,
  handlers: Handlers<Service>,
): void {
  const methods = service.methods.map((method) => [method.localName, toDefinition(method)] as const);
  // grpc-js takes untyped handlers by name. `Handlers` has already checked their types.
  server.addService(Object.fromEntries(methods), handlers as unknown as UntypedServiceImplementation);
}

/** A method of a protobuf service. */
export type ServiceMethod<Input extends DescMessage, Output extends DescMessage> = {
  readonly parent: { readonly typeName: string };
  readonly name: string;
  readonly methodKind: DescMethod['methodKind'];
  readonly input: Input;
  readonly output: Output;
};

/** The grpc-js definition of a method: its path, and its serializers and deserializers. */
export function toDefinition<Input extends DescMessage, Output extends DescMessage>({
  parent,
  name,
  methodKind,
  input,
  output,
}: ServiceMethod<Input, Output>): MethodDefinition<Received<Input>, MessageShape<Output>> {
  return {
    path: `/${parent.typeName}/${name}`,
    requestStream: methodKind === 'bidi_streaming',
    responseStream: methodKind !== 'unary',
    requestSerialize: ({ message }) => encode(input, message ?? create(input)),
    requestDeserialize: (bytes) => decode(input, bytes),
    responseSerialize: (message) => encode(output, message),
    responseDeserialize: (bytes) => fromBinary(output, bytes),
  };
}

/** Caches the bytes of messages that go to many peers. */
const encodedOnce = new WeakMap<object, Buffer>();

/** Encodes the message now and caches the bytes for every later send. The message must not change afterwards. */
export function encodeOnce<Schema extends DescMessage>(
  schema: Schema,
  message: MessageShape<Schema>,
): MessageShape<Schema> {
  encodedOnce.set(message, encode(schema, message));
  return message;
}

function encode(schema: DescMessage, message: MessageShape<DescMessage>): Buffer {
  const known = encodedOnce.get(message);
  if (known !== undefined) return known;
  const { buffer, byteOffset, byteLength } = toBinary(schema, message);
  return Buffer.from(buffer, byteOffset, byteLength);
}

/** Decodes lazily, so that the handler chooses when to spend the time. */
function decode<Schema extends DescMessage>(schema: Schema, bytes: Buffer): Received<Schema> {
  let read: { readonly message: MessageShape<Schema> | undefined } | undefined;
  return {
    bytes,
    get message() {
      read ??= { message: tryRead(schema, bytes) };
      return read.message;
    },
  };
}

/**
 * Decodes a message without throwing, so that the handler can report it as the caller's error. grpc-js would return
 * INTERNAL if a deserializer threw, and UNIMPLEMENTED if it returned undefined.
 */
function tryRead<Schema extends DescMessage>(
  schema: Schema,
  bytes: Buffer,
): MessageShape<Schema> | undefined {
  try {
    return fromBinary(schema, bytes, { readUnknownFields: false });
  } catch {
    return undefined;
  }
}
