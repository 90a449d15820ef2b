// A line writer whose file can be rotated: renamed by another program, and then opened again by its name.

import { createLineWriter, type LineWriter, type LineWriterOptions } from './line-writer.ts';

export interface ReopeningWriter extends LineWriter {
  /**
   * Later lines go to the file that has the name now, and earlier ones still reach the old file. Throws a Problem
   * (INVALID) if it cannot be opened; all lines then go to the old file.
   */
  reopen(): void;
}

/** How long `close` may have to wait for an old file. */
const OLD_FILE_MS = 10_000;

/** Throws like `createLineWriter`. */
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
