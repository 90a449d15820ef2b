// Records Kubernetes events, which users see with `kubectl describe` and `kubectl get events`.

import type { V1ObjectReference } from '@kubernetes/client-node';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { ApiClient } from './api-client.ts';

/** The object of an event, as in `involvedObject`. `namespace` is empty for a cluster-scoped object. */
export type EventObject = Readonly<
  Required<Pick<V1ObjectReference, 'apiVersion' | 'kind' | 'namespace' | 'name'>> &
    Pick<V1ObjectReference, 'uid'>
>;

export type EventText = {
  readonly type: 'Normal' | 'Warning';
  /** The event's reason, in CamelCase. */
  readonly reason: string;
  readonly message: string;
};

/** At most `max` events with this key are recorded per DEDUPLICATE_MS. */
type Quota = { readonly key: string; readonly max: number };

export type EventBounds = {
  /** What makes two events of one object and reason duplicates. Defaults to the message. */
  readonly subject?: string;
  /** Defaults to one quota that all such events share. At least one key must not depend on the event's object. */
  readonly quotas?: readonly Quota[];
};

/**
 * Whether a key dimension may identify a person. This also applies to the dimensions in a stop's `key`. Events omit
 * such dimensions, because they are widely readable.
 */
export function isPersonal(part: string): boolean {
  return /^(?:user|session)$|(?:^|,)(?:claim|tag):/.test(part);
}

/** An identical event is not repeated within this time. */
const DEDUPLICATE_MS = 600_000;

/** Keeps thousands of invalid pods from flooding the cluster with events. */
const SHARED_QUOTA: Quota = { key: '', max: 5_000 };

/** The API server's limit on the length of a message. */
const MAX_MESSAGE = 1_024;

export class Events {
  readonly #client: Pick<ApiClient, 'send'>;
  readonly #clock: Clock;
  readonly #log: Log;
  /** Recent events with their times, oldest first. */
  readonly #recent = new Map<string, { readonly atMs: number; readonly quotas: readonly Quota[] }>();
  /** The number of recent events by quota. */
  readonly #counts = new Map<string, number>();

  constructor(client: Pick<ApiClient, 'send'>, clock: Clock, log: Log) {
    this.#client = client;
    this.#clock = clock;
    this.#log = log;
  }

  /** Records an event, unless it is a recent duplicate or exceeds a quota. Best effort: a failure is only logged. */
  record(involvedObject: EventObject, event: EventText, bounds: EventBounds = {}): void {
    const { kind, namespace, name, uid } = involvedObject;
    const { subject = event.message, quotas = [SHARED_QUOTA] } = bounds;
    // kubectl selects events by uid, and a StatefulSet's new pod has the name of the old one.
    const text = [kind, namespace, name, uid, event.reason, subject].join(' ');
    const nowMs = this.#clock.nowMs();
    this.#forget(nowMs - DEDUPLICATE_MS);
    if (this.#recent.has(text)) return;
    if (quotas.some(({ key, max }) => (this.#counts.get(key) ?? 0) >= max)) return;
    this.#recent.set(text, { atMs: nowMs, quotas });
    this.#count(quotas, 1);
    this.write(involvedObject, event);
  }

  /** Like `record`, but for user actions, which are never deduplicated or rate-limited. */
  write(involvedObject: EventObject, { type, reason, message }: EventText): void {
    const { namespace, name } = involvedObject;
    const at = new Date(this.#clock.wallMs()).toISOString().replace(/\.\d+/, '');
    // Events of cluster-scoped objects go into `default`.
    const place = namespace === '' ? 'default' : namespace;
    const body = {
      apiVersion: 'v1',
      kind: 'Event',
      metadata: { generateName: `${name}.`, namespace: place },
      involvedObject,
      type,
      reason,
      message: message.slice(0, MAX_MESSAGE),
      source: { component: 'flyball' },
      firstTimestamp: at,
      lastTimestamp: at,
      count: 1,
    };
    this.#client
      .send({ method: 'POST', path: `/api/v1/namespaces/${place}/events`, body })
      .catch((error: unknown) => this.#log.debug('failed to write an event', { error }));
  }

  #forget(untilMs: number): void {
    for (const [text, { atMs, quotas }] of this.#recent) {
      if (atMs > untilMs) return;
      this.#recent.delete(text);
      this.#count(quotas, -1);
    }
  }

  #count(quotas: readonly Quota[], change: number): void {
    for (const { key } of quotas) {
      const count = (this.#counts.get(key) ?? 0) + change;
      if (count === 0) this.#counts.delete(key);
      else this.#counts.set(key, count);
    }
  }
}
