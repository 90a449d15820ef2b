// The content digest that identifies policies and audit entries.

import { createHash } from 'node:crypto';

/**
 * Returns the hexadecimal SHA-256 of the lines, with a line feed after each. The result matches `sha256sum` on a file
 * with these lines.
 */
export function digestOf(lines: readonly string[]): string {
  const hash = createHash('sha256');
  for (const line of lines) hash.update(line).update('\n');
  return hash.digest('hex');
}
