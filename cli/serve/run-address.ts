// Lets a descendant of `flyball run` find the run's sidecar without FLYBALL_URL. This is needed because MCP clients
// pass little more than PATH and HOME to their servers. Each run writes its address to a file named after its process
// id.

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openOwnFolder, ownFolders } from '../command/own-temp-folder.ts';
import { readProcStat } from '../command/proc-stat.ts';

/** `started` is the process start time. It guards against pid reuse, because a killed run leaves its file behind. */
type ProcessFacts = { readonly parent: number; readonly started: string };

/** Writes the address of this run, if possible. Returns a function that removes it. */
export function publishRunAddress(url: string, temp?: string): () => void {
  try {
    const file = join(openOwnFolder(temp), nameOf(process.pid, readProcess(process.pid)));
    writeFileSync(file, url);
    return () => rmSync(file, { force: true });
  } catch {
    // If /tmp is not writable, the run continues, but `flyball mcp` then needs FLYBALL_URL.
    return () => undefined;
  }
}

/**
 * Searches the process `first` and its ancestors for the nearest run, and returns that run's FLYBALL_URL. Returns
 * undefined if there is none.
 */
export function findRunAddress(first = process.ppid, temp?: string): string | undefined {
  try {
    const folders = ownFolders(temp);
    for (let pid = first; pid > 0 && folders.length > 0; ) {
      const facts = readProcess(pid);
      const file = folders.map((folder) => join(folder, nameOf(pid, facts))).find(existsSync);
      if (file !== undefined) return readFileSync(file, 'utf8');
      pid = facts.parent;
    }
  } catch {
    // Ignore errors: /tmp does not exist, or an ancestor process has exited.
  }
  return undefined;
}

function nameOf(pid: number, { started }: ProcessFacts): string {
  return `${pid}-${started}`;
}

function readProcess(pid: number): ProcessFacts {
  if (process.platform === 'linux') {
    const { parent, startTicks } = readProcStat(pid);
    return { parent, started: String(startTicks) };
  }
  const line = execFileSync('/bin/ps', ['-o', 'ppid=', '-o', 'lstart=', '-p', String(pid)], {
    encoding: 'utf8',
    env: {},
  });
  const [parent, ...started] = line.trim().split(/\s+/);
  return { parent: Number(parent), started: started.join('-') };
}
