// Sends notices to a Slack-compatible webhook: each once, in order, one per second.
// Messages are plain `text` without blocks, which other chat servers accept too.

import type { NoticeChanges } from '../../core/notices/active-notices.ts';
import { type Notice, namespaceOfNotice } from '../../core/notices/notice.ts';
import { matchesAny } from '../../core/policy/value/glob.ts';
import { SLACK_MARKUP } from '../../core/stops/target-words.ts';
import type { Clock } from '../runtime/clock.ts';
import { toPrintable } from '../runtime/printable.ts';
import { digestOf } from '../wire/digest.ts';
import { type Channel, idOf, type Origin, pageOf, runbookOf } from './channel.ts';
import type { Receiver } from './receiver.ts';
import type { SentNotices } from './sent-notices.ts';

export type SlackParts = Origin & { readonly sent: SentNotices; readonly clock: Clock };

/** When more than this many notices are queued, the oldest is dropped. */
export const MAX_WAITING = 1_000;

/** Slack accepts one message per second. */
const GAP_MS = 1_000;

const MAX_LINE = 1_000;

/** With these statuses Slack rejects the message or the webhook, so a retry does not help. */
const REJECTIONS: ReadonlySet<number> = new Set([400, 403, 404, 410]);

const ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' };

export class SlackChannel implements Channel {
  readonly #receiver: Receiver;
  readonly #parts: SlackParts;
  /** The lines of each waiting message, by id. */
  readonly #waiting = new Map<string, readonly string[]>();
  readonly #namespaces: readonly string[] | undefined;
  #nextMs = 0;

  /** With `namespaces`, which are globs, the channel gets only the notices about one of those namespaces. */
  constructor(receiver: Receiver, parts: SlackParts, namespaces: readonly string[] | undefined) {
    this.#namespaces = namespaces;
    this.#receiver = receiver;
    this.#parts = parts;
  }

  accept({ begun, ended, replaced }: NoticeChanges): void {
    const origin = this.#parts;
    const from = `Flyball (${origin.source}):`;
    for (const notice of replaced) this.#waiting.delete(idOf(notice, origin));
    for (const notice of ended.filter((each) => this.#covers(each)))
      if (notice.ending !== undefined) this.#add(`${idOf(notice, origin)}_end`, [`${from} ${notice.ending}`]);
    for (const notice of begun.filter((each) => this.#covers(each)))
      this.#add(idOf(notice, origin), toLines(from, notice, origin));
  }

  async send(isLast: boolean): Promise<void> {
    const { clock, sent } = this.#parts;
    for (const [id, lines] of this.#waiting) {
      if (!this.#receiver.isReady || (!isLast && clock.nowMs() < this.#nextMs)) return;
      const key = digestOf([this.#receiver.digest, id]).slice(0, 32);
      // If the store is unavailable, wait. A late message is better than a duplicate from every process.
      const claim = await sent.claim(key).catch(() => 'busy');
      if (claim === 'sent') {
        this.#waiting.delete(id);
        continue;
      }
      if (claim === 'claimed') await this.#post(id, lines, key);
      this.#nextMs = clock.nowMs() + GAP_MS;
      if (this.#waiting.has(id)) return;
    }
  }

  async #post(id: string, lines: readonly string[], key: string): Promise<void> {
    const message = {
      text: lines.map(toText).join('\n'),
      mrkdwn: false,
      unfurl_links: false,
      unfurl_media: false,
    };
    const { isDelivered, status } = await this.#receiver.post(id, message);
    if (REJECTIONS.has(status)) this.#receiver.dropped();
    if (isDelivered || REJECTIONS.has(status)) this.#waiting.delete(id);
    // If this fails, another process may send the message again, with the same id.
    await this.#parts.sent.settle(key, isDelivered).catch(() => undefined);
  }

  #covers(notice: Notice): boolean {
    const namespace = namespaceOfNotice(notice);
    return (
      this.#namespaces === undefined || (namespace !== undefined && matchesAny(this.#namespaces, namespace))
    );
  }

  #add(id: string, lines: readonly string[]): void {
    this.#waiting.set(id, lines);
    if (this.#waiting.size <= MAX_WAITING) return;
    const [oldest = ''] = this.#waiting.keys();
    this.#waiting.delete(oldest);
    this.#receiver.dropped();
  }
}

function toLines(from: string, notice: Notice, origin: Origin): string[] {
  const [namespace, page] = [namespaceOfNotice(notice), pageOf(notice, origin)];
  return [
    `${from} ${notice.cause}`,
    notice.wayOut,
    ...(namespace === undefined || namespace === origin.ownNamespace ? [] : [`Namespace: ${namespace}`]),
    ...(page === undefined ? [] : [`Web UI: ${page}`]),
    `Runbook: ${runbookOf(notice, origin)}`,
  ];
}

/**
 * Escapes a line so that it cannot contain mentions or hidden links. Slack requires HTML entities for `&`, `<` and `>`.
 * Mattermost and Discord interpret `@here` and `[a](b)` in any text, so a zero-width space is inserted to break them
 * up.
 */
function toText(line: string): string {
  return toPrintable(line, MAX_LINE)
    .replace(/[&<>]/g, (sign) => ENTITIES[sign] ?? '')
    .replace(new RegExp(SLACK_MARKUP, 'giu'), '$&\u200b');
}
