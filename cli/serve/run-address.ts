// How a process below `flyball run` finds its sidecar without FLYBALL_URL: MCP clients pass on little more than PATH and HOME. Each run
// leaves its address in a file that is named after its process id.

import { execFileSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';

/** No variable may choose it: the reader would not have that either. */
const TEMP = '/tmp';

/** The rest of a folder's name is random: another user could take a fixed name first. */
const PREFIX = `flyball-runs-${process.getuid?.()}-`;

/** `started` tells it from an earlier process of the same id, whose run was killed and left its file. */
type ProcessFacts = { readonly parent: number; readonly started: string };

/** Leaves the address of this run, where that is possible. Returns what removes it. */
export function publishRunAddress(url: string, temp = TEMP): () => void {
  try {
    const folder = ownFolders(temp)[0] ?? mkdtempSync(join(temp, PREFIX));
    const file = join(folder, nameOf(process.pid, readProcess(process.pid)));
    writeFileSync(file, url);
    return () => rmSync(file, { force: true });
  } catch {
    // Without a writable /tmp the run goes on, and `flyball mcp` needs FLYBALL_URL.
    return () => undefined;
  }
}

/** FLYBALL_URL of the nearest run, from the process `first` upwards; undefined where there is none. */
export function findRunAddress(first = process.ppid, temp = TEMP): string | undefined {
  try {
    const folders = ownFolders(temp);
    for (let pid = first; pid > 0 && folders.length > 0; ) {
      const facts = readProcess(pid);
      const file = folders.map((folder) => join(folder, nameOf(pid, facts))).find(existsSync);
      if (file !== undefined) return readFileSync(file, 'utf8');
      pid = facts.parent;
    }
  } catch {
    // There is no /tmp, or a process above has ended.
  }
  return undefined;
}

/** Runs that start at the same time may make one each. */
function ownFolders(temp: string): string[] {
  return readdirSync(temp)
    .filter((name) => name.startsWith(PREFIX))
    .map((name) => join(temp, name))
    .filter(isPrivate);
}

/** Another user could have made the folder, to receive the arguments of tools. */
function isPrivate(folder: string): boolean {
  const stat = lstatSync(folder, { throwIfNoEntry: false });
  return stat?.isDirectory() === true && stat.uid === process.getuid?.() && (stat.mode & 0o077) === 0;
}

function nameOf(pid: number, { started }: ProcessFacts): string {
  return `${pid}-${started}`;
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
