// A line writer that supports log rotation. After another program renames the file, the writer can reopen the original
// path.

import { createLineWriter, type LineWriter, type LineWriterOptions } from './line-writer.ts';

export interface ReopeningWriter extends LineWriter {
  /**
   * Reopens the file by name. Lines already queued still go to the old file.
   *
   * @throws Problem (INVALID) if the open fails, in which case the old file remains in use.
   */
  reopen(): void;
}

/** How long `close` may have to wait for an old file. */
const OLD_FILE_MS = 10_000;

/**
 * Creates a line writer that can reopen its file.
 *
 * @throws Problem (INVALID) if the file cannot be opened.
 */
export function createReopeningWriter(options: LineWriterOptions): ReopeningWriter {
  let writer = createLineWriter(options);
  let oldFiles: Promise<unknown> | undefined;
  let isClosed = false;
  return {
    write: (lines) => writer.write(lines),
    reopen: () => {
      if (isClosed || typeof options.to === 'number') return;
      const old = writer;
      writer = createLineWriter(options);
      oldFiles = Promise.all([oldFiles, old.close(OLD_FILE_MS)]).then(() => undefined);
    },
    close: async (graceMs) => {
      isClosed = true;
      await Promise.all([oldFiles, writer.close(graceMs)]);
    },
  };
}
