// A policy source that reads and polls files and directories of YAML and JSON files.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { fileProblem, type PolicyLoad, type PolicySource } from '../../core/policy/policy-source.ts';
import { FileTexts } from './file-texts.ts';
import { ParsedFiles, type PolicyParser } from './parsed-files.ts';
import { type PolicyFiles, readFiles, readStandardInput } from './policy-files.ts';
import type { ParsedGroup, PolicyFile } from './policy-yaml.ts';

/** The polling interval. Polling works on every file system, and with the symlink swaps of mounted volumes. */
const POLL_INTERVAL_MS = 250;

/**
 * The delay that each file adds to the polling interval while nothing changes. This keeps idle CPU usage from growing
 * with the number of files.
 */
const REST_PER_FILE_MS = 1;

/** Parses in this process, one group in each turn of the event loop. The parser's libraries then stay in memory. */
export const parseInThisProcess: PolicyParser = async (groups, age) => {
  const { parseGroup } = await import('./policy-yaml.ts');
  const parsed: ParsedGroup[] = [];
  for (const files of groups) {
    if (parsed.length > 0) await nextTurn();
    parsed.push(parseGroup(files, age));
  }
  return parsed;
};

/**
 * The path of a policy file or folder, or a list of such paths. The policies from all the paths are active together.
 */
type PolicyPaths = string | readonly string[];

/**
 * Reads policies once and validates them as new policies, so syntax that only earlier versions accepted is an error.
 * The path `-` is standard input.
 */
export async function readPolicyFiles(at: PolicyPaths): Promise<PolicyLoad> {
  const paths = [at].flat();
  const read = at === '-' ? await readStandardInput() : await readFiles(paths);
  return toLoad(paths, read, async (files) =>
    (await import('./policy-yaml.ts')).parsePolicyFiles(files, 'new'),
  );
}

/**
 * Loads the policies at the given paths and watches for changes. Only changed files are read and parsed. A change is
 * applied only after two polls have seen the same content, because a half-written file may parse as a valid, shorter
 * one. The `fixed` files are always included and never change.
 */
export function createPolicyDirectory(
  at: PolicyPaths,
  parse = parseInThisProcess,
  fixed: readonly PolicyFile[] = [],
): PolicySource {
  const paths = [at].flat();
  const texts = new FileTexts();
  const parsed = new ParsedFiles(parse);
  let taken: PolicyFiles = { files: [], problems: [], leftOut: [] };
  let seen = taken;
  let timer: NodeJS.Timeout | undefined;
  const take = (files: PolicyFiles): Promise<PolicyLoad> => {
    taken = files;
    seen = files;
    return toLoad(paths, { ...files, files: [...files.files, ...fixed] }, (all) => parsed.load(all));
  };
  /** Returns the change to apply now; undefined if there is none. */
  const poll = async (): Promise<PolicyLoad | undefined> => {
    const files = await readFiles(paths, texts);
    const isSettled = isSame(files, seen);
    seen = files;
    if (!isSame(files, taken)) return isSettled ? take(files) : undefined;
    taken = files;
    return undefined;
  };
  const watch: PolicySource['watch'] = (changed) => {
    if (paths.length === 0) return;
    const restMs = seen === taken ? seen.files.length * REST_PER_FILE_MS : 0;
    const look = async (): Promise<void> => {
      const load = await poll();
      if (timer === undefined) return;
      watch(changed);
      if (load !== undefined) changed(load);
    };
    timer = setTimeout(() => void look(), Math.max(POLL_INTERVAL_MS, restMs)).unref();
  };
  return {
    load: async () => take(await readFiles(paths, texts)),
    watch,
    close: () => {
      clearTimeout(timer);
      timer = undefined;
    },
  };
}

/**
 * Compares two sets of files. The comparison is cheap for a file that was not reread, because both sets share the same
 * string instance.
 */
function isSame(a: PolicyFiles, b: PolicyFiles): boolean {
  return (
    a.files.length === b.files.length &&
    a.files.every(({ name, text }, at) => name === b.files[at]?.name && text === b.files[at]?.text) &&
    isDeepStrictEqual([a.problems, a.leftOut], [b.problems, b.leftOut])
  );
}

async function toLoad(
  paths: readonly string[],
  { files, problems, leftOut }: PolicyFiles,
  parse: (files: readonly PolicyFile[]) => Promise<PolicyLoad>,
): Promise<PolicyLoad> {
  if (files.length === 0) return { kind: 'broken', problems, warnings: leftOut };
  const load = await parse(files).catch((error: unknown): PolicyLoad => {
    const message = `could not be parsed: ${error instanceof Error ? error.message : 'unknown error'}`;
    return { kind: 'broken', problems: [fileProblem(paths.join(', '), message)] };
  });
  const warnings = [...leftOut, ...(load.warnings ?? [])];
  if (load.kind === 'broken') return { ...load, problems: [...problems, ...load.problems], warnings };
  return problems.length > 0 ? { ...load, kind: 'broken', problems, warnings } : { ...load, warnings };
}
