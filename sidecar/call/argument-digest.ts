// Arguments as a short text by which they are recognized, so that they need not be kept.

import { hash } from 'node:crypto';

/** The same for equal JSON data, whatever the order of its fields. No depth overflows the stack. */
export function digestArguments(args: object): string {
  const values: unknown[] = [args];
  let text = '';
  // Level by level: the loop also visits what it appends.
  for (const value of values) {
    if (typeof value !== 'object' || value === null) {
      text += `${JSON.stringify(value)},`;
      continue;
    }
    const parts = Array.isArray(value) ? value : sortedFields(value);
    text += `${Array.isArray(value) ? '[' : '{'}${parts.length},`;
    for (const part of parts) values.push(part);
  }
  return hash('sha256', text, 'base64');
}

/** Each name, followed by its value. */
function sortedFields(map: object): unknown[] {
  return Object.entries(map)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flat();
}
