// Posts notices to one URL, with backoff after failures. Only the host of the URL is ever logged.

import { unescape as decode } from 'node:querystring';
import type { Clock } from '../runtime/clock.ts';
import type { Log } from '../runtime/log.ts';
import type { Egress } from '../runtime/outbound/egress.ts';
import { parseRetryAfterMs } from '../runtime/retry-after.ts';
import { postWebhook, signWebhook, type WebhookResult } from '../runtime/webhook.ts';
import { digestOf } from '../wire/digest.ts';
import type { NoticeMetrics } from './notice-metrics.ts';

export type ReceiverParts = {
  readonly keys: readonly Buffer[];
  readonly egress: Egress;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Pick<NoticeMetrics, 'notices'>;
  /** Aborts running requests. */
  readonly signal: AbortSignal;
};

const TIMEOUT_MS = 10_000;

/** The backoff after a failure. It doubles with each further one. */
const FIRST_PAUSE_MS = 1_000;
const MAX_PAUSE_MS = 60_000;
const MAX_RETRY_AFTER_MS = 3_600_000;

export class Receiver {
  /** Identifies the receiver in places where its URL must not be stored. */
  readonly digest: string;
  readonly #kind: 'slack' | 'alertmanager';
  readonly #url: URL;
  readonly #authorization: Readonly<Record<string, string>>;
  readonly #parts: ReceiverParts;
  #pauseMs = 0;
  #readyAtMs = 0;

  constructor(kind: 'slack' | 'alertmanager', url: URL, parts: ReceiverParts) {
    const user = Buffer.from(decode(`${url.username}:${url.password}`)).toString('base64');
    this.digest = digestOf([url.href]);
    this.#kind = kind;
    this.#url = Object.assign(new URL(url), { username: '', password: '' });
    this.#authorization = url.username + url.password === '' ? {} : { authorization: `Basic ${user}` };
    this.#parts = parts;
    // Initialize each series to zero, because Prometheus does not count a series' first value as an increase.
    for (const outcome of ['delivered', 'failed', 'dropped'] as const)
      parts.metrics.notices.at({ receiver: kind, outcome }).add(0);
  }

  /** Whether a send may be attempted now. False during backoff. */
  get isReady(): boolean {
    return this.#parts.clock.nowMs() >= this.#readyAtMs && !this.#parts.signal.aborted;
  }

  /** Makes one attempt. Never rejects. */
  async post(id: string, message: object): Promise<WebhookResult> {
    const { keys, egress, clock, log, metrics, signal } = this.#parts;
    const body = JSON.stringify(message);
    const headers = {
      'content-type': 'application/json',
      ...this.#authorization,
      ...signWebhook(keys, id, body, clock.wallMs()),
    };
    const result = await postWebhook(this.#url, { egress, headers, body, timeoutMs: TIMEOUT_MS, signal });
    const { isDelivered, status, error, retryAfter } = result;
    metrics.notices.at({ receiver: this.#kind, outcome: isDelivered ? 'delivered' : 'failed' }).add(1);
    // Log once per outage: on a laptop the log goes to the terminal.
    if (!isDelivered && this.#pauseMs === 0)
      log.warn('failed to deliver a notice', { name: this.#kind, address: this.#url.host, status, error });
    this.#pauseMs = isDelivered ? 0 : Math.min(MAX_PAUSE_MS, 2 * this.#pauseMs || FIRST_PAUSE_MS);
    const askedMs = Math.min(MAX_RETRY_AFTER_MS, parseRetryAfterMs(retryAfter, clock.wallMs()));
    this.#readyAtMs = clock.nowMs() + Math.max(this.#pauseMs, askedMs);
    return result;
  }

  /** Counts a notice that was dropped. */
  dropped(): void {
    this.#parts.metrics.notices.at({ receiver: this.#kind, outcome: 'dropped' }).add(1);
  }
}
