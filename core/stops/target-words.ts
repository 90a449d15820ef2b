// Formats the target of a stop as words or flags. Words are not escaped, so the caller must make them printable.

import { quoteForShell } from '../common/shell-quote.ts';
import { type StopTarget, TARGET_PARTS } from '../policy/stop-rule.ts';

/** These characters are removed from a message before it is printed, or are easily lost when it is copied. */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{DI}]|(?! )\p{Z}/u;
/** A notice for Slack has a zero-width space after each of these signs of a mention or a link. */
export const SLACK_MARKUP = /(?<![a-z0-9])@|@(?=everyone|here)|\](?=\()/iu;
/** Matches a run of the characters that would not survive in a message. */
const FRAGILE = new RegExp(`((?:${INVISIBLE.source}|${SLACK_MARKUP.source})+)`, 'iu');

/** Formats a stop's target, such as `agent coder, tool Bash` or `everything`. */
export function targetInWords(target: StopTarget): string {
  return (
    partsOf(target)
      .map(([part, glob]) => `${part} ${glob}`)
      .join(', ') || 'everything'
  );
}

/** The flags that name this target, for a POSIX shell. */
export function targetAsFlags(target: StopTarget): string {
  return (
    partsOf(target)
      .map(([part, glob]) => toFlag(part, glob))
      .join(' ') || '--everything'
  );
}

/** The parts that the target names, with their globs. */
export function partsOf(target: StopTarget): (readonly [part: string, glob: string])[] {
  return TARGET_PARTS.flatMap((part) => {
    const glob = target[part];
    return glob === undefined ? [] : [[part, glob] as const];
  });
}

/** Formats `--NAME VALUE` for a POSIX shell. A value that would be read as another flag is attached with `=`. */
export function toFlag(name: string, value: string): string {
  return `--${name}${value.startsWith('--') ? '=' : ' '}${quoted(value)}`;
}

/** Quotes one word for a POSIX shell, if needed. Fragile characters are escaped, so that it can be pasted. */
export function quoted(word: string): string {
  if (/^[\w.@:/-]+$/.test(word) && !FRAGILE.test(word)) return word;
  // The separators are at the odd indexes.
  const parts = word
    .replace(/\p{Cs}/gu, '\ufffd')
    .split(FRAGILE)
    .map((part, at) => (at % 2 === 1 ? toEscaped(part) : part && quoteForShell(part)));
  return parts.join('') || "''";
}

/** Uses printf, because dash and fish lack `$'...'`. */
function toEscaped(text: string): string {
  const bytes = encodeURIComponent(text).replace(
    /%(..)/g,
    (_, hex) => `\\${Number.parseInt(hex, 16).toString(8)}`,
  );
  return `"$(printf '${bytes}')"`;
}
