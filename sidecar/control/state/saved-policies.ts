// Saves the control plane's policies across restarts, so that a sidecar can start while no replica is reachable.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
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

const FILE = 'control-policies.jsonl';
const FORMAT = 1;

/** The file of saved policies. Only one process may use its folder. */
export class SavedPolicies {
  readonly path: string;
  readonly #log: Log;
  readonly #file: SavedFile;

  constructor(folder: string, log: Log) {
    this.path = join(folder, FILE);
    this.#log = log;
    this.#file = new SavedFile(this.path, 'policies', log);
  }

  /**
   * The policies that were last saved; undefined if there are none. An unusable file is logged and ignored. Never
   * rejects.
   */
  async read(): Promise<SavedRevision | undefined> {
    try {
      return parse(await readFile(this.path, 'utf8'));
    } catch (error) {
      if (!isMissing(error)) this.reportUnusable(error);
      return undefined;
    }
  }

  /** Logs that the file is unusable. The next policies replace it. */
  reportUnusable(error: unknown): void {
    this.#log.warn('failed to load saved policies: ignoring them', { file: this.path, error });
  }

  /** Replaces the saved policies in the background. A failure is logged once, and the old file stays. */
  save(policies: SavedRevision): void {
    this.#file.keep(format(policies));
  }

  /** Resolves once all pending writes have finished. Never rejects. */
  close(): Promise<void> {
    return this.#file.close();
  }
}

/** Writes a header line, and then each document as it was received. */
function format({ lineage, revision, documents }: SavedRevision): string {
  const head = { format: FORMAT, lineage, revision, digest: digestOf(documents) };
  return [JSON.stringify(head), ...documents, ''].join('\n');
}

/** Parses the saved policies. Throws a Problem (INVALID) if the text was not written by `format`. */
function parse(text: string): SavedRevision {
  const [first = '', ...documents] = text.split('\n');
  const head = parseHead(first);
  if (head?.format !== FORMAT)
    throw new Problem('INVALID', `unsupported file format: expected format ${FORMAT}`);
  const { lineage, revision, digest } = head;
  // The text must end with a line feed.
  if (documents.pop() !== '' || digest !== digestOf(documents))
    throw new Problem('INVALID', 'the file is corrupt');
  if (typeof lineage !== 'string' || !CLEAN_ID.test(lineage))
    throw new Problem('INVALID', 'the file does not specify a registry');
  return { lineage, revision: readInteger('revision', Number(revision), 1), documents };
}

function parseHead(line: string): Readonly<Record<string, unknown>> | undefined {
  const head = parseJsonText(line);
  return isMap(head) ? head : undefined;
}
