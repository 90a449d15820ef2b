// The terminal of a sidecar or an operator in a pod. Log collectors read it, so every message becomes a JSON log line.

import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { createLog, type Log } from '../../lib/runtime/log.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { createOperatorLog } from '../../operator/operator-log.ts';
import { EXIT, type Terminal } from '../command/command.ts';
import { writerOf } from './terminal-writer.ts';

const MAX_MESSAGE = 4_096;

/**
 * The message prefix to strip. It is redundant in a log line, which has separate fields for the process and the level.
 */
const PREFIX = /^flyball(?: \w+)?: (?:warning: )?/;

/**
 * Returns a terminal that writes each message as the `msg` of one log line. From now on, the output of Node and of
 * libraries is logged in the same way.
 */
export function openPodTerminal(terminal: Terminal, name: 'sidecar' | 'operator'): Terminal {
  const writer = writerOf(terminal);
  const log =
    name === 'operator'
      ? createOperatorLog(name, writer)
      : createLog({ process: name, level: 'info', writer });
  const err: Terminal['err'] = (text, level = 'info') => {
    const message = text
      .trim()
      .replace(PREFIX, '')
      .split('\n')
      .map((line) => line.trim())
      .join(' ');
    if (message !== '') log[level](toPrintable(message, MAX_MESSAGE));
  };
  takeOverProcess(log, err);
  return { ...terminal, err, writeLog: terminal.err };
}

function takeOverProcess(log: Log, err: Terminal['err']): void {
  const printed = new Writable({
    write: (chunk, _, done) => {
      err(String(chunk), 'warn');
      done();
    },
  });
  globalThis.console = new Console(printed);
  process.removeAllListeners('warning');
  process.on('warning', ({ name, message }) => err(`${name}: ${message}`, 'warn'));
  process.on('uncaughtException', (error) => {
    log.error('the process failed', { error });
    process.exit(EXIT.problems);
  });
}
