// FNV-1a (Fowler, Noll, Vo), 32 bits: a small hash that is the same in every process and every run.

/** The offset basis: where `mix` begins. */
export const SEED = 0x811c9dc5 | 0;
const PRIME = 0x01000193;

/** One step. The result has 32 bits with sign. */
export function mix(hash: number, value: number): number {
  return Math.imul(hash ^ value, PRIME);
}

/**
 * The 32-bit FNV-1a hash of a text, as a whole number in [0, 2^32).
 *
 * ASCII text hashes as in the published test vectors; a character above 255 contributes both bytes of its UTF-16 unit,
 * low byte first. For spreading and stable choices only: it resists no attacker. With the hash of a text as `before`,
 * the result is that of both texts joined.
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
