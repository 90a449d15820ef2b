// Keeps a gateway's key records in step with the control plane's. They persist across restarts, and the gateway sends
// back any that the control plane has lost.
//
// Each replica learns of a cap from its own watch of etcd, so the gateway may know a cap before the owner of the caps'
// budget does. A replica enforces a cap by the time that it has sent it, or has replied to a request that stores it.

import { CAP_POLICY } from '../../core/common/cap-names.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { KeyIndex } from '../../core/gateway/key-index.ts';
import {
  type CapRecord,
  KEYS_FORMAT,
  type KeyRecord,
  obsoleteAtMs,
  parseKeyRecords,
} from '../../core/gateway/key-record.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import { MAX_RECORDS_PER_WRITE } from '../../lib/admin/key-requests.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { ReadinessCheck } from '../../lib/runtime/health-server.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { CachedSnapshot, type SnapshotCache } from '../../lib/state-file/cached-snapshot.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import type { KeyRecords } from '../../proto/gen/flyball/v1/gateway_store_pb.ts';
import type { GatewayKeys, KeySource } from '../state/gateway-keys.ts';
import type { ControlGatewayStore } from './control-gateway-store.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

type Context = {
  readonly clock: Clock;
  readonly log: Log;
  readonly store: Pick<ControlGatewayStore, 'recordKeys'>;
  /** The stream to the owner of a shard; undefined while there is none. */
  streamOf(shard: number): ReplicaStream | undefined;
};

/** The pause before another attempt to send back lost records. */
const RETRY_MS = 30_000;

export class ControlKeys implements KeySource {
  readonly #keys: GatewayKeys;
  readonly #context: Context;
  /** All records. If its file is missing or unusable, they stay unknown until a replica sends them. */
  readonly snapshot: CachedSnapshot<readonly KeyRecord[]>;
  readonly #capShard: number;
  /** The caps that each replica has sent. */
  readonly #capsAt = new WeakMap<ReplicaStream, KeyIndex>();
  /** The start of the list that each replica is sending. */
  readonly #partial = new WeakMap<ReplicaStream, KeyRecord[]>();
  /**
   * The records that the last complete list lacked, and that have not been sent back yet. Each list has one kind, because
   * a write is atomic, and a kind that has no room must not keep revocations from being stored.
   */
  #lost: KeyRecord[][] = [];
  #isSending = false;
  #isClosed = false;

  constructor(keys: GatewayKeys, cache: SnapshotCache, context: Context) {
    this.#keys = keys;
    this.#context = context;
    const file = 'control-keys.json';
    this.snapshot = new CachedSnapshot({ file, what: 'key records', parse, format }, cache);
    this.snapshot.onChange((saved) => keys.merge(saved));
    this.#capShard = shardOf({ namespace: keys.index.namespace, policy: CAP_POLICY });
    keys.onChange(() => {
      // An incomplete copy is never saved, because the next process would take it for all records.
      if (this.areKnown) this.snapshot.save(keys.index.records);
    });
  }

  get areKnown(): boolean {
    return this.snapshot.value !== undefined;
  }

  /** The check for `/readyz`. */
  get readiness(): ReadinessCheck {
    const ok = this.areKnown;
    const detail = ok
      ? 'The revocations and caps are known.'
      : 'The revocations and caps are unknown: no caller is accepted until a control replica sends them.';
    return { name: 'key records', ok, detail };
  }

  /** Whether the gateway enforces the budget of the caps, and the connected owner of its shard does not. */
  get ownerLacksCaps(): boolean {
    if (this.#keys.index.capPolicies.length === 0) return false;
    const owner = this.#context.streamOf(this.#capShard);
    return owner !== undefined && (this.#capsAt.get(owner)?.capPolicies.length ?? 0) === 0;
  }

  /** Caps go to the owner of their budget if possible. */
  store(records: readonly KeyRecord[]): Promise<void> {
    const { store, streamOf } = this.#context;
    return store.recordKeys(records, records.some(isCap) ? streamOf(this.#capShard) : undefined);
  }

  isKnownToOwner(cap: CapRecord): boolean {
    const owner = this.#context.streamOf(this.#capShard);
    return owner === undefined || this.#capsAt.get(owner)?.covers(cap) === true;
  }

  /** Applies a replica's message. */
  receive(stream: ReplicaStream, { records: text, isComplete, continues }: KeyRecords): void {
    const records = [...(this.#partial.get(stream) ?? []), ...parseKeyRecords(parseJsonText(text))];
    this.#partial.set(stream, continues ? records : []);
    if (continues) return;
    const { namespace } = this.#keys.index;
    if (isComplete) this.#capsAt.set(stream, new KeyIndex(namespace));
    this.#capsAt.get(stream)?.merge(records.filter(isCap));
    this.#keys.merge(records);
    if (!isComplete) return;
    if (!this.areKnown) this.snapshot.save(this.#keys.index.records);
    const [stored, wallMs] = [new KeyIndex(namespace, records), this.#context.clock.wallMs()];
    const lost = this.#keys.index.records.filter(
      (each) => !stored.covers(each) && obsoleteAtMs(each) > wallMs,
    );
    this.#lost = [...Map.groupBy(lost, ({ kind }) => kind).values()];
    void this.#sendLost();
  }

  /** Stops sending back lost records. */
  close(): void {
    this.#isClosed = true;
  }

  async #sendLost(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    while (!this.#isClosed) {
      const lost = this.#lost.find(({ length }) => length > 0);
      if (lost === undefined) break;
      const part = lost.splice(-MAX_RECORDS_PER_WRITE);
      const problem = await this.store(part).then(() => undefined, toProblem);
      if (problem === undefined) continue;
      this.#context.log.warn('failed to store key records that the control plane lacks', {
        problem: problem.message,
      });
      if (problem.code !== 'UNAVAILABLE') continue;
      lost.push(...part);
      this.#context.clock.after(RETRY_MS, () => void this.#sendLost()).unref();
      break;
    }
    this.#isSending = false;
  }
}

function format(records: readonly KeyRecord[]): string {
  return JSON.stringify({ format: KEYS_FORMAT, records, digest: digestOfRecords(records) });
}

/** Throws a Problem (INVALID) unless every record is intact. A file of version 0.7 has no digest. */
function parse(text: string): readonly KeyRecord[] {
  const { format: version, records: data, digest } = mapOf(parseJsonText(text));
  if (version !== KEYS_FORMAT)
    throw new Problem('INVALID', `unsupported file format: expected format ${KEYS_FORMAT}`);
  const records = parseKeyRecords(data);
  const isComplete = Array.isArray(data) && data.length === records.length;
  if (!isComplete || (digest !== undefined && digest !== digestOfRecords(data)))
    throw new Problem('INVALID', 'the file is corrupt');
  return records;
}

function digestOfRecords(records: unknown): string {
  return digestOf([JSON.stringify(records)]);
}

function isCap({ kind }: KeyRecord): boolean {
  return kind === 'cap';
}
