// Limits how much a sidecar remembers about agents and tools, because clients choose their names.

export const MAX_REMEMBERED_TOOLS = 512;
/** Maximum number of warnings of each kind. */
const MAX_WARNED = 256;
/** Maximum length of a stored tool name. Providers allow 128 characters. */
const MAX_NAME_LENGTH = 256;

/** Identifies a tool of an agent. */
export function keyOf(agent: string, names: readonly string[]): string {
  return JSON.stringify([agent, names.at(-1)?.slice(0, MAX_NAME_LENGTH)]);
}

/** Adds `value` to `seen`, and returns whether a warning about it should be logged. */
export function isNew(seen: Set<string>, value: string): boolean {
  if (seen.has(value) || seen.size >= MAX_WARNED) return false;
  seen.add(value);
  return true;
}
