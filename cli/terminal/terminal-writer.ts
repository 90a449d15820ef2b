// The log on a terminal.

import type { LineWriter } from '../../runtime/line-writer.ts';
import type { Terminal } from '../command/command.ts';

/** For the log: what else is said to people may have to wait, and so must it. */
export function writerOf({ err, writeLog = err }: Terminal): LineWriter {
  return {
    write: (lines) => {
      writeLog(lines);
      return true;
    },
    flushSync: () => undefined,
    close: () => Promise.resolve(),
  };
}
