// Sends a webhook when a task ends, with at-least-once delivery. The payload is CloudEvents 1.0 JSON, signed according
// to Standard Webhooks 1.0. If a sidecar dies, any other sidecar that allows the URL takes over the delivery.

import { claim, isOpen, MIN_NOTIFY_GAP_MS, notified, type Task } from '../../core/tasks/task.ts';
import type { StoredTask } from '../../core/tasks/task-store.ts';
import type { Egress } from '../../lib/runtime/outbound/egress.ts';
import type { Secret } from '../../lib/runtime/secret.ts';
import { postWebhook, signWebhook, type WebhookResult } from '../../lib/runtime/webhook.ts';
import { toCallbackId } from './callback-id.ts';
import type { TaskRecordsContext } from './store/task-records.ts';
import type { Tasks } from './tasks.ts';

export type WebhookOptions = TaskRecordsContext & {
  /** The allowlist of webhook URLs. */
  readonly callbacks: readonly string[];
  /** The signing keys. Each key adds a signature, so that keys can be rotated. */
  readonly keys: Secret<readonly Buffer[]>;
  readonly namespace: string;
  readonly egress: Egress;
};

/** The timeout of one attempt. It expires before the next attempt may begin. */
const TIMEOUT_MS = MIN_NOTIFY_GAP_MS - 5_000;

const MAX_SENDING = 64;

/** The time allowed for the last attempts at shutdown. */
const CLOSE_MS = 1_000;

export class Webhooks {
  readonly #tasks: Tasks;
  /** Each allowed URL, by its id. A task of 0.7 has the URL in place of the id. */
  readonly #urls: ReadonlyMap<string, string>;
  readonly #options: WebhookOptions;
  readonly #sending = new Set<Promise<void>>();
  /** The tasks whose webhook is queued, by id. */
  readonly #waiting = new Map<string, StoredTask>();
  readonly #closed = new AbortController();

  constructor(tasks: Tasks, options: WebhookOptions) {
    this.#tasks = tasks;
    this.#options = options;
    const { callbacks } = options;
    this.#urls = new Map([
      ...callbacks.map((url) => [toCallbackId(url), url] as const),
      ...callbacks.map((url) => [url, url] as const),
    ]);
    tasks.records.events.on('ended', (stored) => this.#notify(stored));
  }

  /**
   * Retries failed webhooks, and those left by dead workers.
   * @throws Problem (as a rejection) if the store fails.
   */
  async sweep(): Promise<void> {
    const { store, worker } = this.#tasks.records.storage;
    const due = await store.due({ worker, callbacks: [...this.#urls.keys()] });
    for (const stored of due) this.#notify(stored);
    // Reading a task marks it as failed if its worker is dead.
    await Promise.allSettled(due.filter(({ task }) => isOpen(task)).map(({ task }) => this.#tasks.get(task)));
  }

  /** Gives running and queued attempts CLOSE_MS to finish, and then aborts them. */
  async close(): Promise<void> {
    const timer = this.#tasks.clock.after(CLOSE_MS, () => this.#closed.abort());
    while (this.#sending.size > 0) await Promise.all(this.#sending);
    timer.cancel();
  }

  #notify(stored: StoredTask): void {
    if (stored.task.callback !== undefined) this.#waiting.set(stored.task.id, stored);
    this.#sendWaiting();
  }

  #sendWaiting(): void {
    for (const [id, stored] of this.#waiting) {
      if (this.#sending.size >= MAX_SENDING || this.#closed.signal.aborted) return;
      this.#waiting.delete(id);
      const sending = this.#attempt(stored)
        .catch((error: unknown) => this.#tasks.records.warn(error))
        .finally(() => {
          this.#sending.delete(sending);
          this.#sendWaiting();
        });
      this.#sending.add(sending);
    }
  }

  async #attempt({ task, revision }: StoredTask): Promise<void> {
    const { records } = this.#tasks;
    const { clock, metrics, log } = this.#options;
    const url = this.#urls.get(task.callback ?? '');
    const next = claim(task, records.storage.worker, clock.wallMs());
    if (url === undefined || next === undefined) return;
    const claimed = await records.write('claim', { task: next, revision });
    if (claimed === undefined) return;
    const { isDelivered, status, error } = await this.#post(url, next);
    metrics.taskWebhooks.at({ outcome: isDelivered ? 'delivered' : 'failed' }).add(1);
    if (!isDelivered)
      log.warn('failed to deliver a task webhook', {
        name: task.id,
        address: new URL(url).host,
        status,
        error,
      });
    // 410 means that the receiver does not want further deliveries.
    if (isDelivered || status === 410) await records.change('notified', claimed, notified);
  }

  #post(url: string, task: Task): Promise<WebhookResult> {
    const { keys, egress, clock, namespace } = this.#options;
    const event = toEvent(task, namespace);
    const body = JSON.stringify(event);
    const headers = {
      'content-type': 'application/cloudevents+json',
      ...signWebhook(keys.reveal(), event.id, body, clock.wallMs()),
    };
    return postWebhook(url, { egress, headers, body, timeoutMs: TIMEOUT_MS, signal: this.#closed.signal });
  }
}

function toEvent({ id, state, executed, reason, createdMs, updatedMs }: Task, namespace: string) {
  return {
    specversion: '1.0',
    // Include the creation time, because an idempotency key may be reused after its task has expired.
    id: `${id}_${createdMs}`,
    source: `urn:flyball:${namespace}`,
    type: 'dev.flyball.task.ended.v1',
    subject: id,
    time: new Date(updatedMs).toISOString(),
    data: { taskId: id, status: state, executed, reason },
  };
}
