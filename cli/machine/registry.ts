// The registry of the user's `run` and `serve` processes. A killed process leaves its entry behind, so an entry counts
// only while a process with its pid and start time exists.
//
// A sidecar's entry is the file PID-PORT with its name. Other fields have their own files, because version 0.7
// treats that entire file as the name.

import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Approval, withoutArguments } from '../../core/approvals/approval.ts';
import { parseApprovals } from '../../core/approvals/parse-approval.ts';
import { attempt } from '../../core/common/attempt.ts';
import { hashString } from '../../core/common/hash-string.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import { listOf, mapOf } from '../../core/common/plain-value.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { DETACHED } from '../command/detached.ts';
import { openOwnFolder, ownFolders } from '../command/own-temp-folder.ts';
import { readProcStat } from '../command/proc-stat.ts';
import { userStateFolder } from '../command/state-folder.ts';
import { writeEntry } from './write-entry.ts';

export type Registration = {
  /** The display name, such as `flyball run of coder`. */
  readonly name: string;
  /** Where it stores budgets and history. */
  readonly storage: 'folder' | 'memory' | 'control';
  /** The absolute path of its state folder, if it has one. */
  readonly folder?: string | undefined;
  readonly isGateway?: boolean | undefined;
  /** Whether it has loaded the always-on policies. */
  readonly isAlwaysOn?: boolean | undefined;
  /** The sidecars that this one's calls also pass through, directly or not. */
  readonly outerPids: readonly number[];
  /** See `TrustKeys.publicKey`. */
  readonly trustKey?: string | undefined;
};

/** A registered process. Its `name` includes the pid: `flyball run of coder (pid 412)`. */
export type LocalSidecar = Registration & {
  readonly origin: URL;
  readonly pid: number;
  readonly isSuspended?: boolean;
  /** Set only while it is suspended: see `registerApprovals`. Some of the requests may have expired. */
  readonly openApprovals?: readonly Approval[] | undefined;
  /** See `markOverlap`. */
  readonly overlaps?: boolean;
  /** The address of its web UI, if it serves one. */
  readonly pageUrl?: string | undefined;
};

const FILE_NAME = /^(?<pid>[1-9]\d{0,9})-(?<port>[1-9]\d{0,4})$/;
const MAX_NAME = 128;
const FOLDER = 'running';

/**
 * Registers this process in the state folder, or in a temporary folder if that fails or `maySave` is false. Returns a
 * function that unregisters it.
 */
export function registerThisProcess(
  env: NodeJS.ProcessEnv,
  port: number,
  { name, storage, folder, trustKey = '', ...details }: Registration,
  maySave: boolean,
): () => void {
  const [home, id] = [userStateFolder(env), `${process.pid}-${port}`];
  if (home === undefined) return () => undefined;
  const started = attempt(() => readProcess(process.pid, 'UTC').started);
  const isInHome = storage === 'folder' && folder === home;
  const ownKind = isInHome ? 'shared' : 'own';
  // The name is written last, so that readers see a complete entry.
  const files = {
    '.books': storage === 'control' ? storage : ownKind,
    '.json': JSON.stringify({ ...details, state: isInHome ? undefined : folder, started }),
    '.overlaps': '',
    '.page': '',
    '.approvals': '',
    '.limits': '',
    // Writing a file with this name counts as the action ChangeAccess.
    '.trust-key': trustKey,
    '': name,
  };
  if (maySave) attempt(() => makeFolderSync(join(home, FOLDER)));
  const unregister = maySave ? writeEntry(() => join(home, FOLDER, id), files) : undefined;
  return (
    unregister ?? writeEntry(() => join(openOwnFolder(), prefixOf(home) + id), files) ?? (() => undefined)
  );
}

/** Records that the history of these processes contains calls that another history on this machine contains too. */
export function markOverlap(env: NodeJS.ProcessEnv, pids: readonly number[]): void {
  updateEntries(env, pids, { '.overlaps': 'true' });
}

/** Records the port of this process's web UI. */
export function registerPagePort(env: NodeJS.ProcessEnv, port: number): void {
  updateEntries(env, [process.pid], { '.page': String(port) });
}

/**
 * Records this process's open approval requests, so that they can be listed while it is suspended. Tool arguments are
 * omitted, because the file outlives a killed process. An agent can edit the file, so no verdict may depend on it.
 */
export function registerApprovals(env: NodeJS.ProcessEnv, open: readonly Approval[]): void {
  updateEntries(env, [process.pid], { '.approvals': JSON.stringify(open.map(withoutArguments)) });
}

/** Records which saved limits this process charges: see cli/local-sidecar/published-limits.ts. */
export function registerLimits(env: NodeJS.ProcessEnv, text: string): void {
  updateEntries(env, [process.pid], { '.limits': text });
}

/**
 * Returns a function that reads the limits of the sidecar at this port, or '' if `accepts` no sidecar there. It follows
 * a restart of that sidecar.
 */
export function followLimits(
  env: NodeJS.ProcessEnv,
  port: number,
  accepts: (sidecar: LocalSidecar) => boolean,
): () => string {
  const find = (): Entry | undefined =>
    listEntries([userStateFolder(env)]).find((each) => {
      const sidecar = Number(each.port) === port ? attempt(() => readEntry(each)) : undefined;
      return sidecar !== undefined && accepts(sidecar);
    });
  let entry = find();
  const read = (): string | undefined =>
    attempt(() =>
      entry && process.kill(entry.pid, 0) ? readFileSync(`${entry.path}.limits`, 'utf8') : undefined,
    );
  return () => {
    const text = read();
    if (text === undefined) entry = find();
    return text ?? read() ?? '';
  };
}

function updateEntries(env: NodeJS.ProcessEnv, pids: readonly number[], files: Record<string, string>): void {
  for (const { path, pid } of listEntries([userStateFolder(env)]))
    if (pids.includes(pid)) writeEntry(() => path, files);
}

/** Whether this process is a `flyball run` of the agent. */
export function isRunOfAgent({ name }: LocalSidecar, agent: string | undefined): boolean {
  return name.startsWith(`flyball run of ${agent} (`);
}

/** Returns the running sidecars. `other` is a state folder to search in addition to the default one. */
export function findLocalSidecars(env: NodeJS.ProcessEnv, other?: string): LocalSidecar[] {
  const listed = listEntries([userStateFolder(env), other]).flatMap(
    (entry) => attempt(() => readEntry(entry)) ?? [],
  );
  return [...new Map(listed.map((sidecar) => [sidecar.origin.port + sidecar.name, sidecar])).values()];
}

/**
 * Registers this run's FLYBALL_URL for its descendants, because MCP clients pass little more than PATH and HOME to
 * their servers. Returns a function that removes it, or undefined if /tmp is not writable.
 */
export function publishRunAddress(url: string, temp?: string): (() => void) | undefined {
  return writeEntry(() => join(openOwnFolder(temp), `${process.pid}-${readProcess(process.pid).started}`), {
    '': url,
  });
}

/** Returns the FLYBALL_URL of the nearest run among the process `pid` and its ancestors, if there is one. */
export function findRunAddress(pid = process.ppid, temp?: string): string | undefined {
  return attempt(() => {
    const { parent, started } = readProcess(pid);
    const paths = ownFolders(temp).map((folder) => join(folder, `${pid}-${started}`));
    const file = paths.find(existsSync);
    if (file !== undefined) return readFileSync(file, 'utf8');
    return parent > 0 ? findRunAddress(parent, temp) : undefined;
  });
}

/** Entries for different state folders share the temporary folder. */
function prefixOf(state: string): string {
  return `running-${hashString(state)}-`;
}

/** `home` is the user's folder of the process. */
type Entry = { readonly path: string; readonly pid: number; readonly port: string; readonly home: string };

function listEntries(states: readonly (string | undefined)[]): Entry[] {
  const listIn = (home: string, folder: string, prefix: string): Entry[] =>
    (attempt(() => readdirSync(folder)) ?? []).flatMap((file) => {
      const { pid, port } = FILE_NAME.exec(file.slice(prefix.length))?.groups ?? {};
      return port && file.startsWith(prefix)
        ? [{ path: join(folder, file), pid: Number(pid), port, home }]
        : [];
    });
  return states
    .filter((state) => state !== undefined)
    .flatMap((state) => [
      ...listIn(state, join(state, FOLDER), ''),
      ...(attempt(ownFolders) ?? []).flatMap((folder) => listIn(state, folder, prefixOf(state))),
    ]);
}

/** Throws if the user has no process with this pid. */
function readEntry({ path, pid, port, home }: Entry): LocalSidecar | undefined {
  process.kill(pid, 0);
  const read = (suffix: string): string => attempt(() => readFileSync(path + suffix, 'utf8')) ?? '';
  const { started, state, isAlwaysOn, isGateway, outerPids } = mapOf(parseJsonText(read('.json')));
  const [now, kind] = [attempt(() => readProcess(pid, 'UTC')), read('.books')];
  // An entry has no start time if its process failed to read that.
  if (now !== undefined && (started ?? now.started) !== now.started) return undefined;
  const pagePort = Number(read('.page'));
  return {
    name: `${toPrintable(read(''), MAX_NAME)} (pid ${pid})`,
    origin: new URL(`http://127.0.0.1:${port}`),
    pid,
    ...toStorage(kind, typeof state === 'string' ? state : undefined, home),
    isGateway: isGateway === true,
    isAlwaysOn: isAlwaysOn === true,
    outerPids: listOf(outerPids).map(Number),
    trustKey: read('.trust-key') || undefined,
    isSuspended: now?.isStopped === true,
    openApprovals: now?.isStopped
      ? parseApprovals(parseJsonText(read('.approvals'))).map(withoutArguments)
      : undefined,
    overlaps: read('.overlaps') !== '',
    pageUrl: pagePort > 0 ? `http://127.0.0.1:${pagePort}/` : undefined,
  };
}

/** `kind` is `shared` for the user's folder, `control`, or `own` for the folder `named` or for memory. */
function toStorage(
  kind: string,
  named: string | undefined,
  home: string,
): Pick<Registration, 'storage' | 'folder'> {
  if (kind === 'control') return { storage: kind, folder: named };
  const folder = kind === 'own' ? named : home;
  return { storage: folder === undefined ? 'memory' : 'folder', folder };
}

/** Outside Linux, `started` is in `timeZone`, or else in the machine's zone, which changes when a laptop travels. */
function readProcess(
  pid: number,
  timeZone?: string,
): { parent: number; started: string; isStopped: boolean } {
  if (process.platform === 'linux') {
    const { parent, startTicks, isStopped } = readProcStat(pid);
    return { parent, started: String(startTicks), isStopped };
  }
  const words = ['-o', 'ppid=', '-o', 'state=', '-o', 'lstart=', '-p', String(pid)];
  const line = execFileSync('/bin/ps', words, { ...DETACHED, encoding: 'utf8', env: { TZ: timeZone } });
  const [parent, state = '', ...started] = line.trim().split(/\s+/);
  return { parent: Number(parent), started: started.join('-'), isStopped: state.startsWith('T') };
}
