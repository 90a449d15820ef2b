// Signs and verifies messages according to Standard Webhooks 1.0: https://www.standardwebhooks.com

import { timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import type { Clock } from '../../lib/runtime/clock.ts';
import { oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { readTextFile } from '../../lib/runtime/text-file.ts';
import { signWebhook, toSignatures } from '../../lib/runtime/webhook.ts';
import { parseWebhookKeys } from '../../lib/runtime/webhook-keys.ts';

/** The largest accepted difference between a message's timestamp and this clock. */
const TOLERANCE_S = 300;

/**
 * Signs and verifies webhook messages. Every key both signs and verifies, so keys can be rotated.
 *
 * @throws Problem (INVALID) from any method, if the file has no keys.
 */
export class WebhookSigner {
  readonly #file: string;
  readonly #clock: Pick<Clock, 'wallMs'>;

  constructor(file: string, clock: Pick<Clock, 'wallMs'>) {
    this.#file = file;
    this.#clock = clock;
  }

  /** Returns the signature headers of a message. */
  async sign(id: string, body: string): Promise<Record<string, string>> {
    return signWebhook(await this.#keys(), id, body, this.#clock.wallMs());
  }

  /** True if the message is recent and signed with one of the keys. */
  async verify(headers: IncomingHttpHeaders, body: string): Promise<boolean> {
    const {
      'webhook-id': id = '',
      'webhook-timestamp': seconds = '',
      'webhook-signature': given = '',
    } = headers;
    const isRecent = Math.abs(Number(seconds) - this.#clock.wallMs() / 1_000) <= TOLERANCE_S;
    if (!isRecent) return false;
    const right = toSignatures(await this.#keys(), String(id), String(seconds), body).map((each) =>
      Buffer.from(each),
    );
    return String(given)
      .split(' ')
      .map((each) => Buffer.from(each))
      .some((each) => right.some((one) => one.length === each.length && timingSafeEqual(one, each)));
  }

  async #keys(): Promise<Buffer[]> {
    const text = await readTextFile(this.#file).catch(() => '');
    const keys = parseWebhookKeys(text.trim().split(/\s+/));
    if (keys === undefined)
      throw new Problem(
        'INVALID',
        `--approval-key-file ${this.#file} must be readable and contain one key per line: whsec_ followed by the output of openssl rand -base64 32${oddCharacterHint(text)}`,
      );
    return keys;
  }
}
