// Finds and reads the policy files at user-supplied paths, and reports skipped entries.

import type { Dirent } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { abbreviateList } from '../../core/common/abbreviate-list.ts';
import { fileProblem, type SourceProblem } from '../../core/policy/policy-source.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { decodeText } from '../../lib/runtime/text-file.ts';
import { FileTexts, MAX_FILE_BYTES } from './file-texts.ts';
import { isPolicyFileName } from './policy-file-name.ts';
import type { PolicyFile } from './policy-yaml.ts';

/** Matches near-miss extensions, such as `a.YAML`, or `a.yaml.txt` from Notepad. */
const NEAR_EXTENSION = /\.(?:ya?ml|json)(?:\.txt|\s+)?$/i;

/** The maximum number of policy files, far more than any hand-written set has. */
const MAX_FILES = 1_000;
/** The size limit for standard input, which may contain all of a cluster's policies with their status. */
const MAX_INPUT_BYTES = 16 * MAX_FILE_BYTES;

const MAX_NAMES_SHOWN = 10;
const MAX_NAME_LENGTH = 255;

/** Display name for the path `-`. */
export const STANDARD_INPUT = '<stdin>';

/** The result of reading a set of policy paths. */
export type PolicyFiles = {
  readonly files: readonly PolicyFile[];
  /** Paths and files that could not be read. */
  readonly problems: readonly SourceProblem[];
  /** Warnings about skipped directory entries that the user may have intended as policies. */
  readonly leftOut: readonly string[];
};

type Listing = { readonly names: readonly string[]; readonly leftOut: readonly string[] };

/**
 * Reads the given files and the policy files in the given directories, without duplicates. `texts` caches earlier
 * reads. Never rejects.
 */
export async function readFiles(paths: readonly string[], texts = new FileTexts()): Promise<PolicyFiles> {
  const files = new Map<string, PolicyFile>();
  const problems: SourceProblem[] = [];
  const leftOut: string[] = [];
  for (const path of new Set(paths)) {
    // If a file vanished between listing and reading, the next poll tries again.
    const fail = (error: unknown): undefined => void problems.push(toProblem(path, error));
    const listing = await list(path).catch(fail);
    leftOut.push(...(listing?.leftOut ?? []));
    if (listing?.names.length === 0)
      problems.push(fileProblem(path, 'contains no .yaml, .yml or .json files'));
    for (const read of await texts.readAll(listing?.names ?? [])) {
      if (read.status === 'fulfilled') files.set(resolve(read.value.name), read.value);
      else fail(read.reason);
    }
  }
  texts.forgetOthers();
  return { files: [...files.values()], problems, leftOut };
}

/** Reads standard input to its end, as one file. Never rejects. */
export async function readStandardInput(): Promise<PolicyFiles> {
  const name = STANDARD_INPUT;
  const blocks: Buffer[] = [];
  let size = 0;
  try {
    for await (const block of process.stdin as AsyncIterable<Buffer>) {
      size += block.length;
      if (size > MAX_INPUT_BYTES) throw new RangeError(`is larger than ${MAX_INPUT_BYTES} bytes`);
      blocks.push(block);
    }
    return { files: [{ name, text: decodeText(Buffer.concat(blocks)) }], problems: [], leftOut: [] };
  } catch (error) {
    return { files: [], problems: [toProblem(name, error)], leftOut: [] };
  }
}

/** A RangeError comes from this module's size limits, so its message is used as is. */
function toProblem(path: string, error: unknown): SourceProblem {
  if (error instanceof RangeError) return fileProblem(path, error.message);
  return fileProblem(path, `cannot be read: ${error instanceof Error ? error.message : 'unknown error'}`);
}

async function list(path: string): Promise<Listing> {
  if (!(await stat(path)).isDirectory()) return { names: [path], leftOut: [] };
  const names: string[] = [];
  const folders: string[] = [];
  const misnamed: string[] = [];
  for (const entry of await readdir(path, { withFileTypes: true })) {
    const { name } = entry;
    if (name.startsWith('.')) continue;
    if (!entry.isDirectory() && isPolicyFileName(name)) names.push(name);
    else if (await isFolder(path, entry)) folders.push(`${name}/`);
    else if (NEAR_EXTENSION.test(name)) misnamed.push(name);
  }
  if (names.length > MAX_FILES) throw new RangeError(`contains more than ${MAX_FILES} policy files`);
  return {
    names: names.sort().map((name) => join(path, name)),
    leftOut: [
      ...describeLeftOut(path, misnamed, 'file names must end in .yaml, .yml or .json (lowercase)'),
      ...describeLeftOut(path, folders, 'subfolders are not read; pass each one as a separate path'),
    ],
  };
}

async function isFolder(directory: string, entry: Dirent): Promise<boolean> {
  const target = entry.isSymbolicLink() ? await stat(join(directory, entry.name)).catch(() => entry) : entry;
  return target.isDirectory();
}

function describeLeftOut(directory: string, names: readonly string[], reason: string): string[] {
  if (names.length === 0) return [];
  const printable = names.toSorted().map((name) => toPrintable(name, MAX_NAME_LENGTH));
  const list = abbreviateList(printable, MAX_NAMES_SHOWN);
  return [`${directory}: ${list} ${names.length === 1 ? 'was' : 'were'} skipped: ${reason}`];
}
