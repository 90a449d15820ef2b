// The log of an operator, a control replica or a relay. pino writes it, and gets only the fields that lib/runtime/log.ts lists.

import { pino } from 'pino';
import { createLineWriter, type LineWriter } from '../lib/runtime/line-writer.ts';
import { type Log, readTimes, toLog } from '../lib/runtime/log.ts';

const LOWEST = 'info';

/** Logs one JSON object per line at level `info` and above. `writer` defaults to non-blocking standard error. */
export function createOperatorLog(
  process: 'operator' | 'control' | 'relay',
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
