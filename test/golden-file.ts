// Golden files: the full expected output is stored next to the test. `REWRITE=1` updates it. Commit an update only if
// you understand and intend the change.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'vitest';

/** Compares `actual` with the file next to the calling test (`import.meta.url`), or rewrites the file. */
export function expectGolden(testUrl: string, fileName: string, actual: string): void {
  const file = new URL(fileName, testUrl);
  if (process.env.REWRITE === '1') {
    writeFileSync(file, actual);
    return;
  }
  const expected = existsSync(file) ? readFileSync(file, 'utf8') : '';
  expect(actual, `${fileName} differs; REWRITE=1 accepts the new text`).toBe(expected);
}
