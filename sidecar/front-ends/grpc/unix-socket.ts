// Listens on a Unix socket that only the same user may open.

import { chmod, lstat, unlink } from 'node:fs/promises';
import { connect, type Server } from 'node:net';
import { Problem } from '../../../lib/runtime/problem.ts';

/** The longest path that both Linux and macOS accept, in bytes and without the terminating zero. */
const MAX_PATH_BYTES = 103;

/** File mode that lets only the owner connect. */
const OWNER_ONLY = 0o600;
const OWNER_ONLY_UMASK = 0o177;

/**
 * Listens on a path, replacing a stale socket file. Never removes a socket that is in use, or a file that is not a
 * socket.
 * @throws Problem if the path cannot be used. The message includes the fix.
 */
export async function listenOnUnixSocket(server: Server, path: string): Promise<void> {
  const bytes = Buffer.byteLength(path);
  if (bytes > MAX_PATH_BYTES) {
    throw new Problem(
      'INVALID',
      `the gRPC socket path is ${bytes} bytes long, but the system maximum is ${MAX_PATH_BYTES}: choose a shorter path with --grpc-socket`,
    );
  }
  await clearStale(path);
  // Without the umask, other users could connect between `listen` and `chmod`.
  const before = process.umask(OWNER_ONLY_UMASK);
  try {
    await listen(server, path);
  } finally {
    process.umask(before);
  }
  await chmod(path, OWNER_ONLY);
}

async function clearStale(path: string): Promise<void> {
  const found = await lstat(path).catch(() => undefined);
  if (found === undefined) return;
  if (!found.isSocket())
    throw new Problem(
      'INVALID',
      `${path} exists and is not a socket: choose another path with --grpc-socket`,
    );
  if (await hasListener(path))
    throw new Problem(
      'CONFLICT',
      `another process is listening on ${path}: choose another path with --grpc-socket`,
    );
  await unlink(path);
}

function hasListener(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    const finish = (isConnected: boolean): void => {
      socket.destroy();
      resolve(isConnected);
    };
    socket.once('connect', () => finish(true));
    // Any other error, such as a lack of permission, does not prove that the socket is unused.
    socket.once('error', (error: NodeJS.ErrnoException) =>
      finish(error.code !== 'ECONNREFUSED' && error.code !== 'ENOENT'),
    );
  });
}

function listen(server: Server, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException): void =>
      reject(
        new Problem('UNAVAILABLE', `cannot listen on ${path} (${error.code ?? 'unknown error'})`, error),
      );
    server.once('error', onError);
    server.listen({ path }, () => {
      server.off('error', onError);
      resolve();
    });
  });
}
