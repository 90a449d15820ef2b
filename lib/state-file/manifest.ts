// The manifest of a state folder lists the files that belong to it, so that a first start differs from a lost file.
//
// Each entry is a small file in `manifest/`, so writers need no lock. It is written only after the content that it
// describes is on disk. An entry may therefore lag behind its file, or be missing, but it is never ahead.

import { closeSync, constants, openSync, readFileSync, statSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { quoted } from '../../core/stops/target-words.ts';
import { makeFolderSync } from '../runtime/make-folder.ts';
import { Problem } from '../runtime/problem.ts';

/** The subfolder of a state folder that has the entries. */
export const MANIFEST = 'manifest';

/** What a file is known to contain: `id` identifies its content, and `writes` counts the changes to it. */
export type FileMark = { readonly id: string; readonly writes: number };

/** The mark of a file whose loss was accepted. It matches any content, including none. */
export const ACCEPTED: FileMark = { id: 'accepted', writes: 0 };

/** Format 1. Every entry has the same length, so that one write replaces it, even on a full disk. */
const ENTRY = /^1 (?<id>\w+) (?<writes>\d+) *\n$/;
const ENTRY_BYTES = 64;

/** A file that belongs to a state folder is missing, damaged or replaced, so its records are unknown. */
export class LostFile extends Problem {
  /** What happened to the file, such as `is missing`. */
  readonly symptom: string;

  constructor({ path, folder }: ManifestEntry, symptom: string, cause?: unknown) {
    const fix = `restore the whole folder from a backup, or accept the loss with: flyball accept-loss --state ${quoted(folder)}`;
    super('UNAVAILABLE', `the state file ${path} ${symptom}; ${fix}`, cause);
    this.symptom = symptom;
  }
}

/** One file of a state folder, and its entry in the manifest. */
export class ManifestEntry {
  readonly folder: string;
  /** The path of the file itself. */
  readonly path: string;
  readonly #entryPath: string;

  /** `name` is the file's path within `folder`. */
  constructor(folder: string, name: string) {
    this.folder = folder;
    this.path = join(folder, name);
    this.#entryPath = join(folder, MANIFEST, name);
  }

  /** Returns the file's mark, or undefined if it has no readable entry. */
  read(): FileMark | undefined {
    const { id, writes } =
      ENTRY.exec(attempt(() => readFileSync(this.#entryPath, 'utf8')) ?? '')?.groups ?? {};
    if (id === undefined) return undefined;
    return id === ACCEPTED.id ? ACCEPTED : { id, writes: Number(writes) };
  }

  /**
   * Records the file's mark. Call it only when that content is on disk.
   * @throws Error from the file system if the write fails.
   */
  write({ id, writes }: FileMark): void {
    const open = (): number => openSync(this.#entryPath, constants.O_WRONLY | constants.O_CREAT, 0o600);
    let descriptor = attempt(open);
    if (descriptor === undefined) makeFolderSync(dirname(this.#entryPath));
    descriptor ??= open();
    try {
      writeSync(descriptor, `${`1 ${id} ${writes}`.padEnd(ENTRY_BYTES - 1)}\n`, 0);
    } finally {
      closeSync(descriptor);
    }
  }

  /**
   * Whether the file exists and is not empty. `mark` must have been read first, because another process may be creating
   * the file.
   *
   * @throws LostFile if it is missing or empty although it has a mark.
   */
  hasContent(mark = this.read()): boolean {
    const size = attempt(() => statSync(this.path).size);
    if (size !== undefined && size > 0) return true;
    if (mark === undefined || mark === ACCEPTED) return false;
    throw new LostFile(this, size === undefined ? 'is missing' : 'is empty');
  }
}
