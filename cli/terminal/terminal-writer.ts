// Writes the log to a Terminal.

import type { LineWriter } from '../../lib/runtime/line-writer.ts';
import type { Terminal } from '../command/command.ts';

/** Sends log lines through the terminal, so that they are buffered whenever its other messages are. */
export function writerOf({ err, writeLog = err }: Terminal): LineWriter {
  return {
    write: (lines) => {
      writeLog(lines);
      return true;
    },
    close: () => Promise.resolve(),
  };
}
