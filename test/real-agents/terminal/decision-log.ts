// The decision log of each session on a workstation.

import { readFileSync } from 'node:fs';
import { type LogLine, parseLogLine } from '../../../sidecar/observe/records/log-line.ts';
import type { Workstation } from './workstation.ts';

/** Returns the path to pass to `--decision-log` in the session with this name. */
export function logOf({ folder }: Workstation, name: string): string {
  return folder.pathOf(`${name}.jsonl`);
}

/** Returns the complete lines that the session has logged so far. */
export function readLog(workstation: Workstation, name: string): readonly LogLine[] {
  return readFileSync(logOf(workstation, name), 'utf8')
    .split('\n')
    .flatMap((text) => parseLogLine(text) ?? []);
}
