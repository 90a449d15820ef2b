// Detects that a sidecar's state folder or memory is a copy, as in a pod that was restored from a snapshot. The shares
// in a copy belong to the original sidecar, which may still spend them or may have returned them.

import { appendFileSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { makeFolderSync } from '../../../lib/runtime/make-folder.ts';
import { peekClaims } from '../../../lib/wire/peek-claims.ts';

const HOLDER_FILE = 'control-holder';

/** The files that are valid for one sidecar only. Policies, stops and prices are the same for all. */
export const OWN_FILES = { shares: 'control-parts.json', labels: 'control-labels.json' } as const;

const CHECK_EVERY_MS = 1_000;

/**
 * Deletes the saved shares and labels if another sidecar saved them. Call it before they are read. A pod is identified
 * by the uid in its token. Any other sidecar is identified by the inode of a file, which changes when it is copied.
 *
 * @throws If the folder is a copy and its files cannot be deleted.
 */
export function discardCopiedState(folder: string, tokenFile: string | undefined, log: Log): void {
  const file = join(folder, HOLDER_FILE);
  attempt(() => {
    makeFolderSync(folder);
    appendFileSync(file, '', { mode: 0o600 });
  });
  const saved = attempt(() => readFileSync(file, 'utf8')) ?? '';
  const holder = readPodUid(tokenFile) ?? attempt(() => `inode ${statSync(file, { bigint: true }).ino}`);
  if (holder === undefined || holder === saved) return;
  if (saved !== '') {
    for (const name of Object.values(OWN_FILES)) rmSync(join(folder, name), { force: true });
    log.warn("the state folder is a copy of another sidecar's: discarded its shares and labels", {
      file: folder,
    });
  }
  // A failure is not logged here, because saving the policies to the same folder fails too, and logs a warning.
  attempt(() => writeFileSync(file, holder));
}

/**
 * Calls `moved` within a second after the token has come to name another pod. That happens only if this process was
 * restored from a snapshot. Does nothing outside Kubernetes. Returns a function that stops watching.
 */
export function watchPodUid(tokenFile: string | undefined, clock: Clock, moved: () => void): () => void {
  const own = readPodUid(tokenFile);
  if (own === undefined) return () => undefined;
  const timer = clock.every(CHECK_EVERY_MS, () => (readPodUid(tokenFile) ?? own) === own || moved());
  return () => timer.cancel();
}

/** The pod uid in a service account token; undefined if the file has no such token. The signature is not checked. */
function readPodUid(tokenFile: string | undefined): string | undefined {
  if (tokenFile === undefined) return undefined;
  const claims = attempt(() => peekClaims(readFileSync(tokenFile, 'latin1')));
  const { uid } = mapOf(mapOf(mapOf(claims)['kubernetes.io']).pod);
  return typeof uid === 'string' ? uid : undefined;
}
