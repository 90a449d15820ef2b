// Proof that a sidecar has outlived every earlier one of its name: while it runs it holds a socket that Linux gives to one process
// of a machine, or of a pod, and takes back when that is dead (unix(7), "abstract").

import { hash } from 'node:crypto';
import { appendFile, readFile, readlink, stat, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';

const FILE = 'control-place';

/** A name that this process alone has here, for as long as it is open. */
export type Place = {
  /** The machine or pod; '' where somebody else has the name, or nothing can be proven. */
  readonly id: string;
  close(): void;
};

/**
 * Takes the name NAMESPACE/NAME. With a `folder` that this process has to itself, the place stays the same when the machine starts again.
 * Never rejects.
 */
export async function takePlace(name: string, folder?: string): Promise<Place> {
  const server = createServer((socket) => socket.destroy());
  try {
    const [boot, network] = await Promise.all([
      readFile('/proc/sys/kernel/random/boot_id', 'utf8'),
      readlink('/proc/self/ns/net'),
    ]);
    await hold(server, name);
    const id = `${boot.trim()} ${network}`;
    return {
      id: folder === undefined ? id : await keepPlace(id, join(folder, FILE)).catch(() => id),
      close: () => void server.close(),
    };
  } catch {
    return { id: '', close: () => undefined };
  }
}

/** The first place that had this file. A copy of the file is another one, and so is the same disk image on another host. */
async function keepPlace(id: string, path: string): Promise<string> {
  await appendFile(path, '', { mode: 0o600 });
  const { ino, birthtimeMs } = await stat(path);
  const file = `${hostname()} ${ino} ${birthtimeMs}`;
  const [keptFor, kept = ''] = (await readFile(path, 'utf8')).split('\n');
  if (keptFor === file && kept !== '') return kept;
  await writeFile(path, `${file}\n${id}\n`);
  return id;
}

/** Names of sockets are short. */
function hold(server: Server, name: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(`\0flyball/${hash('sha256', name)}`, resolve).unref();
  });
}
