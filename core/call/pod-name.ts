// Names the parts of a key for people.

/**
 * Returns the name of a key part that has this value. Outside a cluster the part `pod` identifies a process: it is
 * `HOST:pid-N` for a run, and `HOST:PORT` for a server. The name of a real pod cannot contain a colon.
 */
export function toPartName(part: string, value: string): string {
  if (part !== 'pod' || !value.includes(':')) return part;
  return value.includes(':pid-') ? 'run' : 'process';
}
