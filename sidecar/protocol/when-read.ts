// Waits until a usage reader has caught up with its response.

import type { UsageReader } from './protocol.ts';

/**
 * Calls `done` once, when all pushed bytes are read. For most readers, and without a reader, it is called
 * synchronously.
 */
export function whenRead(reader: UsageReader | undefined, done: () => void): void {
  if (reader?.whenRead === undefined) done();
  else reader.whenRead(done);
}
