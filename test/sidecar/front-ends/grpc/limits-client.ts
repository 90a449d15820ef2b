// A typical client of the gRPC API, built on grpc-js and the generated messages.

import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from '@bufbuild/protobuf';
import { anyUnpack } from '@bufbuild/protobuf/wkt';
import {
  type CallOptions,
  Client,
  type ClientOptions,
  type ClientReadableStream,
  credentials,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';
import { BackpressureSchema } from '../../../../proto/gen/flyball/v1/backpressure_pb.ts';
import {
  LimitsService,
  type WatchRequestSchema,
} from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import {
  BadRequestSchema,
  ErrorInfoSchema,
  QuotaFailureSchema,
  RetryInfoSchema,
} from '../../../../proto/gen/google/rpc/error_details_pb.ts';
import { StatusSchema } from '../../../../proto/gen/google/rpc/status_pb.ts';

/** A service method that takes a single request message. */
type Unary = {
  readonly name: string;
  readonly parent: { readonly typeName: string };
  readonly input: DescMessage;
  readonly output: DescMessage;
};

/** An in-flight call. */
export type Sent<Response> = {
  readonly response: Promise<Response>;
  /** The trailing metadata, available once the call ends. */
  readonly trailers: Promise<Metadata>;
  cancel(): void;
};

const { reserve, settle, renew, check, watch } = LimitsService.method;

/** A client with one gRPC channel. grpc-js never retries calls unless `options` enable retries. */
export class LimitsClient {
  readonly #client: Client;

  constructor(target: string, options: ClientOptions = {}) {
    // Clients of one target share connections unless they are configured not to.
    this.#client = new Client(target, credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      ...options,
    });
  }

  reserve(
    request: MessageInitShape<typeof reserve.input>,
    options?: CallOptions & { readonly metadata?: Metadata },
  ) {
    return this.send(reserve, request, options).response;
  }

  settle(request: MessageInitShape<typeof settle.input>) {
    return this.send(settle, request).response;
  }

  renew(request: MessageInitShape<typeof renew.input>) {
    return this.send(renew, request).response;
  }

  check(request: MessageInitShape<typeof check.input>) {
    return this.send(check, request).response;
  }

  watch(
    request: MessageInitShape<typeof WatchRequestSchema>,
  ): ClientReadableStream<MessageShape<typeof watch.output>> {
    return this.watchAny(watch, request);
  }

  /** Calls any server-streaming method. */
  watchAny<Method extends Unary>(
    method: Method,
    request: MessageInitShape<Method['input']>,
  ): ClientReadableStream<MessageShape<Method['output']>> {
    return this.#client.makeServerStreamRequest(
      pathOf(method),
      toBuffer,
      (bytes) => fromBinary(method.output as Method['output'], bytes),
      toBinary(method.input, create(method.input, request)),
      new Metadata(),
    );
  }

  /** Calls any unary method of any service. */
  send<Method extends Unary>(
    method: Method,
    request: MessageInitShape<Method['input']>,
    options: CallOptions & { readonly metadata?: Metadata } = {},
  ): Sent<MessageShape<Method['output']>> {
    return this.sendBytes(method, toBinary(method.input, create(method.input, request)), options);
  }

  /** Like `send`, with raw bytes that need not be a valid message. */
  sendBytes<Method extends Unary>(
    method: Method,
    bytes: Uint8Array,
    { metadata = new Metadata(), ...options }: CallOptions & { readonly metadata?: Metadata } = {},
  ): Sent<MessageShape<Method['output']>> {
    let answered: (error: ServiceError | null, answer?: MessageShape<Method['output']>) => void;
    const response = new Promise<MessageShape<Method['output']>>((resolve, reject) => {
      answered = (error, answer) => (answer === undefined ? reject(error) : resolve(answer));
    });
    const call = this.#client.makeUnaryRequest(
      pathOf(method),
      toBuffer,
      (answer) => fromBinary(method.output as Method['output'], answer),
      bytes,
      metadata,
      options,
      (error, answer) => answered(error, answer),
    );
    const trailers = new Promise<Metadata>((told) => call.on('status', (status) => told(status.metadata)));
    return { response, trailers, cancel: () => call.cancel() };
  }

  close(): void {
    this.#client.close();
  }
}

/** The error of a failed call, with its details decoded. */
export function failureOf(error: unknown) {
  const { code, details, metadata } = error as ServiceError; // grpc-js rejects only with a ServiceError.
  const [encoded] = metadata.get('grpc-status-details-bin');
  const status = encoded === undefined ? undefined : fromBinary(StatusSchema, encoded as Buffer); // Values of -bin keys are Buffers.
  const unpacked = <Schema extends DescMessage>(schema: Schema): MessageShape<Schema> | undefined =>
    status?.details.map((any) => anyUnpack(any, schema)).find((message) => message !== undefined);
  return {
    code,
    details,
    bytes: encoded === undefined ? 0 : encoded.length,
    status,
    info: unpacked(ErrorInfoSchema),
    retry: unpacked(RetryInfoSchema),
    quota: unpacked(QuotaFailureSchema),
    badRequest: unpacked(BadRequestSchema),
    backpressure: unpacked(BackpressureSchema),
    pushback: metadata.get('grpc-retry-pushback-ms').join(),
    decision: metadata.get('flyball-decision').join(),
  };
}

/** Expects a call to fail, and returns its decoded error. */
export async function refused(call: Promise<unknown>): Promise<ReturnType<typeof failureOf>> {
  const answer = await call.then(
    (response) => ({ response }),
    (error: unknown) => ({ error }),
  );
  if ('response' in answer) throw new Error('the call was answered');
  return failureOf(answer.error);
}

function pathOf({ parent, name }: Pick<Unary, 'parent' | 'name'>): string {
  return `/${parent.typeName}/${name}`;
}

function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
