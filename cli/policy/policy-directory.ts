// A source of policies that reads and polls files, and the YAML and JSON files of directories.

import { createHash } from 'node:crypto';
import type { PolicyAge } from '../../core/policy/parse.ts';
import { fileProblem, type PolicyLoad, type PolicySource } from '../../core/policy/policy-source.ts';
import { type PolicyFiles, readFiles, readStandardInput } from './policy-files.ts';
import type { PolicyFile } from './policy-yaml.ts';

/** Changes are polled, which works on every file system and with the symlink swaps of mounted volumes. */
const POLL_INTERVAL_MS = 250;

/** A function with the contract of `parsePolicyFiles`. */
export type PolicyParser = (files: readonly PolicyFile[], age: PolicyAge) => Promise<PolicyLoad>;

/** Parses in this process. The parser's libraries then stay in memory. */
export const parseInThisProcess: PolicyParser = async (files, age) =>
  (await import('./policy-yaml.ts')).parsePolicyFiles(files, age);

/** One file or directory, or several whose policies are active together. */
type PolicyPaths = string | readonly string[];

/**
 * Reads policies once and validates them as new: what only an earlier version accepted is an error. The path `-` is
 * standard input.
 */
export async function readPolicyFiles(at: PolicyPaths): Promise<PolicyLoad> {
  const paths = [at].flat();
  const read = at === '-' ? await readStandardInput() : await readFiles(paths);
  return toLoad(paths, read, 'new', parseInThisProcess);
}

/**
 * The policies at some paths, and their changes. A change is applied only after two polls have seen the same content,
 * because a half-written file may parse as a valid, shorter one.
 */
export function createPolicyDirectory(at: PolicyPaths, parse = parseInThisProcess): PolicySource {
  const paths = [at].flat();
  let taken = '';
  let seen = '';
  let timer: NodeJS.Timeout | undefined;
  let busy = false;
  /** Returns the change to apply now; undefined if there is none. */
  const poll = async (): Promise<PolicyLoad | undefined> => {
    const files = await readFiles(paths);
    const digest = digestOf(files);
    const isSettled = digest === seen;
    seen = digest;
    if (!isSettled || digest === taken) return undefined;
    taken = digest;
    return toLoad(paths, files, 'stored', parse);
  };
  return {
    load: async () => {
      const files = await readFiles(paths);
      taken = digestOf(files);
      seen = taken;
      return toLoad(paths, files, 'stored', parse);
    },
    watch: (changed) => {
      timer = setInterval(() => {
        if (busy) return;
        busy = true;
        void poll().then((load) => {
          busy = false;
          if (load !== undefined && timer !== undefined) changed(load);
        });
      }, POLL_INTERVAL_MS).unref();
    },
    close: () => {
      clearInterval(timer);
      timer = undefined;
    },
  };
}

function digestOf(files: PolicyFiles): string {
  return createHash('sha256').update(JSON.stringify(files)).digest('hex');
}

async function toLoad(
  paths: readonly string[],
  { files, problems, leftOut }: PolicyFiles,
  age: PolicyAge,
  parse: PolicyParser,
): Promise<PolicyLoad> {
  if (files.length === 0) return { kind: 'broken', problems, warnings: leftOut };
  const load = await parse(files, age).catch((error: unknown): PolicyLoad => {
    const message = `cannot be parsed: ${error instanceof Error ? error.message : 'unknown error'}`;
    return { kind: 'broken', problems: [fileProblem(paths.join(', '), message)] };
  });
  const warnings = [...leftOut, ...(load.warnings ?? [])];
  if (load.kind === 'broken') return { ...load, problems: [...problems, ...load.problems], warnings };
  return problems.length > 0 ? { ...load, kind: 'broken', problems, warnings } : { ...load, warnings };
}
