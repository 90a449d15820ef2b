// The process log. It cannot leak sensitive data, because an event contains only a fixed message and allowlisted
// fields, whatever the caller passes. Every log format is a `LogSink` that receives only those fields.

import type { LineWriter } from './line-writer.ts';
import { toPrintable } from './printable.ts';
import { Problem } from './problem.ts';

const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/**
 * The allowlist of log fields. Prompts, bodies, tool arguments, headers, keys and request paths have no field, and none
 * may be added for them.
 */
export const LOG_FIELDS = [
  'address',
  'agent',
  'bytes',
  'class',
  'clusterPriority',
  'code',
  'command',
  'count',
  'decision',
  'durationMs',
  'exitCode',
  'file',
  'graceMs',
  'limit',
  'name',
  'origin',
  'pid',
  'policy',
  'port',
  'priority',
  'problem',
  'reason',
  'revision',
  'setting',
  'shard',
  'signal',
  'status',
  'upstream',
  'value',
  'version',
] as const;
type LogField = (typeof LOG_FIELDS)[number];

/** Fields of one line. Strings are truncated to 256 printable characters. `error` is logged by `describeError`. */
export type LogFields = { readonly [Field in LogField]?: string | number | boolean } & {
  readonly error?: unknown;
};

/**
 * A structured logger. `message` must be a constant string; put variable data in `fields`.
 *
 * @example
 * log.warn('failed to save usage', { file, error });
 */
export interface Log {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
}

/** The sanitized fields of an event: allowlisted, printable and length-limited. */
export type ListedFields = Omit<LogFields, 'error'> & { readonly error?: ErrorDescription };

/** Formats and writes one log event. */
export type LogSink = (level: LogLevel, message: string, fields: ListedFields) => void;

export type LogOptions = {
  /** The process that logs: `sidecar`, `operator`. */
  readonly process: string;
  readonly level: LogLevel;
  readonly writer: LineWriter;
};

/** The loggable parts of an error. The message of a third-party error is never among them. */
export type ErrorDescription = {
  readonly name: string;
  readonly code?: string;
  readonly message?: string;
  /** The stack frames, without the message above them. */
  readonly frames?: string;
  readonly cause?: ErrorDescription;
};

const MAX_TEXT = 256;
const MAX_FRAMES = 1_024;
const MAX_CAUSES = 4;
const FRAME = /^ {4}at .*:\d+:\d+\)?$/;

/**
 * Creates a sidecar's JSON Lines log. The output matches `createOperatorLog`, but avoids pino to save memory
 * (design/adr/0053-memory-and-start.md). The caller closes the writer.
 */
export function createLog({ process, level: lowest, writer }: LogOptions): Log {
  return toLog(lowest, (level, msg, fields) => {
    writer.write(`${JSON.stringify({ level, ...readTimes(), process, ...fields, msg })}\n`);
  });
}

/** Creates a log that passes events at level `lowest` or above to `sink`, with only the allowlisted fields. */
export function toLog(lowest: LogLevel, sink: LogSink): Log {
  const at = (level: LogLevel): Log[LogLevel] => {
    if (LOG_LEVELS.indexOf(level) < LOG_LEVELS.indexOf(lowest)) return () => undefined;
    return (message, fields = {}) => sink(level, message, keepListed(fields));
  };
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}

/** The current time in two forms: `time` in milliseconds since 1970, and `timestamp` in ISO 8601 (UTC). */
export function readTimes(): { readonly time: number; readonly timestamp: string } {
  const now = new Date();
  return { time: now.getTime(), timestamp: now.toISOString() };
}

function keepListed(fields: LogFields): ListedFields {
  const kept: { -readonly [Field in keyof ListedFields]: ListedFields[Field] } = {};
  for (const name of LOG_FIELDS) {
    const value: unknown = fields[name];
    if (typeof value === 'string') kept[name] = toPrintable(value, MAX_TEXT);
    else if (typeof value === 'number' || typeof value === 'boolean') kept[name] = value;
  }
  if (fields.error !== undefined) kept.error = describeError(fields.error);
  return kept;
}

/**
 * The name, code, stack and causes of an error. The message is included only for Problems and system errors (`connect
 * ECONNREFUSED …`). Other errors may quote their input, as `JSON.parse` does.
 */
export function describeError(error: unknown, depth = 0): ErrorDescription {
  if (!(error instanceof Error)) return { name: typeof error };
  const code = 'code' in error && typeof error.code === 'string' ? error.code : undefined;
  const isSystemError = 'syscall' in error && code !== undefined;
  const frames = describeFrames(error);
  return {
    name: toPrintable(error.name, MAX_TEXT),
    ...(code !== undefined && { code: toPrintable(code, MAX_TEXT) }),
    ...((error instanceof Problem || isSystemError) && { message: toPrintable(error.message, MAX_TEXT) }),
    ...(frames !== '' && { frames }),
    ...(error.cause !== undefined && depth < MAX_CAUSES && { cause: describeError(error.cause, depth + 1) }),
  };
}

function describeFrames(error: Error): string {
  // The message may itself contain lines that look like frames.
  const stack = (error.stack ?? '').replace(error.message, () => '');
  const frames = stack.split('\n').filter((line) => FRAME.test(line));
  return toPrintable(frames.map((frame) => frame.trim()).join(' '), MAX_FRAMES);
}
