// The terminal of a sidecar or an operator in a pod. Programs read it, so every line is one of the log.

import { Console } from 'node:console';
import { Writable } from 'node:stream';
import { createLog, type Log } from '../../runtime/log.ts';
import { toPrintable } from '../../runtime/printable.ts';
import { EXIT, type Terminal } from '../command/command.ts';
import { writerOf } from './terminal-writer.ts';

const MAX_MESSAGE = 4_096;

/** The line has fields for these. */
const PREFIX = /^flyball(?: \w+)?: (?:warning: )?/;

/**
 * What would be said to a person becomes the `msg` of one line. So does what Node and libraries print, from now on. `name`: `sidecar` or
 * `operator`.
 */
export function openPodTerminal(terminal: Terminal, name: string): Terminal {
  const log = createLog({ process: name, level: 'info', writer: writerOf(terminal) });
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
