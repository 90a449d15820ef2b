// Formats the target of a stop as words or flags. Globs are not escaped, so the caller must make the result printable.

import { quoteForShell } from '../common/shell-quote.ts';
import { type StopTarget, TARGET_PARTS } from '../policy/stop-rule.ts';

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

/** Quotes one word for a POSIX shell, if needed. */
export function quoted(word: string): string {
  return /^[\w.@:/-]+$/.test(word) ? word : quoteForShell(word);
}
