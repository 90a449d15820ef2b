// A lock on a sidecar's name. Acquiring it proves that every earlier sidecar with that name has exited. The lock is an
// abstract socket (unix(7)). Linux grants it to only one process per machine or pod, and frees it when that process
// exits.

import { hash } from 'node:crypto';
import { appendFile, readFile, readlink, stat, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';

const FILE = 'control-place';

/** An exclusive lock on a name within this machine or pod. `close` releases it. */
export type InstanceLock = {
  /** Identifies the machine or pod. '' if another process holds the name, or if the lock is not available. */
  readonly id: string;
  close(): void;
};

/**
 * Locks the name NAMESPACE/NAME. If `folder` is given, the lock's id stays the same across reboots. No other process
 * may use that folder. Never rejects.
 */
export async function lockInstance(name: string, folder?: string): Promise<InstanceLock> {
  const server = createServer((socket) => socket.destroy());
  try {
    const [boot, network] = await Promise.all([
      readFile('/proc/sys/kernel/random/boot_id', 'utf8'),
      readlink('/proc/self/ns/net'),
    ]);
    await bindLockSocket(server, name);
    const id = `${boot.trim()} ${network}`;
    return {
      id: folder === undefined ? id : await loadOrStoreId(id, join(folder, FILE)).catch(() => id),
      close: () => void server.close(),
    };
  } catch {
    return { id: '', close: () => undefined };
  }
}

/**
 * Returns the id stored in the file, storing `id` first if there is none. A copied file gets a new id, as does the same
 * image on another host.
 */
async function loadOrStoreId(id: string, path: string): Promise<string> {
  await appendFile(path, '', { mode: 0o600 });
  const { ino, birthtimeMs } = await stat(path);
  const file = `${hostname()} ${ino} ${birthtimeMs}`;
  const [keptFor, kept = ''] = (await readFile(path, 'utf8')).split('\n');
  if (keptFor === file && kept !== '') return kept;
  await writeFile(path, `${file}\n${id}\n`);
  return id;
}

/** Binds the abstract socket for `name`. The name is hashed, because socket names must be short. */
function bindLockSocket(server: Server, name: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(`\0flyball/${hash('sha256', name)}`, resolve).unref();
  });
}
