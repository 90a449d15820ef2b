// Records which notices have been sent by any process on this machine. Each notice has one file, which is empty while
// the notice is being sent.

import { readdir, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CLAIM_MS,
  MAX_SENT,
  type NoticeClaim,
  SentInMemory,
  type SentNotices,
} from '../../../lib/notices/sent-notices.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { makeFolder } from '../../../lib/runtime/make-folder.ts';

/**
 * Tracks sent notices in a shared folder. If the folder cannot be used, it tracks only the notices that this process
 * sent. No method rejects.
 */
export class SentFiles implements SentNotices {
  readonly #folder: string;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #own = new SentInMemory();

  constructor(folder: string, clock: Pick<Clock, 'wallMs'>) {
    this.#folder = folder;
    this.#clock = clock;
  }

  async claim(key: string): Promise<NoticeClaim> {
    if ((await this.#own.claim(key)) === 'sent') return 'sent';
    return this.#claim(join(this.#folder, key)).catch(() => 'claimed');
  }

  async settle(key: string, isSent: boolean): Promise<void> {
    const path = join(this.#folder, key);
    await this.#own.settle(key, isSent);
    await (isSent ? writeFile(path, 'sent\n').then(() => this.#prune()) : rm(path)).catch(() => undefined);
  }

  async #claim(path: string): Promise<NoticeClaim> {
    await makeFolder(this.#folder);
    const found = await stat(path).catch(() => undefined);
    if (found !== undefined && found.size > 0) return 'sent';
    if (found !== undefined && Math.abs(this.#clock.wallMs() - found.mtimeMs) < CLAIM_MS) return 'busy';
    try {
      await writeFile(path, '', { flag: found === undefined ? 'wx' : 'w', mode: 0o600 });
      return 'claimed';
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EEXIST') return 'busy';
      throw error;
    }
  }

  /**
   * Deletes the older half of the files. Deleting in one large batch means that their timestamps rarely need to be
   * read.
   */
  async #prune(): Promise<void> {
    const paths = (await readdir(this.#folder)).map((name) => join(this.#folder, name));
    if (paths.length <= MAX_SENT) return;
    const files = await Promise.all(paths.map(async (path) => ({ path, atMs: (await stat(path)).mtimeMs })));
    for (const { path } of files.sort((a, b) => b.atMs - a.atMs).slice(MAX_SENT / 2))
      await rm(path, { force: true });
  }
}
