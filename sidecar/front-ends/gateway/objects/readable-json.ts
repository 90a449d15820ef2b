// Checks that a provider reads JSON as the gateway does, so that no reference can hide in it.

import type { Steps } from '../../../../lib/runtime/slices.ts';
import { spaceEnd } from '../../../protocol/json/json-tokens.ts';
import type { Upstream } from '../../../upstream/upstream.ts';

/** The letters are those of numbers, `true`, `false` and `null`. No field that names an object consists of them. */
const OUTSIDE = /[\t\n\r \d{}[\],:.+\-Eaeflnrstu]*/y;
const INSIDE = /[^"\\]*(?:\\[\s\S][^"\\]*)*/y;
const BOM = '\xef\xbb\xbf';
const STEP_BYTES = 16 * 1_024;

/** Whether a JSON object in UTF-8 starts here. Some servers would also read UTF-16, in which no reference could be found. */
export function isJsonStart(bytes: Buffer): boolean {
  const at = spaceEnd(bytes, bytes.toString('latin1', 0, 3) === BOM ? 3 : 0, bytes.length);
  return /^\{[^\0]/.test(bytes.toString('latin1', at, at + 2));
}

/** Whether the upstream has Google's API, whose JSON needs `StrictQuoting`. */
export function isGoogle({ service }: Pick<Upstream, 'service'>): boolean {
  return service.keyHeaders.includes('x-goog-api-key');
}

/** Checks that all text outside double quotes is that of JSON. Google also accepts single quotes, and names without any. */
export class StrictQuoting {
  #isInString = false;
  /** The number of characters at the start of the next text that are not checked; undefined before the first. */
  #skipped: number | undefined;

  /** Reads the next bytes of the text, and returns whether they pass. */
  *read(bytes: Buffer): Steps<boolean> {
    for (let start = 0; start < bytes.length; start += STEP_BYTES) {
      if (!this.#passes(bytes.toString('latin1', start, start + STEP_BYTES))) return false;
      yield;
    }
    return true;
  }

  #passes(text: string): boolean {
    let at = this.#skipped ?? (text.startsWith(BOM) ? BOM.length : 0);
    for (;;) {
      const run = this.#isInString ? INSIDE : OUTSIDE;
      run.lastIndex = at;
      run.test(text);
      at = run.lastIndex;
      if (text[at] !== '"') break;
      this.#isInString = !this.#isInString;
      at += 1;
    }
    // A string's run stops early only at a backslash that ends the text.
    this.#skipped = text.length - at;
    return this.#isInString || at === text.length;
  }
}
