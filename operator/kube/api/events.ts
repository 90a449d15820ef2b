// What people find with `kubectl describe` and `kubectl get events`.

import type { V1ObjectReference } from '@kubernetes/client-node';
import type { Clock } from '../../../runtime/clock.ts';
import type { Log } from '../../../runtime/log.ts';
import type { ApiClient } from './api-client.ts';

/** What an event is about, as in `involvedObject`. `namespace` is empty for what has none. */
export type EventObject = Readonly<
  Required<Pick<V1ObjectReference, 'apiVersion' | 'kind' | 'namespace' | 'name'>> &
    Pick<V1ObjectReference, 'uid'>
>;

export type EventText = {
  readonly type: 'Normal' | 'Warning';
  /** In CamelCase. */
  readonly reason: string;
  readonly message: string;
};

/** The same is said again after this time at the earliest. */
const SAID_MS = 600_000;

/** What is said in that time at the most: whoever makes thousands of wrong pods must not fill the cluster with events. */
const MAX_SAID = 5_000;

/** The API server takes no more. */
const MAX_MESSAGE = 1_024;

export class Events {
  readonly #client: Pick<ApiClient, 'send'>;
  readonly #clock: Clock;
  readonly #log: Log;
  /** With when, the oldest first. */
  readonly #said = new Map<string, number>();

  constructor(client: Pick<ApiClient, 'send'>, clock: Clock, log: Log) {
    this.#client = client;
    this.#clock = clock;
    this.#log = log;
  }

  /** Says it, unless it was said before. Whether it arrives matters to nobody. */
  say(involvedObject: EventObject, { type, reason, message }: EventText): void {
    const { kind, namespace, name } = involvedObject;
    const text = [kind, namespace, name, reason, message].join(' ');
    const nowMs = this.#clock.nowMs();
    this.#forget(nowMs - SAID_MS);
    if (this.#said.has(text) || this.#said.size >= MAX_SAID) return;
    this.#said.set(text, nowMs);
    const at = new Date(this.#clock.wallMs()).toISOString().replace(/\.\d+/, '');
    // Events of what has no namespace are in this one.
    const place = namespace === '' ? 'default' : namespace;
    const body = {
      ...{ apiVersion: 'v1', kind: 'Event', metadata: { generateName: `${name}.`, namespace: place } },
      ...{ involvedObject, type, reason, message: message.slice(0, MAX_MESSAGE) },
      ...{ source: { component: 'flyball' }, firstTimestamp: at, lastTimestamp: at, count: 1 },
    };
    this.#client
      .send({ method: 'POST', path: `/api/v1/namespaces/${place}/events`, body })
      .catch((error: unknown) => this.#log.debug('an event was not written', { error }));
  }

  #forget(untilMs: number): void {
    for (const [text, saidMs] of this.#said) {
      if (saidMs > untilMs) return;
      this.#said.delete(text);
    }
  }
}
