// Shuts down an HTTP server gracefully.

import type { Server } from 'node:http';

/** Closes idle connections immediately and the others after `graceMs`. Never rejects, never hangs. */
export function closeServer(
  server: Pick<Server, 'close' | 'closeAllConnections'>,
  graceMs: number,
): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => server.closeAllConnections(), graceMs);
    server.close(() => {
      clearTimeout(timer);
      resolve();
    });
  });
}
