// Sends notices as alerts to API v2 of Alertmanager. Alertmanager deduplicates alerts and loses them on a restart. So
// every process sends all its active alerts periodically.

import type { NoticeChanges } from '../../core/notices/active-notices.ts';
import { NOTICE_KINDS, type Notice, subjectOf } from '../../core/notices/notice.ts';
import type { Clock } from '../runtime/clock.ts';
import { toPrintable } from '../runtime/printable.ts';
import { digestOf } from '../wire/digest.ts';
import { type Channel, idOf, type Origin, pageOf, runbookOf } from './channel.ts';
import type { Receiver } from './receiver.ts';

export type AlertmanagerParts = Origin & { readonly clock: Clock };

/** The resend interval, as in Prometheus. An alert resolves itself after four intervals without a resend. */
export const RESEND_MS = 60_000;
const LIFE_MS = 4 * RESEND_MS;

const MAX_LABEL = 256;
const MAX_TEXT = 1_000;

/** The alerts endpoint of the Alertmanager at this address. */
export function toAlertsUrl(base: URL): URL {
  const path = base.pathname.replace(/(\/api\/v2\/alerts)?\/*$/, '');
  return Object.assign(new URL(base), { pathname: `${path}/api/v2/alerts` });
}

export class AlertmanagerChannel implements Channel {
  readonly #receiver: Receiver;
  readonly #parts: AlertmanagerParts;
  #active: readonly Notice[] = [];
  /** Ended notices that Alertmanager has not received yet, by subject. */
  readonly #ended = new Map<string, Notice>();
  #dueMs = 0;

  constructor(receiver: Receiver, parts: AlertmanagerParts) {
    this.#receiver = receiver;
    this.#parts = parts;
  }

  accept({ begun, ended, replaced }: NoticeChanges, active: readonly Notice[]): void {
    const wallMs = this.#parts.clock.wallMs();
    this.#active = active;
    for (const [subject, { untilMs }] of this.#ended)
      if (untilMs + LIFE_MS < wallMs) this.#ended.delete(subject);
    for (const notice of [...ended, ...replaced])
      this.#ended.set(subjectOf(notice), { ...notice, untilMs: wallMs });
    for (const notice of begun) this.#ended.delete(subjectOf(notice));
    if (begun.length + ended.length + replaced.length > 0) this.#dueMs = 0;
  }

  async send(): Promise<void> {
    const { clock } = this.#parts;
    if (!this.#receiver.isReady || clock.nowMs() < this.#dueMs) return;
    const ended = [...this.#ended];
    const notices = [...this.#active, ...this.#ended.values()];
    if (notices.length === 0) return;
    // Set the next due time before sending. A change that arrives during the request can then reset it, and trigger
    // another send immediately.
    this.#dueMs = clock.nowMs() + RESEND_MS;
    const alerts = notices.map((notice) => toAlert(notice, this.#parts));
    // Each resend gets a new id, so that a receiver that deduplicates does not drop it.
    const id = `alerts_${digestOf([JSON.stringify(alerts)]).slice(0, 32)}`;
    if (!(await this.#receiver.post(id, alerts)).isDelivered) this.#dueMs = 0;
    else
      for (const [subject, notice] of ended)
        if (this.#ended.get(subject) === notice) this.#ended.delete(subject);
  }
}

function toAlert(notice: Notice, parts: AlertmanagerParts): object {
  const { kind, labels, cause, wayOut, untilMs } = notice;
  const all = { ...labels, alertname: kind, severity: NOTICE_KINDS[kind], source: parts.source };
  return {
    labels: Object.fromEntries(
      // Older Alertmanagers reject an alert with a label name such as `label:team`.
      Object.entries(all).map(([name, value]) => [
        name.replaceAll(/\W/g, '_'),
        toPrintable(value, MAX_LABEL),
      ]),
    ),
    annotations: {
      summary: toPrintable(cause, MAX_TEXT),
      description: toPrintable(wayOut, MAX_TEXT),
      runbook_url: runbookOf(notice, parts),
      notice_id: idOf(notice, parts),
    },
    generatorURL: pageOf(notice, parts),
    // Without `startsAt`, Alertmanager uses the end as the start. It keeps the earliest start of an alert.
    startsAt: new Date(Math.min(untilMs, parts.clock.wallMs())).toISOString(),
    endsAt: new Date(Math.min(untilMs, parts.clock.wallMs() + LIFE_MS)).toISOString(),
  };
}
