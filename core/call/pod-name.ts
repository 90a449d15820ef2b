// Outside a cluster the key part `pod` identifies a process: it is `HOST:pid-N` for a run, and `HOST:PORT` for a server.
// The name of a real pod cannot contain a colon.

const RUN_NAME = /^(.*):pid-([1-9]\d{0,9})(?:-[0-9a-f]{8})?$/;

/** The parts of a run's pod name. */
export type RunName = {
  readonly pod: string;
  readonly host: string;
  readonly pid: number;
};

/** Returns the pod name of a run. A `suffix` of eight random hex digits makes it unique. */
export function formatRunName(host: string, pid: number, suffix?: string): string {
  return `${host}:pid-${pid}${suffix === undefined ? '' : `-${suffix}`}`;
}

/** Parses a result of `formatRunName`. Returns undefined for any other pod name. */
export function parseRunName(pod: string): RunName | undefined {
  const [, host, pid] = RUN_NAME.exec(pod) ?? [];
  return host === undefined ? undefined : { pod, host, pid: Number(pid) };
}

/** Returns the name that people see for a key part that has this value. */
export function toPartName(part: string, value: string): string {
  if (part !== 'pod' || !value.includes(':')) return part;
  return parseRunName(value) === undefined ? 'process' : 'run';
}
