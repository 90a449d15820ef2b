// A human-readable log for the terminal.

import { type ErrorDescription, type Log, toLog } from '../../lib/runtime/log.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import type { Terminal } from '../command/command.ts';

const MAX_MESSAGE = 4_096;

/**
 * Writes each warning and error as one line without control characters:
 * `flyball: warning: a limit shrinks (limit: calls, policy: default/db)`.
 */
export function createTextLog({ err }: Pick<Terminal, 'err'>): Log {
  return toLog('warn', (level, message, { error, ...fields }) => {
    const details = Object.entries(fields).map(([name, value]) => `${name}: ${value}`);
    if (error !== undefined) details.push(`cause: ${describeCause(error)}`);
    const start = `flyball: ${level === 'warn' ? 'warning: ' : ''}${toPrintable(message, MAX_MESSAGE)}`;
    err(details.length === 0 ? `${start}\n` : `${start} (${details.join(', ')})\n`, level);
  });
}

/** If an error's message is not safe to show, describes it by its name and source location. */
function describeCause({ name, code, message, frames, cause }: ErrorDescription): string {
  const own = message ?? [name, code, frames?.split(' at ')[0]].filter(Boolean).join(' ');
  return cause === undefined ? own : `${own}: ${describeCause(cause)}`;
}
