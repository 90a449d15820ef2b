// A tool call as a person sees it: one line with its arguments as JSON, in which nothing is invisible and every cut is marked.

import { isMap } from '../policy/finding.ts';
import { MAX_SHOWN } from './approval.ts';

/** Characters that a terminal would hide or obey. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu;

/** Of each argument, however many there are. */
const LEAST_SHOWN = 60;

/** Of the method, path and query. */
const MAX_LINE = 400;

/** Room for the mark of a cut. */
const MARK_LENGTH = 32;

/**
 * `line`: the request line of a plain HTTP call, or ''. At most MAX_SHOWN characters, the same for equal data. Long arguments are cut
 * before short ones. Those that `when` names come first, so that no number of others pushes them out.
 * Undefined where they nest too deeply to be written.
 */
export function showCall(
  line: string,
  args: Readonly<Record<string, unknown>>,
  when = '',
): string | undefined {
  const named = new Set(when.split(/[^\w-]+/));
  const names = Object.keys(args).sort(
    (a, b) => Number(named.has(b)) - Number(named.has(a)) || compare(a, b),
  );
  const start = line === '' ? '' : `${cut(toVisible(line), MAX_LINE)} `;
  try {
    const fields = names.map((name) => `${toText(name)}:${toText(args[name])}`);
    return `${start}{${joinWithin(fields, MAX_SHOWN - start.length - 2)}}`;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return undefined;
  }
}

function joinWithin(fields: readonly string[], room: number): string {
  const lengthAt = (most: number): number =>
    fields.reduce((sum, { length }) => sum + Math.min(length, most) + 1, -1);
  let most = room;
  while (most > LEAST_SHOWN && lengthAt(most) > room) most = Math.max(LEAST_SHOWN, Math.floor(most * 0.9));
  return cut(fields.map((field) => cut(field, most)).join(','), room);
}

function cut(text: string, most: number): string {
  if (text.length <= most) return text;
  const kept = text.slice(0, most - MARK_LENGTH).replace(/\p{Cs}$/u, '');
  return `${kept}[CUT: ${text.length - kept.length} characters]`;
}

function toText(value: unknown): string {
  const sorted = (_: string, part: unknown): unknown =>
    isMap(part) ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => compare(a, b))) : part;
  return toVisible(JSON.stringify(value ?? null, sorted));
}

function toVisible(text: string): string {
  return text.replaceAll(UNPRINTABLE, (hidden) => `\\u{${hidden.codePointAt(0)?.toString(16)}}`);
}

function compare(a: string, b: string): number {
  return a < b ? -1 : 1;
}
