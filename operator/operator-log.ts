// The log of an operator or a control replica. pino writes it, and gets only the fields that lib/runtime/log.ts lists.

import { pino } from 'pino';
import { createLineWriter, type LineWriter } from '../lib/runtime/line-writer.ts';
import { type Log, readTimes, toLog } from '../lib/runtime/log.ts';

const LOWEST = 'info';

/** One JSON object a line, from the level `info` on. `writer` is by default standard error, which it never waits for. */
export function createOperatorLog(
  process: 'operator' | 'control',
  writer: LineWriter = createLineWriter({ to: 2, bufferBytes: 0, flushMs: 0 }),
): Log {
  const logger = pino(
    {
      level: LOWEST,
      base: { process },
      formatters: { level: (level) => ({ level }) },
      timestamp: () => {
        const { time, timestamp } = readTimes();
        return `,"time":${time},"timestamp":"${timestamp}"`;
      },
    },
    writer,
  );
  return toLog(LOWEST, (level, message, fields) => logger[level](fields, message));
}
