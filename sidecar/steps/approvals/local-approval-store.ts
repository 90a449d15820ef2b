// Stores the approval requests of a standalone process. They are kept in memory, because an agent that runs as the same
// user could write to a file. Only trusted addresses are saved. A process reads them once, when it starts, so an agent
// cannot add one to its own run. It notices a deleted file at once.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Approval } from '../../../core/approvals/approval.ts';
import { ApprovalBooks, type KnownBooks } from '../../../core/approvals/approval-books.ts';
import type { ApprovalList, ApprovalStep } from '../../../core/approvals/approval-list.ts';
import { parseApprovals } from '../../../core/approvals/parse-approval.ts';
import type { ApprovalStore } from '../../../lib/admin/approval-keeper.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { appendLines, parseJsonLines } from '../../../lib/state-file/json-lines.ts';
import { TrustFiles } from './trust-files.ts';

const RECORD = 'approvals.jsonl';

/**
 * Returns every verdict that was recorded in the state folder, oldest first. These records are only a
 * history, and grant no approval. Never rejects.
 */
export async function readVerdicts(folder: string | undefined): Promise<Approval[]> {
  const text = folder === undefined ? '' : await readFile(join(folder, RECORD), 'utf8').catch(() => '');
  return parseApprovals(parseJsonLines(text));
}

export class LocalApprovalStore implements ApprovalStore {
  readonly #books = new ApprovalBooks();
  readonly #folder: string | undefined;
  readonly #log: Pick<Log, 'warn'>;
  readonly #files: TrustFiles | undefined;
  /** The whole calls of open requests, by id. */
  readonly #calls = new Map<string, string>();
  /** The ids of the approvals that have a file. */
  readonly #saved = new Set<string>();

  /** `folder` is a state folder. If undefined, verdicts are not recorded. */
  constructor(folder: string | undefined, log: Pick<Log, 'warn'>) {
    this.#folder = folder;
    this.#log = log;
    this.#files = folder === undefined ? undefined : new TrustFiles(folder);
    for (const approval of this.#files?.read() ?? []) {
      this.#books.set(approval.subject, [...this.#books.get(approval.subject), approval]);
      this.#saved.add(approval.id);
    }
  }

  async update<Result>(name: string, step: (list: ApprovalList) => ApprovalStep<Result>): Promise<Result> {
    this.#forgetWithdrawn();
    const before = this.#books.get(name);
    const { list, result, answered } = step(before);
    for (const { id } of before)
      if (this.#saved.has(id) && !list.some((each) => each.id === id)) this.#delete(id);
    for (const { id } of before)
      if (!list.some((each) => each.id === id && each.state === 'open')) this.#calls.delete(id);
    this.#books.set(name, list);
    if (answered?.remember === 'always' && answered.state === 'approved') this.#save(answered);
    if (answered !== undefined && this.#folder !== undefined)
      await this.#record(join(this.#folder, RECORD), answered);
    return result;
  }

  /** The requests without a verdict. */
  open(wallMs: number): ApprovalList {
    return this.#books.open(wallMs);
  }

  async recent(): Promise<KnownBooks> {
    this.#forgetWithdrawn();
    return this.#books;
  }

  current(): Promise<KnownBooks> {
    return this.recent();
  }

  history(): Promise<readonly Approval[]> {
    return readVerdicts(this.#folder);
  }

  async saveCall(id: string, toWholeCall: () => string): Promise<void> {
    this.#calls.getOrInsertComputed(id, toWholeCall);
  }

  async readCall(id: string): Promise<string | undefined> {
    return this.#calls.get(id);
  }

  /** Removes the approvals whose files another process has deleted. */
  #forgetWithdrawn(): void {
    if (this.#saved.size === 0) return;
    const gone = this.#saved.difference(new Set(this.#files?.ids()));
    if (gone.size === 0) return;
    for (const name of this.#books.namesOf(({ id }) => gone.has(id)))
      this.#books.set(
        name,
        this.#books.get(name).filter(({ id }) => !gone.has(id)),
      );
    for (const id of gone) this.#saved.delete(id);
  }

  #save(approval: Approval): void {
    if (this.#files === undefined) return;
    try {
      this.#files.save(approval);
      this.#saved.add(approval.id);
    } catch (error) {
      this.#log.warn('failed to save a trusted address, so only this process trusts it', { error });
    }
  }

  #delete(id: string): void {
    this.#files?.delete(id);
    this.#saved.delete(id);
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
