// Signatures as Standard Webhooks 1.0 says: https://www.standardwebhooks.com

import { timingSafeEqual } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { IncomingHttpHeaders } from 'node:http';
import type { Clock } from '../../runtime/clock.ts';
import { Problem } from '../../runtime/problem.ts';
import { signWebhook, toSignatures } from '../../runtime/webhook.ts';
import { parseWebhookKeys } from '../../runtime/webhook-keys.ts';

/** How far the time of a message may be from ours. */
const TOLERANCE_S = 300;

/** Methods reject with a Problem (INVALID) while the file has no keys. Each key signs and each verifies, so that one can be replaced. */
export class WebhookSigner {
  readonly #file: string;
  readonly #clock: Pick<Clock, 'wallMs'>;

  constructor(file: string, clock: Pick<Clock, 'wallMs'>) {
    this.#file = file;
    this.#clock = clock;
  }

  /** The headers of a message. */
  async sign(id: string, body: string): Promise<Record<string, string>> {
    return signWebhook(await this.#keys(), id, body, this.#clock.wallMs());
  }

  /** Was it signed with one of the keys, and of late? */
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
    const keys = parseWebhookKeys((await readFile(this.#file, 'utf8').catch(() => '')).trim().split(/\s+/));
    if (keys === undefined)
      throw new Problem(
        'INVALID',
        `--approval-key-file ${this.#file} must be readable and hold keys, one a line: whsec_ and the output of openssl rand -base64 32`,
      );
    return keys;
  }
}
