// FNV-1a (Fowler, Noll, Vo), 32 bits: a small hash that is the same in every process and every run.

/** The offset basis: the initial value for `mix`. */
export const SEED = 0x811c9dc5 | 0;
const PRIME = 0x01000193;

/** One hash step. Returns a signed 32-bit integer. */
export function mix(hash: number, value: number): number {
  return Math.imul(hash ^ value, PRIME);
}

/**
 * The 32-bit FNV-1a hash of a string, as an integer in [0, 2^32).
 *
 * ASCII text hashes as in the published test vectors; a character above 255 contributes both bytes of its UTF-16 unit,
 * low byte first. Not cryptographically secure: use it only for distribution and stable selection. Pass another
 * string's hash as `before` to hash the concatenation.
 */
export function hashString(text: string, before = SEED): number {
  let hash = before | 0;
  for (let index = 0; index < text.length; index += 1) {
    const unit = text.charCodeAt(index);
    hash = mix(hash, unit & 0xff);
    if (unit > 0xff) hash = mix(hash, unit >>> 8);
  }
  return hash >>> 0;
}
