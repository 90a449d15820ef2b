// Stores a control plane's approval requests in etcd, under /flyball/v1/approvals/:
//
//   books/NAME/                        one book of requests: see core/approvals/approval-books.ts
//   calls/3f9a1c2e07/                  the whole call of an open request whose arguments are shortened
//   answers/001798222092000-3f9a1c2e07 one verdict, by time and request id. Written once, with its books/ entry.
//   outbox/001798222092000-3f9a1c2e07  a verdict or an expiry that the webhook has not accepted yet. Written likewise.

import { type Approval, withoutArguments } from '../../core/approvals/approval.ts';
import { ApprovalBooks, type KnownBooks } from '../../core/approvals/approval-books.ts';
import type { ApprovalList, ApprovalStep } from '../../core/approvals/approval-list.ts';
import { toExtraAmount } from '../../core/approvals/budget-question.ts';
import { parseApprovals } from '../../core/approvals/parse-approval.ts';
import { toRestorable } from '../../core/approvals/remembered.ts';
import type { ApprovalStore } from '../../lib/admin/approval-keeper.ts';
import { toPendingWrite } from '../budgets/budget-register.ts';
import { parseJsonMap } from '../store/json-map.ts';
import {
  deleteUnchanged,
  isAsRead,
  KEY_PREFIX,
  type Store,
  type StoreChange,
  type StoreEntry,
  type StoreUpdate,
} from '../store/store.ts';

export const BOOKS = `${KEY_PREFIX}v1/approvals/books/`;
export const CALLS_PREFIX = `${KEY_PREFIX}v1/approvals/calls/`;
export const VERDICTS_PREFIX = `${KEY_PREFIX}v1/approvals/answers/`;
export const OUTBOX_PREFIX = `${KEY_PREFIX}v1/approvals/outbox/`;

/** Terminates each name, so that no key is a prefix of another. */
const END = '/';

export class EtcdApprovalStore implements ApprovalStore {
  /** Whether a webhook is told of a request's verdict. */
  isAnnounced: (request: Approval) => boolean = () => false;
  readonly #store: Store;
  /** The cached books; undefined until the watch has reported them. */
  #books: ApprovalBooks | undefined;
  #watchedRevision = 0;
  /** The revisions of this replica's writes that are cached, and that the watch has not reached yet. */
  readonly #ahead = new Map<string, number>();
  /** The last pending update for each book. Updates are serialized, because concurrent ones would only conflict and retry. */
  readonly #steps = new Map<string, Promise<unknown>>();
  /** The read of all books that is in progress, and the one that later callers share. */
  #reading: Promise<unknown> = Promise.resolve();
  #nextReading: Promise<KnownBooks> | undefined;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Keeps the cache up to date. Returns a function that stops the watch. */
  watch(): () => void {
    return this.#store.watchUpdates(BOOKS, (update) => this.#apply(update));
  }

  /** Returns the cached open requests. */
  open(wallMs: number): ApprovalList {
    return this.#books?.open(wallMs) ?? [];
  }

  async recent(): Promise<KnownBooks> {
    return this.#books === undefined || this.#store.health.kind === 'silent' ? this.current() : this.#books;
  }

  current(): Promise<KnownBooks> {
    this.#nextReading ??= this.#reading.then(async () => {
      const reading = this.#store.read(BOOKS);
      [this.#reading, this.#nextReading] = [reading.catch(() => undefined), undefined];
      return toBooks((await reading).entries);
    });
    return this.#nextReading;
  }

  update<Result>(name: string, step: (list: ApprovalList) => ApprovalStep<Result>): Promise<Result> {
    const run = (): Promise<Result> => this.#write(name, step);
    const done = (this.#steps.get(name) ?? Promise.resolve()).then(run, run).finally(() => {
      if (this.#steps.get(name) === done) this.#steps.delete(name);
    });
    this.#steps.set(name, done);
    return done;
  }

  /** Records that the webhook has accepted an open request. */
  async markNotified({ id }: Approval): Promise<void> {
    for (const name of (await this.recent()).namesOf((each) => each.id === id))
      await this.update(name, (list) => ({
        list: list.map((each) => (each.id === id ? { ...each, isNotified: true } : each)),
        result: undefined,
      }));
  }

  async history(): Promise<readonly Approval[]> {
    const { entries } = await this.#store.read(VERDICTS_PREFIX);
    return parseApprovals(entries.map(({ value }) => parseJsonMap(value)));
  }

  async saveCall(id: string, toWholeCall: () => string): Promise<void> {
    const key = callKeyOf(id);
    await this.#store.write([{ kind: 'absent', key }], [{ kind: 'put', key, value: toWholeCall() }]);
  }

  async readCall(id: string): Promise<string | undefined> {
    return (await this.#store.read(callKeyOf(id))).entries[0]?.value;
  }

  /** Deletes the whole calls of requests that are no longer open. */
  async sweepCalls(wallMs: number): Promise<void> {
    const { entries } = await this.#store.read(CALLS_PREFIX);
    const unneededBy = (open: ApprovalList): StoreEntry[] => {
      const needed = new Set(open.map(({ id }) => callKeyOf(id)));
      return entries.filter(({ key }) => !needed.has(key));
    };
    if (unneededBy(this.open(wallMs)).length === 0) return;
    // A call is saved after its request, so the requests are read last.
    await deleteUnchanged(this.#store, unneededBy((await this.current()).open(wallMs)));
  }

  async #write<Result>(name: string, step: (list: ApprovalList) => ApprovalStep<Result>): Promise<Result> {
    const key = BOOKS + encodeURIComponent(name) + END;
    for (;;) {
      const [entry] = (await this.#store.read(key)).entries;
      const before = toBook(entry);
      const next = step(before);
      const { list, result } = next;
      if (list === before) return result;
      const written = await this.#store.write(
        [isAsRead(key, entry)],
        [toBookChange(key, list), ...this.#toRecords(next)],
      );
      if (written.kind === 'conflict') continue;
      if (this.#books !== undefined && written.revision > this.#watchedRevision) {
        this.#ahead.set(name, written.revision);
        this.#books.set(name, list);
      }
      return result;
    }
  }

  /** Returns the writes that record the verdict and the expiries of a step. */
  #toRecords({ answered, expired = [] }: ApprovalStep<unknown>): StoreChange[] {
    const isWithdrawal = answered?.remember !== undefined && answered.state === 'denied';
    const announced = [...expired, ...(answered && !isWithdrawal ? [answered] : [])].filter(this.isAnnounced);
    return [
      ...(answered === undefined ? [] : toChanges(answered)),
      ...announced.map((each) => toVerdictWrite(OUTBOX_PREFIX, withoutArguments(each))),
    ];
  }

  #apply({ revision, isComplete, entries, deleted }: StoreUpdate): void {
    this.#watchedRevision = revision;
    for (const [name, written] of this.#ahead)
      if (isComplete || written <= revision) this.#ahead.delete(name);
    const books = isComplete || this.#books === undefined ? new ApprovalBooks() : this.#books;
    this.#books = books;
    for (const { key, value } of [...entries, ...deleted.map((key) => ({ key, value: '' }))])
      if (!this.#ahead.has(nameOf(key))) books.set(nameOf(key), toBook({ value }));
  }
}

/**
 * Returns the writes that record a verdict. An approved top-up is queued in the same transaction. A verdict cannot be
 * resubmitted, so the top-up must not be lost if this replica dies.
 */
function toChanges(answered: Approval): StoreChange[] {
  const extra = toExtraAmount(answered);
  return [
    toVerdictWrite(VERDICTS_PREFIX, answered),
    { kind: 'delete', key: callKeyOf(answered.id) },
    ...(extra ? [toPendingWrite(extra)] : []),
  ];
}

function toVerdictWrite(prefix: string, decided: Approval): StoreChange {
  const { answeredMs, id, state } = decided;
  const key = `${prefix}${String(answeredMs).padStart(15, '0')}-${id}-${state}`;
  return { kind: 'put', key, value: JSON.stringify(decided) };
}

function callKeyOf(id: string): string {
  return CALLS_PREFIX + id + END;
}

/** Returns the write that leaves only the remembered approvals in a book, except for the `withdrawn` ids. */
export function toRestoredBook(book: StoreEntry, withdrawn: ReadonlySet<string> = new Set()): StoreChange {
  const kept = toRestorable(toBook(book)).filter(({ id }) => !withdrawn.has(id));
  return toBookChange(book.key, kept);
}

function toBookChange(key: string, list: ApprovalList): StoreChange {
  return list.length === 0
    ? { kind: 'delete', key }
    : { kind: 'put', key, value: JSON.stringify({ requests: list }) };
}

function toBooks(entries: readonly StoreEntry[]): ApprovalBooks {
  const books = new ApprovalBooks();
  for (const entry of entries) books.set(nameOf(entry.key), toBook(entry));
  return books;
}

function toBook(entry: Pick<StoreEntry, 'value'> | undefined): ApprovalList {
  return parseApprovals(parseJsonMap(entry?.value ?? '').requests);
}

function nameOf(key: string): string {
  return new URLSearchParams(`name=${key.slice(BOOKS.length, -END.length)}`).get('name') ?? '';
}
