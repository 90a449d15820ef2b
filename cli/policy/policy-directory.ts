// A source of policies that reads and polls a file, or the YAML and JSON files of a directory.

import { createHash } from 'node:crypto';
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, extname, join } from 'node:path';
import type { PolicyAge } from '../../core/policy/parse.ts';
import { fileProblem, type PolicyLoad, type PolicySource } from '../../core/policy/policy-source.ts';
import type { PolicyFile } from './policy-yaml.ts';

const EXTENSIONS = new Set(['.yaml', '.yml', '.json']);

/** These bounds are far above any hand-written set of policies. */
const MAX_FILES = 1_000;
const MAX_FILE_BYTES = 1_024 * 1_024;

/** Changes are polled, which works on every file system and with the symlink swaps of mounted volumes. */
const POLL_INTERVAL_MS = 250;

/** A function with the contract of `parsePolicyFiles`. */
export type PolicyParser = (files: readonly PolicyFile[], age: PolicyAge) => Promise<PolicyLoad>;

/** Parses in this process. The parser's libraries then stay in memory. */
export const parseInThisProcess: PolicyParser = async (files, age) =>
  (await import('./policy-yaml.ts')).parsePolicyFiles(files, age);

type ReadFiles = { readonly files: readonly PolicyFile[] } | { readonly problem: string };

/** Reads the policies at a path once and validates them as new: what only an earlier version accepted is an error. */
export async function readPolicyFiles(path: string): Promise<PolicyLoad> {
  return toLoad(path, await readFiles(path), 'new', parseInThisProcess);
}

/**
 * The policies at a path, and their changes. A change is applied only after two polls have seen the same content,
 * because a half-written file may parse as a valid, shorter one.
 */
export function createPolicyDirectory(path: string, parse = parseInThisProcess): PolicySource {
  let taken = '';
  let seen = '';
  let timer: NodeJS.Timeout | undefined;
  let busy = false;
  /** Returns the change to apply now; undefined if there is none. */
  const poll = async (): Promise<PolicyLoad | undefined> => {
    const files = await readFiles(path);
    const digest = digestOf(files);
    const isSettled = digest === seen;
    seen = digest;
    if (!isSettled || digest === taken) return undefined;
    taken = digest;
    return toLoad(path, files, 'stored', parse);
  };
  return {
    load: async () => {
      const files = await readFiles(path);
      taken = digestOf(files);
      seen = taken;
      return toLoad(path, files, 'stored', parse);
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

function digestOf(files: ReadFiles): string {
  return createHash('sha256').update(JSON.stringify(files)).digest('hex');
}

async function readFiles(path: string): Promise<ReadFiles> {
  try {
    const isDirectory = (await stat(path)).isDirectory();
    const paths = isDirectory ? (await policyNames(path)).map((name) => join(path, name)) : [path];
    if (paths.length === 0) return { problem: 'holds no .yaml, .yml or .json file' };
    if (paths.length > MAX_FILES) return { problem: `holds more than ${MAX_FILES} policy files` };
    const files: PolicyFile[] = [];
    for (const name of paths) {
      if ((await stat(name)).size > MAX_FILE_BYTES)
        return { problem: `${basename(name)} is larger than ${MAX_FILE_BYTES} bytes` };
      files.push({ name, text: await readFile(name, 'utf8') });
    }
    return { files };
  } catch (error) {
    // If a file vanished between listing and reading, the next poll tries again.
    return { problem: `cannot be read: ${error instanceof Error ? error.message : 'unknown error'}` };
  }
}

async function policyNames(directory: string): Promise<string[]> {
  const names = await readdir(directory);
  return names.filter((name) => !name.startsWith('.') && EXTENSIONS.has(extname(name))).sort();
}

async function toLoad(
  path: string,
  read: ReadFiles,
  age: PolicyAge,
  parse: PolicyParser,
): Promise<PolicyLoad> {
  const broken = (problem: string): PolicyLoad => ({
    kind: 'broken',
    problems: [fileProblem(path, problem)],
  });
  if ('problem' in read) return broken(read.problem);
  return parse(read.files, age).catch((error: unknown) =>
    broken(`cannot be parsed: ${error instanceof Error ? error.message : 'unknown error'}`),
  );
}
