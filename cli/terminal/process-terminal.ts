// The standard streams of this process as a Terminal. A failed write never ends the process, which may be governing an
// agent.

import { createInterface } from 'node:readline';
import type { LogLevel } from '../../lib/runtime/log.ts';
import { EXIT, type Terminal } from '../command/command.ts';
import { errStyle } from '../command/output-style.ts';
import { linkPages } from '../command/page-links.ts';
import { queueMessage } from './shared-output.ts';

/** The error codes that a write returns after the reader has closed the pipe or socket. */
const READER_LEFT: ReadonlySet<string | undefined> = new Set(['EPIPE', 'ECONNRESET']);

/** A user's name may contain these, and a terminal would obey them: one-byte escapes, changes of direction, and line breaks. */
const CONTROLS = /[\x7f-\x9f\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;

const PREFIX = /(?<=^\n?)(?:kubectl )?flyball(?: [a-z-]+)?:(?: warning:)?/;

/**
 * Creates a Terminal for this process's standard streams. Output to a closed pipe is dropped, and a closed terminal has
 * no size. If writing to standard output fails for any other reason, such as a full disk, the error is reported and the
 * exit code is non-zero. `packageRoot` is the folder that contains the manual, if there is one.
 */
export function createProcessTerminal(packageRoot?: URL): Terminal {
  let isOutBroken = false;
  // JSON lines are machine-readable, so they must not contain machine-specific links.
  const link = (text: string): string =>
    packageRoot === undefined || text.startsWith('{') ? text : linkPages(text, packageRoot);
  const err: Terminal['err'] = (text, level) => {
    const message = paintMessage(escapeControls(link(text)), level);
    if (!queueMessage(message)) write(process.stderr, message, ignore);
  };
  const outFailed = ({ code, message }: NodeJS.ErrnoException): void => {
    if (isOutBroken) return;
    isOutBroken = true;
    if (process.stdout.isTTY || READER_LEFT.has(code)) return;
    err(`flyball: failed to write output: ${message}\n`);
    process.once('exit', () => {
      process.exitCode ||= EXIT.failed;
    });
  };
  let lines: AsyncIterator<string> | undefined;
  return {
    env: process.env,
    out: (text, form) => {
      const linked = form === 'prose' ? link(text) : text;
      write(process.stdout, form === 'file' ? text : escapeControls(linked), outFailed);
    },
    flushOut: () =>
      new Promise((resolve) =>
        write(process.stdout, '', outFailed, (error) => resolve(!error && !isOutBroken)),
      ),
    err,
    isErrOnScreen: () => process.stderr.isTTY === true,
    errColumns,
    readLine: async (question) => {
      const { stdin } = process;
      if (stdin.isTTY) err(question);
      lines ??= createInterface({ input: stdin, terminal: false })[Symbol.asyncIterator]();
      // An open terminal or pipe would keep the process alive. A file stream has neither `ref` nor `unref`.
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

function errColumns(): number | undefined {
  return process.stderr.isTTY ? process.stderr.columns : undefined;
}

/** In JSON, the escapes keep each value as it is. */
function escapeControls(text: string): string {
  return text.replace(CONTROLS, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Colors only the start of a message, since the rest may not come from Flyball. */
function paintMessage(text: string, level: LogLevel | undefined): string {
  return text.replace(PREFIX, (prefix) => {
    const isWarning = level === 'warn' || prefix.endsWith('warning:');
    const format = level === 'error' ? 'red' : isWarning ? 'yellow' : 'bold';
    return errStyle({ env: process.env, errColumns }).paint(format, prefix);
  });
}

/**
 * Writes to a stream, and adds the error listener on the first write. The listener is not added earlier because Node
 * opens a standard stream on first access, which changes the mode of a pipe that other processes share.
 */
function write(
  stream: NodeJS.WriteStream,
  text: string,
  failed: (error: Error) => void,
  written?: (error?: Error | null) => void,
): void {
  if (stream.listenerCount('error', failed) === 0) stream.on('error', failed);
  stream.write(text, written);
}

function ignore(): void {}
