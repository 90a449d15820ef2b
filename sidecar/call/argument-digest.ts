// Hashes the arguments of a tool call, so that the call can be recognized without keeping them.

import { hash } from 'node:crypto';

/** Equal JSON data has the same digest, whatever the order of its fields. Deep nesting cannot overflow the stack. */
export function digestArguments(args: object): string {
  const values: unknown[] = [args];
  let text = '';
  // Breadth first: the loop also visits the values that it appends.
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

/** Returns alternating field names and values, sorted by name. */
function sortedFields(map: object): unknown[] {
  return Object.entries(map)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flat();
}
