// The part of a run's summary that lists the processes that outlive it.

import type { LeftoverProcess } from '../observe/leftover-processes.ts';

const MAX_SHOWN = 5;

/** The lines of the text summary; '' if there is no such process. */
export function describeLeftoverProcesses(processes: readonly LeftoverProcess[]): string {
  if (processes.length === 0) return '';
  const more = processes.length - MAX_SHOWN;
  return [
    "flyball: warning: still running with this run's proxy or base URLs:",
    ...processes.slice(0, MAX_SHOWN).map(({ pid, name }) => `  ${name} (pid ${pid})`),
    ...(more > 0 ? [`  and ${more} more: --summary json lists all`] : []),
    `  Network calls may fail until you stop or restart ${processes.length === 1 ? 'it' : 'them'}.\n`,
  ].join('\n');
}
