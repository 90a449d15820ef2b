// The target of a stop in words and as flags. Its globs stand there as they were given: make the result printable.

import { type StopTarget, TARGET_PARTS } from '../policy/stop-rule.ts';

/** `agent coder, tool Bash`, or `everything`. */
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
      .map(([part, glob]) => `--${part} ${quoted(glob)}`)
      .join(' ') || '--everything'
  );
}

/** The parts that it names. */
export function partsOf(target: StopTarget): (readonly [part: string, glob: string])[] {
  return TARGET_PARTS.flatMap((part) => {
    const glob = target[part];
    return glob === undefined ? [] : [[part, glob] as const];
  });
}

/** One word for a POSIX shell. */
export function quoted(word: string): string {
  return /^[\w.@:/-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
