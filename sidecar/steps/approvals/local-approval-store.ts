// Stores the approval requests of a standalone process. They are kept in memory, because an agent that runs as the same
// user could write to a file.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Approval } from '../../../core/approvals/approval.ts';
import type { ApprovalList, ApprovalStep } from '../../../core/approvals/approval-list.ts';
import { parseApprovals } from '../../../core/approvals/parse-approval.ts';
import type { ApprovalStore } from '../../../lib/admin/approval-keeper.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { appendLines, parseJsonLines } from '../../../lib/state-file/json-lines.ts';

const RECORD = 'approvals.jsonl';

/**
 * Returns every verdict that this user's processes recorded in the state folder, oldest first. These records are only a
 * history, and grant no approval. Never rejects.
 */
export async function readVerdicts(folder: string | undefined): Promise<Approval[]> {
  const text = folder === undefined ? '' : await readFile(join(folder, RECORD), 'utf8').catch(() => '');
  return parseApprovals(parseJsonLines(text));
}

export class LocalApprovalStore implements ApprovalStore {
  readonly #store = new Map<string, ApprovalList>();
  readonly #folder: string | undefined;
  readonly #log: Pick<Log, 'warn'>;

  /** `folder` is the user's state folder. If undefined, verdicts are not recorded. */
  constructor(folder: string | undefined, log: Pick<Log, 'warn'>) {
    this.#folder = folder;
    this.#log = log;
  }

  async update<Result>(name: string, step: (list: ApprovalList) => ApprovalStep<Result>): Promise<Result> {
    const { list, result, answered } = step(this.recent(name));
    this.#store.set(name, list);
    if (answered !== undefined && this.#folder !== undefined)
      await this.#record(join(this.#folder, RECORD), answered);
    return result;
  }

  recent(name: string): ApprovalList {
    return this.#store.get(name) ?? [];
  }

  async all(): Promise<ReadonlyMap<string, ApprovalList>> {
    return this.#store;
  }

  history(): Promise<readonly Approval[]> {
    return readVerdicts(this.#folder);
  }

  async #record(file: string, answered: Approval): Promise<void> {
    try {
      // A crash may have left an unterminated line.
      await appendLines(file, `\n${JSON.stringify(answered)}\n`, { flush: false });
    } catch (error) {
      this.#log.warn('failed to record the verdict on an approval request', { file, error });
    }
  }
}
