// The standard streams of this process as the terminal of a command. A write that fails ends no process: it may govern an agent.

import { createInterface } from 'node:readline';
import { EXIT, type Terminal } from '../command/command.ts';

/** What a write to a pipe or socket fails with when its reader has left. */
const READER_LEFT: ReadonlySet<string | undefined> = new Set(['EPIPE', 'ECONNRESET']);

/**
 * Texts for a reader that has left are dropped, and a screen that is gone has no size. Results that are lost in another way, as on a
 * full disk, are a failure: it is said, and the process will not exit with 0.
 */
export function createProcessTerminal(): Terminal {
  let isOutBroken = false;
  const err = (text: string): void => write(process.stderr, text, ignore);
  const outFailed = ({ code, message }: NodeJS.ErrnoException): void => {
    if (isOutBroken) return;
    isOutBroken = true;
    if (process.stdout.isTTY || READER_LEFT.has(code)) return;
    err(`flyball: cannot write its output: ${message}\n`);
    process.once('exit', () => {
      process.exitCode ||= EXIT.failed;
    });
  };
  let lines: AsyncIterator<string> | undefined;
  return {
    env: process.env,
    out: (text) => write(process.stdout, text, outFailed),
    err,
    isErrOnScreen: () => process.stderr.isTTY === true,
    readLine: async (question) => {
      const { stdin } = process;
      if (stdin.isTTY) err(question);
      lines ??= createInterface({ input: stdin, terminal: false })[Symbol.asyncIterator]();
      // A terminal or a pipe that stays open would keep the process from ending. A file has neither method.
      stdin.ref?.();
      const { value = '' } = await lines.next();
      stdin.unref?.();
      return value;
    },
    size: () => {
      const { isTTY, columns, rows } = process.stdout;
      return isTTY && !isOutBroken ? { columns, rows } : undefined;
    },
  };
}

/** Listens from the first write on: Node opens a standard stream when it is first named, and changes the mode of a pipe that others share. */
function write(stream: NodeJS.WriteStream, text: string, failed: (error: Error) => void): void {
  if (stream.listenerCount('error', failed) === 0) stream.on('error', failed);
  stream.write(text);
}

function ignore(): void {}
