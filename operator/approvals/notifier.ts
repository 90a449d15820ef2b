// Sends each open approval request, and each verdict, to the webhook of its namespace, at least once.

import { type Approval, DEFERRED_REQUEST_MS } from '../../core/approvals/approval.ts';
import { parseApprovals } from '../../core/approvals/parse-approval.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { egressFromEnv } from '../../lib/runtime/outbound/egress.ts';
import { postWebhook, type WebhookResult } from '../../lib/runtime/webhook.ts';
import type { ControlMetrics } from '../metrics.ts';
import { parseJsonMap } from '../store/json-map.ts';
import type { Store, StoreUpdate } from '../store/store.ts';
import { type ApprovalEvent, toDecidedEvent, toRequestedEvent } from './approval-events.ts';
import { type EtcdApprovalStore, OUTBOX_PREFIX } from './etcd-approval-store.ts';
import type { WebhookUrls } from './webhook-settings.ts';
import type { WebhookSigner } from './webhook-signer.ts';

export type NotifierParts = {
  readonly urls: WebhookUrls;
  readonly signer: WebhookSigner;
  readonly store: Store;
  readonly books: EtcdApprovalStore;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: ControlMetrics;
  /** Whether this replica is the one that sends notifications. */
  isResponsible(): boolean;
};

/** An event that is not known to be delivered. `key` is its key in the outbox, or the id of an open request. */
type Delivery = { readonly key: string; readonly request: Approval };

/** The time of the next attempt, and the current backoff. A delivered event only waits to be marked as such. */
type Attempt = { readonly nextMs: number; readonly pauseMs: number; readonly isDelivered: boolean };

const POLL_MS = 250;
const TIMEOUT_MS = 10_000;

/** The maximum number of concurrent attempts per URL, so that a slow receiver delays no other. */
const MAX_SENDING = 8;

/** The backoff after the first failure. It doubles with each further one. */
const FIRST_PAUSE_MS = 1_000;
const MAX_PAUSE_MS = 300_000;

const FIRST_ATTEMPT: Attempt = { nextMs: 0, pauseMs: FIRST_PAUSE_MS / 2, isDelivered: false };

export class Notifier {
  readonly #parts: NotifierParts;
  readonly #egress = egressFromEnv(process.env);
  readonly #timer: Timer;
  readonly #stopWatch: () => void;
  readonly #closed = new AbortController();
  /** The verdicts that wait for delivery, by key. */
  readonly #outbox = new Map<string, Approval>();
  #attempts = new Map<string, Attempt>();
  readonly #sending = new Map<URL | undefined, number>();

  constructor(parts: NotifierParts) {
    this.#parts = parts;
    parts.books.isAnnounced = (request) => this.#urlOf(request) !== undefined;
    this.#stopWatch = parts.store.watchUpdates(OUTBOX_PREFIX, (update) => this.#updateOutbox(update));
    this.#timer = parts.clock.every(POLL_MS, () => this.#sendDue());
  }

  close(): void {
    this.#timer.cancel();
    this.#stopWatch();
    this.#closed.abort();
  }

  #urlOf({ namespace }: Approval): URL | undefined {
    return this.#parts.urls.get(namespace) ?? this.#parts.urls.get('');
  }

  #updateOutbox({ isComplete, entries, deleted }: StoreUpdate): void {
    if (isComplete) this.#outbox.clear();
    for (const key of deleted) this.#outbox.delete(key);
    for (const { key, value } of entries)
      for (const decided of parseApprovals([parseJsonMap(value)])) this.#outbox.set(key, decided);
  }

  #sendDue(): void {
    const { books, clock, isResponsible } = this.#parts;
    const open = books.open(clock.wallMs()).filter((each) => !each.isNotified && this.#urlOf(each));
    const due: Delivery[] = [
      ...[...this.#outbox].map(([key, request]) => ({ key, request })),
      ...open.map((request) => ({ key: request.id, request })),
    ];
    this.#attempts = new Map(due.map(({ key }) => [key, this.#attempts.get(key) ?? FIRST_ATTEMPT]));
    if (due.length === 0 || !isResponsible()) return;
    const nextMsOf = ({ key }: Delivery): number => this.#attempts.get(key)?.nextMs ?? 0;
    // New events come first, so that those which the receiver keeps rejecting cannot delay them.
    const ready = due
      .filter((each) => nextMsOf(each) <= clock.nowMs())
      .sort((a, b) => nextMsOf(a) - nextMsOf(b));
    for (const delivery of ready) {
      const url = this.#urlOf(delivery.request);
      if ((this.#sending.get(url) ?? 0) < MAX_SENDING) void this.#attempt(delivery, url);
    }
  }

  async #attempt(delivery: Delivery, url: URL | undefined): Promise<void> {
    const { key, request } = delivery;
    const { clock, log } = this.#parts;
    const last = this.#attempts.get(key) ?? FIRST_ATTEMPT;
    this.#sending.set(url, (this.#sending.get(url) ?? 0) + 1);
    this.#attempts.set(key, { ...last, nextMs: Number.POSITIVE_INFINITY });
    const isDelivered = last.isDelivered || (url !== undefined && (await this.#deliver(request, url)));
    const isTooOld = request.state !== 'open' && clock.wallMs() > request.answeredMs + DEFERRED_REQUEST_MS;
    if (!isDelivered && isTooOld)
      log.error('gave up delivering a verdict after 7 days: check the approval webhook', {
        name: request.id,
      });
    if (isDelivered || isTooOld)
      await this.#finish(delivery).catch((error) =>
        log.debug('failed to record a delivered approval event', { error }),
      );
    this.#sending.set(url, (this.#sending.get(url) ?? 1) - 1);
    const pauseMs = Math.min(MAX_PAUSE_MS, 2 * last.pauseMs);
    this.#attempts.set(key, { nextMs: clock.nowMs() + pauseMs, pauseMs, isDelivered });
  }

  #finish({ key, request }: Delivery): Promise<unknown> {
    const { books, store } = this.#parts;
    return request.state === 'open'
      ? books.markNotified(request)
      : store.write([], [{ kind: 'delete', key }]);
  }

  /** Resolves to whether the receiver has accepted the event. Never rejects. */
  async #deliver(request: Approval, url: URL): Promise<boolean> {
    const { log, metrics } = this.#parts;
    const event = request.state === 'open' ? toRequestedEvent(request) : toDecidedEvent(request);
    const { isDelivered, status, error } = await this.#post(event, url).catch((error: unknown) => ({
      isDelivered: false,
      status: 0,
      error,
    }));
    metrics.approvalWebhooks.at({ outcome: isDelivered ? 'delivered' : 'failed' }).add(1);
    if (!isDelivered)
      log.warn('failed to deliver an approval event', { name: request.id, address: url.host, status, error });
    return isDelivered;
  }

  async #post(event: ApprovalEvent, url: URL): Promise<WebhookResult> {
    const body = JSON.stringify(event);
    const headers = {
      'content-type': 'application/cloudevents+json',
      ...(await this.#parts.signer.sign(event.id, body)),
    };
    return postWebhook(url, {
      egress: this.#egress,
      headers,
      body,
      timeoutMs: TIMEOUT_MS,
      signal: this.#closed.signal,
    });
  }
}
