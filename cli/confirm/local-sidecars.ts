// A registry of this user's `run` and `serve` processes on this machine. Each keeps a file in the state folder while it
// runs.

import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolderSync } from '../../runtime/make-folder.ts';
import { toPrintable } from '../../runtime/printable.ts';
import { Problem } from '../../runtime/problem.ts';
import { userStateFolder } from '../command/state-folder.ts';
import type { ViewResponse } from '../command/view-client.ts';

/** `name` is for messages: `flyball run of coder (pid 412)`. */
export type LocalSidecar = { readonly origin: URL; readonly name: string; readonly pid: number };

const FILE_NAME = /^(?<pid>[1-9]\d{0,9})-(?<port>[1-9]\d{0,4})$/;
const MAX_NAME = 128;

/** Registers this process, if possible. Returns a function that unregisters it. */
export function listThisProcess(env: NodeJS.ProcessEnv, port: number, name: string): () => void {
  const folder = folderOf(userStateFolder(env));
  if (folder === undefined) return () => undefined;
  const file = join(folder, `${process.pid}-${port}`);
  try {
    makeFolderSync(folder);
    writeFileSync(file, name, { mode: 0o600 });
    return () => rmSync(file, { force: true });
  } catch {
    // If this file cannot be written, a stop cannot be written either.
    return () => undefined;
  }
}

/**
 * The registered sidecars whose process is alive. `other` is one more state folder to search, beside the default one.
 */
export function findLocalSidecars(env: NodeJS.ProcessEnv, other?: string): LocalSidecar[] {
  const listed = [userStateFolder(env), other].flatMap((state) => listedIn(folderOf(state)));
  return [...new Map(listed.map((sidecar) => [sidecar.origin.port + sidecar.name, sidecar])).values()];
}

/**
 * Throws a Problem if the request timed out. The process would keep its stops and budgets, whatever is changed in the
 * files.
 */
export function checkAnswered({ name }: LocalSidecar, fetched: ViewResponse): void {
  if (fetched.kind === 'unavailable' && fetched.isLate)
    throw new Problem(
      'UNAVAILABLE',
      `${name} does not answer: if it is suspended, continue it with fg, and try again`,
    );
}

function listedIn(folder: string | undefined): LocalSidecar[] {
  if (folder === undefined) return [];
  return orNone(() => readdirSync(folder)).flatMap((file) =>
    orNone(() => {
      const { pid, port } = FILE_NAME.exec(file)?.groups ?? {};
      if (pid === undefined) return [];
      // Throws if the process was killed and left its file behind.
      process.kill(Number(pid), 0);
      const name = toPrintable(readFileSync(join(folder, file), 'utf8'), MAX_NAME);
      return [
        { origin: new URL(`http://127.0.0.1:${port}`), name: `${name} (pid ${pid})`, pid: Number(pid) },
      ];
    }),
  );
}

function folderOf(state: string | undefined): string | undefined {
  return state === undefined ? undefined : join(state, 'running');
}

function orNone<Each>(list: () => Each[]): Each[] {
  try {
    return list();
  } catch {
    return [];
  }
}
