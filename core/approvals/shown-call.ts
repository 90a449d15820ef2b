// Formats a tool call for a person: one line with its arguments as JSON. Invisible characters are escaped, and every
// truncation is marked.

import { isMap } from '../common/plain-value.ts';
import { MAX_SHOWN, MAX_WHOLE_CALL } from './approval.ts';

type Arguments = Readonly<Record<string, unknown>>;

/** Characters that a terminal would hide or interpret. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}\p{DI}]/gu;

/** Minimum length shown per argument, regardless of the number of arguments. */
const LEAST_SHOWN = 60;

/** A longer argument comes after the others, so that the content of a file does not hide its path. */
const LONG_FIELD = 200;

/** Maximum combined length of method, path and query. */
const MAX_LINE = 400;

/** Maximum combined length of the parts that matched a rule, and what each adds to its own length. */
const MAX_MATCHED = 400;
const MATCHED = '[MATCHED: ] ';

/** With more parts, each would be too short to read. */
const MAX_PARTS = 4;

/** Space reserved for the truncation marker. */
const MARK_LENGTH = 32;

/**
 * Formats a call for display, in at most MAX_SHOWN characters. Equal data gives the same result. `line` is the request
 * line of a plain HTTP call, or ''. Long arguments are truncated before short ones. Arguments referenced by `when` come
 * first, so that other arguments cannot displace them. If anything is truncated, the parts from `toMatched` precede
 * everything else. Returns undefined if the arguments are nested too deeply to
 * serialize.
 */
export function showCall(
  line: string,
  args: Arguments,
  when = '',
  toMatched: () => readonly string[] = () => [],
): string | undefined {
  const start = line === '' ? '' : `${cut(toVisible(line), MAX_LINE)} `;
  const shown = showWithin(MAX_SHOWN, start, args, when);
  if (shown === undefined || !isCut(shown)) return shown;
  const matched = [...new Set(toMatched())].map(toVisible);
  if (matched.length === 0) return shown;
  const first = matched.slice(0, MAX_PARTS);
  const more = matched.length > first.length ? `[AND ${matched.length - first.length} MORE] ` : '';
  const most = longestWithin(
    first.map(({ length }) => length),
    MAX_MATCHED - MATCHED.length * first.length - more.length,
  );
  const mark = first.map((part) => `[MATCHED: ${cutMiddle(part, most)}] `).join('') + more;
  return showWithin(MAX_SHOWN, mark + start, args, when);
}

/** Like `showCall`, but in at most MAX_WHOLE_CALL characters. The result begins with that of `toTooLongMark`. */
export function showWholeCall(line: string, args: Arguments): string | undefined {
  const parts = [toTooLongMark(line, args), cut(toVisible(line), MAX_WHOLE_CALL / 2)];
  return showWithin(MAX_WHOLE_CALL, parts.map((part) => part && `${part} `).join(''), args, '');
}

/** Tells the approver that even `showWholeCall` omits a part of this call. Returns '' if it does not. */
export function toTooLongMark(line: string, args: Arguments): string {
  const start = line === '' ? '' : `${toVisible(line)} `;
  const { length } = showWithin(Number.POSITIVE_INFINITY, start, args, '') ?? '';
  return length > MAX_WHOLE_CALL
    ? `[TOO LONG TO SHOW WHOLE: ${length.toLocaleString('en-US')} characters]`
    : '';
}

/** Whether `shown` has all of the value at this path of fields. The empty path stands for all arguments. */
export function showsValue(shown: string, args: Arguments, path: readonly string[]): boolean {
  const value = path.reduce<unknown>((map, name) => (isMap(map) ? map[name] : undefined), args);
  return value === undefined || shown.includes(toText(value));
}

/** Whether a result of `showCall` may omit a part of the call. */
export function isCut(shown: string): boolean {
  return shown.includes('[CUT: ');
}

function showWithin(most: number, start: string, args: Arguments, when: string): string | undefined {
  const named = new Set(when.split(/[^\w-]+/));
  const rankOf = ({ name, whole }: Field): number =>
    named.has(name) ? 0 : whole.length > LONG_FIELD ? 2 : 1;
  try {
    const fields = Object.keys(args)
      .map((name) => toField(name, args[name]))
      .sort((a, b) => rankOf(a) - rankOf(b) || compare(a.name, b.name));
    return `${start}{${joinWithin(fields, most - start.length - 2)}}`;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return undefined;
  }
}

/**
 * One formatted argument. `within` shortens it to a maximum length. It truncates long nested strings first, and then
 * the entire value.
 */
type Field = { readonly name: string; readonly whole: string; within(most: number): string };

function toField(name: string, value: unknown): Field {
  const write = (change: (text: string) => string): string =>
    `${toText(name)}:${typeof value === 'string' ? toText(value) : toText(value, change)}`;
  const texts: number[] = [];
  const whole = write((text) => {
    if (text.length > LEAST_SHOWN) texts.push(text.length);
    return text;
  });
  const within = (most: number): string => {
    if (whole.length <= most || texts.length === 0) return cut(whole, most);
    const longest = longestWithin(texts, most - whole.length + sumOf(texts, Number.POSITIVE_INFINITY));
    return cut(
      write((text) => cut(text, longest)),
      most,
    );
  };
  return { name, whole, within };
}

function joinWithin(fields: readonly Field[], room: number): string {
  const lengths = fields.map(({ whole }) => whole.length);
  const most = longestWithin(lengths, room - (fields.length - 1));
  return cut(fields.map(({ within }) => within(most)).join(','), room);
}

/** Returns the largest length cap per item that lets all items fit in `room`. */
function longestWithin(lengths: readonly number[], room: number): number {
  let most = Math.max(LEAST_SHOWN, room);
  while (most > LEAST_SHOWN && sumOf(lengths, most) > room)
    most = Math.max(LEAST_SHOWN, Math.floor(most * 0.9));
  return most;
}

function sumOf(lengths: readonly number[], most: number): number {
  return lengths.reduce((sum, length) => sum + Math.min(length, most), 0);
}

function cut(text: string, most: number): string {
  if (text.length <= most) return text;
  const kept = text.slice(0, most - MARK_LENGTH).replace(/\p{Cs}$/u, '');
  return `${kept}[CUT: ${text.length - kept.length} characters]`;
}

/** Like `cut`, but keeps the end too, where a command often has the option that matters. */
function cutMiddle(text: string, most: number): string {
  if (text.length <= most) return text;
  const end = text.slice(-Math.floor((most - MARK_LENGTH) / 3)).replace(/^\p{Cs}/u, '');
  return cut(text.slice(0, text.length - end.length), most - end.length) + end;
}

function toText(value: unknown, change = (text: string): string => text): string {
  const toShown = (_: string, part: unknown): unknown => {
    if (typeof part === 'string') return change(part);
    // The tool may parse this number with more precision than a double has.
    if (typeof part === 'number' && Math.abs(part) > Number.MAX_SAFE_INTEGER) return `[ROUNDED: ${part}]`;
    return isMap(part) ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => compare(a, b))) : part;
  };
  return toVisible(JSON.stringify(value ?? null, toShown));
}

/** Replaces each character that would be hidden or interpreted with its escape, such as `\u{202e}`. */
export function toVisible(text: string): string {
  return text.replaceAll(UNPRINTABLE, (hidden) => `\\u{${hidden.codePointAt(0)?.toString(16)}}`);
}

function compare(a: string, b: string): number {
  return a < b ? -1 : 1;
}
