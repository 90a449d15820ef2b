// A scripted sidecar with one stream to a replica.

import { once } from 'node:events';
import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { Client, type ClientDuplexStream, credentials, Metadata, type StatusObject } from '@grpc/grpc-js';
import type { createTlsChannel } from '../../../lib/runtime/grpc-tls.ts';
import { type Received, toDefinition } from '../../../lib/wire/service-definition.ts';
import {
  ConnectRequestSchema,
  type ConnectResponse,
  ControlService,
  type HelloSchema,
} from '../../../proto/gen/flyball/v1/control_service_pb.ts';

type Said = NonNullable<MessageInitShape<typeof ConnectRequestSchema>['message']>;
type Heard = ConnectResponse['message'];
type HeardCase = NonNullable<Heard['case']>;
type ValueOf<Case extends HeardCase> = Extract<Heard, { case: Case }>['value'];

/** The hello of a sidecar that a replica accepts. */
export const HELLO = {
  instance: 'run-1',
  name: 'pod-1',
  namespace: 'default',
  agent: 'coder',
  version: '0.0.0',
  acknowledgesStops: true,
};

const PLAIN: ReturnType<typeof createTlsChannel> = { credentials: credentials.createInsecure(), options: {} };

/** One connection with one stream. */
export class ControlClient {
  readonly #client: Client;
  readonly #call: ClientDuplexStream<Received<typeof ConnectRequestSchema>, ConnectResponse>;
  /** Everything received so far, oldest first. */
  readonly heard: Heard[] = [];
  /** How the stream ended. */
  readonly ended: Promise<StatusObject>;

  constructor(address: string, { metadata = new Metadata(), channel = PLAIN } = {}) {
    const options = {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.keepalive_time_ms': 10_000,
      ...channel.options,
    };
    this.#client = new Client(address, channel.credentials, options);
    const { path, requestSerialize, responseDeserialize } = toDefinition(ControlService.method.connect);
    this.#call = this.#client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, metadata);
    this.#call.on('data', ({ message }: ConnectResponse) => this.heard.push(message));
    this.#call.on('error', () => undefined);
    this.ended = new Promise((resolve) => this.#call.once('status', resolve));
  }

  say(message: Said): void {
    this.#call.write({ message: create(ConnectRequestSchema, { message }) });
  }

  hello(change: MessageInitShape<typeof HelloSchema> = {}): void {
    this.say({ case: 'hello', value: { ...HELLO, ...change } });
  }

  /** Waits for a matching message of this kind and returns the latest. */
  async hear<Case extends HeardCase>(
    kind: Case,
    accept: (value: ValueOf<Case>) => boolean = () => true,
  ): Promise<ValueOf<Case>> {
    const values = (): ValueOf<Case>[] =>
      this.heard
        .filter((message) => message.case === kind)
        .map(({ value }) => value as ValueOf<Case>) // The message was selected by its case.
        .filter(accept);
    while (values().length === 0) await once(this.#call, 'data');
    return values().at(-1) as ValueOf<Case>;
  }

  /** Stops reading from the stream. */
  pause(): void {
    this.#call.pause();
  }

  close(): void {
    this.#call.cancel();
    this.#client.close();
  }
}
