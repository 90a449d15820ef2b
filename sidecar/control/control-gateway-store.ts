// Stores a gateway's records in the control plane. Any replica can serve the requests.

import type { MessageInitShape } from '@bufbuild/protobuf';
import type { KeyRecord } from '../../core/gateway/key-record.ts';
import type { MovedUsage } from '../../core/gateway/moved-usage.ts';
import { objectKeysProblem, SECRET_BYTES } from '../../core/gateway/owner-bounds.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import type { CachedSnapshot, SnapshotFormat } from '../../lib/state-file/cached-snapshot.ts';
import type {
  GatewayStoreReply,
  GatewayStoreRequestSchema,
} from '../../proto/gen/flyball/v1/gateway_store_pb.ts';
import { ReplicaRequests } from './link/replica-requests.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

type Operation = NonNullable<MessageInitShape<typeof GatewayStoreRequestSchema>['operation']>;
type Request = { readonly operation: Operation; readonly proposedSecret?: Uint8Array };

/** The failures that a retry does not fix. */
const LASTING = ['INVALID', 'EXHAUSTED', 'FORBIDDEN'] as const;

/** A call needs its claim, the secret and moved usage, so these requests outlast the replacement of a replica. */
const PATIENCE_MS = 3_000;
const RETRY_MS = 200;

/** The secret is saved for a start during an outage. */
export const SAVED_SECRET: SnapshotFormat<Uint8Array> = {
  file: 'control-secret',
  what: 'sealing keys',
  parse: (text) => {
    const secret = Buffer.from(text, 'hex');
    if (secret.length !== SECRET_BYTES) throw new Problem('INVALID', 'the file is corrupt');
    return secret;
  },
  format: (secret) => Buffer.from(secret).toString('hex'),
};

/** Implements a gateway's `OwnerStore`, which documents the methods, and writes key records and moved usage. */
export class ControlGatewayStore {
  readonly #requests: ReplicaRequests<Request, GatewayStoreReply>;
  readonly #clock: Clock;
  readonly #secret: CachedSnapshot<Uint8Array>;

  /** `streams` returns the streams that are connected now. */
  constructor(streams: () => readonly ReplicaStream[], clock: Clock, secret: CachedSnapshot<Uint8Array>) {
    this.#clock = clock;
    this.#secret = secret;
    this.#requests = new ReplicaRequests({
      clock,
      streams,
      send: (stream, number, request) =>
        stream.send({ message: { case: 'gatewayRequest', value: { number, ...request } } }),
      noReplica: 'the control plane is unavailable',
      noReply: 'the control plane did not reply in time',
    });
  }

  async claim(key: string, user: string, obsoleteMs = 0): Promise<void> {
    const value = { key, user, obsoleteMs: BigInt(obsoleteMs) };
    await this.#retrying(() => this.#requestAbout([key], { case: 'claim', value }));
  }

  async ownersOf(keys: readonly string[]): Promise<readonly (string | undefined)[]> {
    const { owners } = await this.#requestAbout(keys, { case: 'ownersOf', value: { keys: [...keys] } });
    return owners.map((user) => user || undefined);
  }

  async release(key: string): Promise<void> {
    await this.#requestAbout([key], { case: 'release', value: key });
  }

  /** If the gateway has no secret yet, the control plane adopts `proposedSecret`. */
  async secret(proposedSecret: Uint8Array = new Uint8Array()): Promise<Uint8Array> {
    const request: Request = { operation: { case: 'secret', value: true }, proposedSecret };
    try {
      const { secret } = await this.#retrying(() => this.#requests.request(request));
      this.#secret.save(secret);
      return secret;
    } catch (error) {
      if (this.#secret.value === undefined) throw error;
      return this.#secret.value;
    }
  }

  /** Merges records into those of the namespace, through the `preferred` replica if possible. Rejects with a Problem. */
  async recordKeys(records: readonly KeyRecord[], preferred: ReplicaStream | undefined): Promise<void> {
    await this.#requests.request(
      { operation: { case: 'recordKeys', value: JSON.stringify(records) } },
      preferred,
    );
  }

  /** Resolves once the owners of the budgets have saved this spending. Rejects with a Problem. */
  async moveUsage(moved: readonly MovedUsage[]): Promise<void> {
    const request: Request = { operation: { case: 'moveUsage', value: JSON.stringify(moved) } };
    await this.#retrying(() => this.#requests.request(request));
  }

  /** Handles a replica's reply. */
  receive(reply: GatewayStoreReply): void {
    const { number, problem } = reply;
    const code = LASTING.find((each) => each === reply.code) ?? 'UNAVAILABLE';
    this.#requests.receive(number, problem === '' ? reply : new Problem(code, problem));
  }

  /** Fails requests on closed streams, and sends queued ones. Call it when the streams change. */
  advance(): void {
    this.#requests.advance();
  }

  async #retrying(request: () => Promise<GatewayStoreReply>): Promise<GatewayStoreReply> {
    const endMs = this.#clock.nowMs() + PATIENCE_MS;
    for (; ; await sleep(this.#clock, RETRY_MS, { ref: false })) {
      const reply = await request().catch(toProblem);
      if (!(reply instanceof Problem)) return reply;
      if (reply.code !== 'UNAVAILABLE' || this.#clock.nowMs() >= endMs) throw reply;
    }
  }

  /** Checks the keys first, because a replica closes a stream on which a message is too large. */
  async #requestAbout(keys: readonly string[], operation: Operation): Promise<GatewayStoreReply> {
    const problem = objectKeysProblem(keys);
    if (problem !== undefined) throw new Problem('INVALID', problem);
    return this.#requests.request({ operation });
  }
}
