// Writes the private files that describe a running process.

import { rmSync, writeFileSync } from 'node:fs';
import { attempt } from '../../core/common/attempt.ts';

/** Writes one file for each suffix. Returns a function that removes them, or undefined on failure. */
export function writeEntry(makePath: () => string, files: Record<string, string>): (() => void) | undefined {
  return attempt(() => {
    const path = makePath();
    for (const [suffix, text] of Object.entries(files)) writeFileSync(path + suffix, text, { mode: 0o600 });
    return () => {
      for (const suffix of Object.keys(files).reverse()) rmSync(path + suffix, { force: true });
    };
  });
}
