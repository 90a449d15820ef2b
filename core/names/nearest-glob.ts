// Corrects a mistyped glob, so that it matches a known name.

import { didYouMean } from '../policy/did-you-mean.ts';
import { matchesGlob } from '../policy/value/glob.ts';

/**
 * Maximum edit distance. Names within a family differ by few characters, so a more distant name is probably not the
 * intended one.
 */
const MAX_EDITS = 2;
/**
 * Minimum word length for allowing two edits. Two edits can turn a shorter word into an unrelated one, such as `stream`
 * into `team`.
 */
const MIN_LENGTH_FOR_MAX_EDITS = 7;

/** Maximum number of literal parts to try, since each requires a search of all names. */
const MAX_PARTS = 3;

/**
 * The glob with one of its literal parts corrected, such as `gpt-4o*` for `gtp-4o*`. Returns undefined if no small
 * correction makes it match one of `names`.
 */
export function nearestGlob(glob: string, names: readonly string[]): string | undefined {
  // Separators next to a wildcard are preserved.
  const parts = [...glob.matchAll(/[a-z0-9](?:[^*]*[a-z0-9])?/gi)].slice(0, MAX_PARTS);
  for (const { 0: part, index } of parts) {
    const [before, after] = [glob.slice(0, index), glob.slice(index + part.length)];
    const fitting = names.filter((name) => matchesGlob(`${before}*${after}`, name));
    const spans = new Set(fitting.flatMap((name) => spansOf(name, before === '', after === '')));
    const meant = didYouMean(part, [...spans], part.length < MIN_LENGTH_FOR_MAX_EDITS ? 1 : MAX_EDITS);
    const corrected = `${before}${meant}${after}`;
    if (meant !== undefined && fitting.some((name) => matchesGlob(corrected, name))) return corrected;
  }
  return undefined;
}

/**
 * Returns every run of consecutive words in a name. If the glob is anchored at the start or end, only prefixes or
 * suffixes are returned.
 */
function spansOf(name: string, isAtStart: boolean, isAtEnd: boolean): string[] {
  const words = [...name.matchAll(/[a-z0-9]+/gi)];
  const starts = isAtStart ? [0] : words.map(({ index }) => index);
  const ends = isAtEnd ? [name.length] : words.map(({ 0: word, index }) => index + word.length);
  return starts.flatMap((start) => ends.filter((end) => end > start).map((end) => name.slice(start, end)));
}
