// The sidecar as the client of an agent: it reads and cancels a task, in the binding and with the credentials of the
// message that began it. These requests are under no limit.

import { NO_BYTES } from '../http1/body-piece.ts';
import type { Dispatcher, OutgoingRequest } from '../http1/dispatcher.ts';
import { withoutFields } from '../http1/fields.ts';
import type { A2aNews } from './answer.ts';
import { NewsReader } from './news-reader.ts';
import type { A2aRequest } from './request.ts';

const TIMEOUT_MS = 10_000;

/** The headers that describe the message, not its sender. */
const OF_MESSAGE = [
  ...['accept', 'content-type', 'content-encoding', 'content-md5', 'content-digest', 'digest'],
  ...['idempotency-key', 'baggage', 'traceparent', 'tracestate'],
];

const METHODS = {
  get: { current: 'GetTask', legacy: 'tasks/get' },
  cancel: { current: 'CancelTask', legacy: 'tasks/cancel' },
} as const;

export class RemoteAgent {
  readonly #dispatcher: Dispatcher;
  readonly #message: A2aRequest;
  readonly #target: string;
  readonly #fields: readonly string[];

  /** `sent` is the message as the agent got it. Its body is not kept. */
  constructor(dispatcher: Dispatcher, message: A2aRequest, sent: Pick<OutgoingRequest, 'target' | 'fields'>) {
    this.#dispatcher = dispatcher;
    this.#message = message;
    this.#target = sent.target;
    const json = ['accept', 'application/json', 'content-type', 'application/json'];
    this.#fields = [...withoutFields(sent.fields, OF_MESSAGE), ...json];
  }

  /** Resolves to what the agent says; undefined if it gives no answer that can be read. Never rejects. */
  ask(verb: keyof typeof METHODS, taskId: string): Promise<A2aNews | undefined> {
    const request = { fields: this.#fields, headMs: TIMEOUT_MS, idleTimeoutMs: TIMEOUT_MS };
    return new Promise((resolve) => {
      let reader: NewsReader | undefined;
      const end = (news?: A2aNews): void => {
        clearTimeout(deadline);
        resolve(news);
        transfer.abort();
      };
      // The timeouts of a transfer do not end an answer that trickles.
      const deadline = setTimeout(end, 2 * TIMEOUT_MS).unref();
      const later = (news?: A2aNews): void => queueMicrotask(() => end(news));
      const transfer = this.#dispatcher.dispatch(
        { ...request, ...this.#toRequest(verb, taskId) },
        {
          onSent: () => undefined,
          onHead: (head) => {
            if (head.status === 404) later({ kind: 'error', isTaskUnknown: true });
            else reader = new NewsReader(head, later);
          },
          onData: (data) => reader?.push(data),
          onEnd: (data) => {
            reader?.end(data);
            later();
          },
          onError: () => later(),
        },
      );
    });
  }

  #toRequest(verb: keyof typeof METHODS, id: string): Pick<OutgoingRequest, 'method' | 'target' | 'body'> {
    const { binding, isLegacy, tenant } = this.#message;
    if (binding === 'JSONRPC') {
      const params = { id, tenant, ...(verb === 'get' && { historyLength: 0 }) };
      const rpc = { jsonrpc: '2.0', id: 1, method: METHODS[verb][isLegacy ? 'legacy' : 'current'], params };
      return { method: 'POST', target: this.#target, body: Buffer.from(JSON.stringify(rpc)) };
    }
    const [path = '', ...query] = this.#target.split('?');
    const task = `${path.replace(/\/[^/]+\/?$/, '')}/tasks/${encodeURIComponent(id)}`;
    if (verb === 'cancel')
      return { method: 'POST', target: [`${task}:cancel`, ...query].join('?'), body: Buffer.from('{}') };
    return { method: 'GET', target: `${task}?${[...query, 'historyLength=0'].join('&')}`, body: NO_BYTES };
  }
}
