// The content digest that identifies policies and audit entries.

import { createHash } from 'node:crypto';

/** The SHA-256 of these lines in hexadecimal, each followed by a line feed. It equals `sha256sum` of a file of them. */
export function digestOf(lines: readonly string[]): string {
  const hash = createHash('sha256');
  for (const line of lines) hash.update(line).update('\n');
  return hash.digest('hex');
}
