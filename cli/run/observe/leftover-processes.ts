// Finds the processes that outlive a run and still have its proxy or base URLs, such as tmux or a build daemon. Their
// calls fail once the sidecar has closed. A daemon detaches from its parent, so only its environment identifies it.

import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { attempt } from '../../../core/common/attempt.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { readProcStat } from '../../command/proc-stat.ts';
import { scanWithPs } from './ps-scan.ts';

/** An entry of `leftoverProcesses` in the JSON summary. It has no arguments, because they may contain secrets. */
export type LeftoverProcess = { readonly pid: number; readonly name: string };

/** Lists the processes whose environment has one of these `NAME=VALUE` entries. */
type ProcessScan = (entries: readonly string[], env: NodeJS.ProcessEnv) => readonly LeftoverProcess[];

const SCANS: Partial<Record<NodeJS.Platform, ProcessScan>> = { linux: scanProc, darwin: scanWithPs };

/** A command's helpers, such as MCP servers, exit shortly after it. Only a run that has left a process waits. */
const GRACE = { rounds: 5, intervalMs: 60 } as const;

const MAX_NAME_LENGTH = 32;

/**
 * Returns the processes that still have a URL from `commandEnv` that is not in `ownEnv`, ordered by pid. Call it after
 * the command has ended. Never throws, and finds nothing on a platform other than Linux and macOS.
 */
export async function findLeftoverProcesses(
  commandEnv: NodeJS.ProcessEnv,
  ownEnv: NodeJS.ProcessEnv,
  platform: NodeJS.Platform,
): Promise<readonly LeftoverProcess[]> {
  const entries = Object.entries(commandEnv)
    .filter(([name, value]) => value?.startsWith('http://') && value !== ownEnv[name])
    .map(([name, value]) => `${name}=${value}`);
  const scan = (): readonly LeftoverProcess[] => attempt(() => SCANS[platform]?.(entries, ownEnv)) ?? [];
  let found = scan();
  for (let round = 0; round < GRACE.rounds && found.length > 0; round++)
    found = await delay(GRACE.intervalMs).then(scan);
  return found.map(({ pid, name }) => ({ pid, name: toProgramName(name) })).toSorted((a, b) => a.pid - b.pid);
}

/** A process can put arguments into its name, as npm does. Node names its process after a thread. */
function toProgramName(name: string): string {
  return toPrintable(name.replace(/:?\s.*/s, '').replace(/^(?:node-)?MainThread$/, 'node'), MAX_NAME_LENGTH);
}

/** Reads the environment only of processes that started after this one. */
function scanProc(entries: readonly string[]): readonly LeftoverProcess[] {
  const ownStart = readProcStat(process.pid).startTicks;
  return readdirSync('/proc').flatMap((pid) => {
    const stat = /^\d+$/.test(pid) ? attempt(() => readProcStat(Number(pid))) : undefined;
    if (stat === undefined || stat.startTicks < ownStart) return [];
    const environment = attempt(() => readFileSync(`/proc/${pid}/environ`, 'utf8'))?.split('\0') ?? [];
    return environment.some((entry) => entries.includes(entry))
      ? [{ pid: Number(pid), name: stat.name }]
      : [];
  });
}
