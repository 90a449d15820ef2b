// How a process below `flyball run` finds its sidecar without FLYBALL_URL: MCP clients pass on little more than PATH and HOME. Each run
// leaves its address in a file that is named after its process id.

import { execFileSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** No variable may choose it: the reader would not have that either. */
const FOLDER = `/tmp/flyball-runs-${process.getuid?.()}`;

/** `started` tells it from an earlier process of the same id, whose run was killed and left its file. */
type ProcessFacts = { readonly parent: number; readonly started: string };

/** Leaves the address of this run, where that is possible. Returns what removes it. */
export function publishRunAddress(url: string): () => void {
  try {
    mkdirSync(FOLDER, { recursive: true, mode: 0o700 });
    if (!isPrivate()) return () => undefined;
    const file = fileOf(process.pid, readProcess(process.pid));
    writeFileSync(file, url);
    return () => rmSync(file, { force: true });
  } catch {
    // Without a writable /tmp the run goes on, and `flyball mcp` needs FLYBALL_URL.
    return () => undefined;
  }
}

/** FLYBALL_URL of the nearest run above this process; undefined where there is none. */
export function findRunAddress(): string | undefined {
  try {
    for (let pid = process.ppid; pid > 0 && isPrivate(); ) {
      const facts = readProcess(pid);
      const file = fileOf(pid, facts);
      if (existsSync(file)) return readFileSync(file, 'utf8');
      pid = facts.parent;
    }
  } catch {
    // No run has made the folder, or a process above has ended.
  }
  return undefined;
}

/** Another user could have made the folder first, to receive the arguments of tools. */
function isPrivate(): boolean {
  const stat = lstatSync(FOLDER);
  return stat.isDirectory() && stat.uid === process.getuid?.() && (stat.mode & 0o077) === 0;
}

function fileOf(pid: number, { started }: ProcessFacts): string {
  return join(FOLDER, `${pid}-${started}`);
}

function readProcess(pid: number): ProcessFacts {
  if (process.platform === 'linux') {
    // Fields 4 and 22 of proc_pid_stat(5). The name before them may hold any character.
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return { parent: Number(fields[1]), started: fields[19] ?? '' };
  }
  const line = execFileSync('/bin/ps', ['-o', 'ppid=', '-o', 'lstart=', '-p', String(pid)], {
    encoding: 'utf8',
    env: {},
  });
  const [parent, ...started] = line.trim().split(/\s+/);
  return { parent: Number(parent), started: started.join('-') };
}
