// Saves the control plane's policies across restarts, so that a sidecar can start while no replica is reachable.
//
// Policies are enforced together with stops, labels and other data, which have their own files. The header lists those
// companions, so that a lost one can be told from one that never existed.

import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { CLEAN_ID } from '../../../core/call/call.ts';
import { parseJsonText } from '../../../core/common/json-text.ts';
import { isMap } from '../../../core/common/plain-value.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { isMissing } from '../../../lib/state-file/replace-file.ts';
import { SavedFile } from '../../../lib/state-file/saved-file.ts';
import { digestOf } from '../../../lib/wire/digest.ts';
import { readInteger } from '../../../lib/wire/field.ts';
import type { PolicyRevision } from '../../../lib/wire/policies-message.ts';

/** Previously active policies. `lineage` identifies the registry that they came from. */
export type SavedRevision = PolicyRevision & { readonly lineage: string };

/** `files` names the companions that were saved with the policies. It is undefined in a file of version 0.7 or earlier. */
export type ReadRevision = SavedRevision & { readonly files: readonly string[] | undefined };

/** The one companion that every version has always saved. */
export const STOPS_FILE = 'control-stops.json';

const FILE = 'control-policies.jsonl';
const FORMAT = 1;

type Companion = Pick<SavedFile, 'path' | 'content'>;

/** The file of saved policies. Only one process may use its folder. */
export class SavedPolicies {
  readonly path: string;
  readonly #log: Log;
  readonly #file: SavedFile;
  readonly #companions: readonly Companion[];
  /** What the file has, once its policies are active in this process. */
  #active: ReadRevision | undefined;

  constructor(folder: string, log: Log, companions: readonly Companion[]) {
    this.#companions = companions;
    this.path = join(folder, FILE);
    this.#log = log;
    this.#file = new SavedFile(this.path, 'policies', log);
  }

  /**
   * The policies that were last saved; undefined if there are none. An unusable file is logged and ignored. Never
   * rejects.
   */
  async read(): Promise<ReadRevision | undefined> {
    try {
      return parse(await readFile(this.path, 'utf8'));
    } catch (error) {
      if (!isMissing(error)) this.reportUnusable(error);
      return undefined;
    }
  }

  /** Returns the paths of the companions that were saved with these policies, but failed to resume. */
  findLost({ files }: ReadRevision): string[] {
    const wasSaved = ({ path, content }: Companion): boolean =>
      files?.includes(basename(path)) ?? (content === 'unusable' || basename(path) === STOPS_FILE);
    return this.#companions
      .filter((each) => each.content !== 'present' && wasSaved(each))
      .map(({ path }) => path);
  }

  /** Call it once the policies that were read are active. */
  resumed(policies: ReadRevision): void {
    this.#active = policies;
    this.listCompanions();
  }

  /** Updates the header if a companion has been saved for the first time, or is no longer needed. */
  listCompanions(): void {
    if (this.#active !== undefined && this.#active.files?.join() !== this.#files.join())
      this.save(this.#active);
  }

  /** Logs that the file is unusable. The next policies replace it. */
  reportUnusable(error: unknown): void {
    this.#log.warn('failed to load saved policies: ignoring them', { file: this.path, error });
  }

  /** Replaces the saved policies in the background. A failure is logged once, and the old file stays until a retry succeeds. */
  save(policies: SavedRevision): void {
    this.#active = { ...policies, files: this.#files };
    this.#file.keep(format(this.#active));
  }

  /** Resolves once all pending writes have finished. Never rejects. */
  close(): Promise<void> {
    return this.#file.close();
  }

  get #files(): string[] {
    return this.#companions.filter(({ content }) => content === 'present').map(({ path }) => basename(path));
  }
}

/** Writes a header line, and then each document as it was received. */
function format({ lineage, revision, documents, files }: ReadRevision): string {
  const head = { format: FORMAT, lineage, revision, digest: digestOf(documents), files };
  return [JSON.stringify(head), ...documents, ''].join('\n');
}

/** Parses the saved policies. Throws a Problem (INVALID) if the text was not written by `format`. */
function parse(text: string): ReadRevision {
  const [first = '', ...documents] = text.split('\n');
  const head = parseHead(first);
  if (head?.format !== FORMAT)
    throw new Problem('INVALID', `unsupported file format: expected format ${FORMAT}`);
  const { lineage, revision, digest } = head;
  const files = Array.isArray(head.files) ? head.files.map(String) : undefined;
  // The text must end with a line feed.
  if (documents.pop() !== '' || digest !== digestOf(documents))
    throw new Problem('INVALID', 'the file is corrupt');
  if (typeof lineage !== 'string' || !CLEAN_ID.test(lineage))
    throw new Problem('INVALID', 'the file does not specify a registry');
  return { lineage, revision: readInteger('revision', Number(revision), 1), documents, files };
}

function parseHead(line: string): Readonly<Record<string, unknown>> | undefined {
  const head = parseJsonText(line);
  return isMap(head) ? head : undefined;
}
