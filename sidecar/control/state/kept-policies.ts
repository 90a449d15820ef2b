// The policies of a control plane, as they outlive the process: with them a sidecar starts while no replica can be reached.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CLEAN_ID } from '../../../core/call/call.ts';
import { isMap } from '../../../core/common/plain-value.ts';
import type { Log } from '../../../runtime/log.ts';
import { Problem } from '../../../runtime/problem.ts';
import { digestOf } from '../../../wire/digest.ts';
import { readWhole } from '../../../wire/field.ts';
import type { PolicyRevision } from '../../../wire/policies-message.ts';
import { KeptFile } from '../../state-file/kept-file.ts';
import { isMissing } from '../../state-file/replace-file.ts';

/** Policies that were in force, and the registry that they are of. */
export type KeptRevision = PolicyRevision & { readonly lineage: string };

const FILE = 'control-policies.jsonl';
const FORMAT = 1;

/** The file in a folder that one process has to itself. */
export class KeptPolicies {
  readonly path: string;
  readonly #log: Log;
  readonly #file: KeptFile;

  constructor(folder: string, log: Log) {
    this.path = join(folder, FILE);
    this.#log = log;
    this.#file = new KeptFile(this.path, 'policies', log);
  }

  /** What was kept last; undefined where there is nothing, or nothing that can be used: then the log says why. Never rejects. */
  async read(): Promise<KeptRevision | undefined> {
    try {
      return parse(await readFile(this.path, 'utf8'));
    } catch (error) {
      if (!isMissing(error)) this.reportUnusable(error);
      return undefined;
    }
  }

  /** Says that the file is of no use. The next policies replace it. */
  reportUnusable(error: unknown): void {
    this.#log.warn('kept policies cannot be used and are ignored', { file: this.path, error });
  }

  /** Keeps these in place of all others, in a moment. Where that fails the log says it once, and what was kept before stays. */
  keep(policies: KeptRevision): void {
    this.#file.keep(format(policies));
  }

  /** Resolves once nothing is left to write. Never rejects. */
  close(): Promise<void> {
    return this.#file.close();
  }
}

/** A line that says what it is, and then each document as it came. */
function format({ lineage, revision, documents }: KeptRevision): string {
  const head = { format: FORMAT, lineage, revision, digest: digestOf(documents) };
  return [JSON.stringify(head), ...documents, ''].join('\n');
}

/** Throws a Problem (INVALID) for anything that `format` did not write. */
function parse(text: string): KeptRevision {
  const [first = '', ...documents] = text.split('\n');
  const head = parseHead(first);
  if (head?.format !== FORMAT) throw new Problem('INVALID', `it is no file of format ${FORMAT}`);
  const { lineage, revision, digest } = head;
  // Behind the last line feed there is nothing.
  if (documents.pop() !== '' || digest !== digestOf(documents)) throw new Problem('INVALID', 'it is damaged');
  if (typeof lineage !== 'string' || !CLEAN_ID.test(lineage))
    throw new Problem('INVALID', 'it names no registry');
  return { lineage, revision: readWhole('revision', Number(revision), 1), documents };
}

function parseHead(line: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const head: unknown = JSON.parse(line);
    return isMap(head) ? head : undefined;
  } catch {
    return undefined;
  }
}
