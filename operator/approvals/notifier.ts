// Sends each open approval request to a URL, at least once, as CloudEvents 1.0 in JSON.

import type { Approval } from '../../core/approvals/approval.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { egressFromEnv } from '../../lib/runtime/outbound/egress.ts';
import { postWebhook, type WebhookResult } from '../../lib/runtime/webhook.ts';
import type { ControlMetrics } from '../metrics.ts';
import type { EtcdApprovalStore } from './etcd-approval-store.ts';
import type { WebhookSigner } from './webhook-signer.ts';

export type NotifierParts = {
  readonly url: URL;
  readonly signer: WebhookSigner;
  readonly store: EtcdApprovalStore;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: ControlMetrics;
  /** Whether this replica is the one that sends notifications. */
  isResponsible(): boolean;
};

const POLL_MS = 250;
const TIMEOUT_MS = 10_000;
const MAX_SENDING = 8;

/** The backoff after the first failure. It doubles with each further one. */
const FIRST_PAUSE_MS = 1_000;
const MAX_PAUSE_MS = 300_000;

export class Notifier {
  readonly #parts: NotifierParts;
  readonly #egress = egressFromEnv(process.env);
  readonly #timer: Timer;
  readonly #closed = new AbortController();
  /** Keyed by request id: the time of the next attempt, and the current backoff. */
  #attempts = new Map<string, { readonly nextMs: number; readonly pauseMs: number }>();
  #sending = 0;

  constructor(parts: NotifierParts) {
    this.#parts = parts;
    this.#timer = parts.clock.every(POLL_MS, () => this.#sendDue());
  }

  close(): void {
    this.#timer.cancel();
    this.#closed.abort();
  }

  #sendDue(): void {
    const { store, clock, isResponsible } = this.#parts;
    const due = store.open(clock.wallMs()).filter(([, { isNotified }]) => !isNotified);
    const ids = new Set(due.map(([, { id }]) => id));
    this.#attempts = new Map([...this.#attempts].filter(([id]) => ids.has(id)));
    if (due.length === 0 || !isResponsible()) return;
    for (const [name, approval] of due) {
      const { nextMs = 0, pauseMs = FIRST_PAUSE_MS / 2 } = this.#attempts.get(approval.id) ?? {};
      if (this.#sending < MAX_SENDING && nextMs <= clock.nowMs())
        void this.#attempt(name, approval, Math.min(MAX_PAUSE_MS, 2 * pauseMs));
    }
  }

  async #attempt(name: string, approval: Approval, pauseMs: number): Promise<void> {
    const { store, clock, log, metrics, url } = this.#parts;
    const { id } = approval;
    this.#sending += 1;
    this.#attempts.set(id, { nextMs: Number.POSITIVE_INFINITY, pauseMs });
    const { isDelivered, status, error } = await this.#post(approval).catch((error: unknown) => ({
      isDelivered: false,
      status: 0,
      error,
    }));
    metrics.approvalWebhooks.at({ outcome: isDelivered ? 'delivered' : 'failed' }).add(1);
    this.#sending -= 1;
    if (isDelivered)
      // If this write fails, the request is sent again only if another replica takes over.
      await store
        .update(name, (list) => ({
          list: list.map((each) => (each.id === id ? { ...each, isNotified: true } : each)),
          result: undefined,
        }))
        .catch(() => undefined);
    else {
      this.#attempts.set(id, { nextMs: clock.nowMs() + pauseMs, pauseMs });
      log.warn('failed to deliver an approval request', { name: id, address: url.host, status, error });
    }
  }

  async #post(approval: Approval): Promise<WebhookResult> {
    const { url, signer } = this.#parts;
    const body = JSON.stringify(toEvent(approval));
    const headers = {
      'content-type': 'application/cloudevents+json',
      ...(await signer.sign(approval.id, body)),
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

function toEvent({
  id,
  namespace,
  agent,
  user,
  policy,
  what,
  shown,
  budget,
  askedMs,
  untilMs,
  ...rest
}: Approval) {
  const { pod, workload } = rest;
  const asked = budget
    ? { amount: String(toAmountOf(budget.unit, budget.amount)), unit: budget.unit }
    : { shown };
  return {
    specversion: '1.0',
    id,
    source: `urn:flyball:${namespace}`,
    type: 'dev.flyball.approval.requested.v1',
    subject: id,
    time: new Date(askedMs).toISOString(),
    data: {
      id,
      namespace,
      agent,
      user,
      pod,
      workload,
      policy,
      what,
      ...asked,
      until: new Date(untilMs).toISOString(),
    },
  };
}
