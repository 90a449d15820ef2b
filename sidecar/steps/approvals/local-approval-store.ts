// Stores the approval requests of a standalone process. They are kept in memory, because an agent that runs as the same
// user could write to a file. Only trusted addresses are saved. A process trusts the files that exist when it starts.
// A later file needs a signature (trust-keys.ts), so an agent cannot add one to its own run. A deleted file is noticed at
// once.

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
import type { TrustKeys } from './trust-keys.ts';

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
  /** The ids of all files that were ever read or written, so that a withdrawn approval cannot be put back. */
  readonly #seen = new Set<string>();
  readonly #keys: TrustKeys | undefined;

  /** `folder` is a state folder. If undefined, verdicts are not recorded. Without `keys`, new files are ignored. */
  constructor(folder: string | undefined, log: Pick<Log, 'warn'>, keys?: TrustKeys) {
    this.#keys = keys;
    this.#folder = folder;
    this.#log = log;
    this.#files = folder === undefined ? undefined : new TrustFiles(folder);
    for (const approval of this.#files?.read() ?? []) this.#add(approval);
  }

  async update<Result>(name: string, step: (list: ApprovalList) => ApprovalStep<Result>): Promise<Result> {
    this.#followFiles();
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
    this.#followFiles();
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

  /** Applies what other processes have saved and withdrawn. */
  #followFiles(): void {
    const ids = new Set(this.#files?.ids());
    this.#forget(this.#saved.difference(ids));
    for (const id of ids.difference(this.#seen)) {
      this.#seen.add(id);
      const found = this.#files?.readSigned(id);
      if (found && this.#keys?.accepts(found.approval, found.signature)) this.#add(found.approval);
    }
  }

  #add(approval: Approval): void {
    this.#books.set(approval.subject, [...this.#books.get(approval.subject), approval]);
    this.#saved.add(approval.id);
    this.#seen.add(approval.id);
  }

  #forget(gone: ReadonlySet<string>): void {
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
      this.#seen.add(approval.id);
      this.#files.save(approval, this.#keys?.sign(approval));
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
