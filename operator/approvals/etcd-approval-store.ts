// Stores a control plane's approval requests in etcd, under /flyball/v1/approvals/:
//
//   books/NAMESPACE                    the requests of one namespace; an empty name is for cluster-wide budgets
//   calls/3f9a1c2e07/                  the whole call of an open request whose arguments are shortened
//   answers/001798222092000-3f9a1c2e07 one verdict, by time and request id. Written once, with its books/ entry.

import type { Approval } from '../../core/approvals/approval.ts';
import { type ApprovalList, type ApprovalStep, withoutEnded } from '../../core/approvals/approval-list.ts';
import { toExtraAmount } from '../../core/approvals/budget-question.ts';
import { parseApprovals } from '../../core/approvals/parse-approval.ts';
import { toRestorable } from '../../core/approvals/remembered.ts';
import type { ApprovalStore } from '../../lib/admin/approval-keeper.ts';
import { toPendingWrite } from '../budgets/budget-register.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { isAsRead, KEY_PREFIX, type Store, type StoreChange, type StoreEntry } from '../store/store.ts';

export const BOOKS = `${KEY_PREFIX}v1/approvals/books/`;
export const CALLS_PREFIX = `${KEY_PREFIX}v1/approvals/calls/`;
export const VERDICTS_PREFIX = `${KEY_PREFIX}v1/approvals/answers/`;

/** Terminates each name, so that no key is a prefix of another. */
const END = '/';

export class EtcdApprovalStore implements ApprovalStore {
  readonly #store: Store;
  #recent = new Map<string, { readonly revision: number; readonly list: ApprovalList }>();
  /**
   * The last pending update for each namespace. Updates are serialized, because concurrent ones would only conflict and
   * retry.
   */
  readonly #steps = new Map<string, Promise<unknown>>();

  constructor(store: Store) {
    this.#store = store;
  }

  /** Keeps `recent` up to date. Returns a function that stops the watch. */
  watch(): () => void {
    return this.#store.watch(BOOKS, ({ entries }) => {
      this.#recent = new Map(
        entries.map((entry) => {
          const known = this.#recent.get(nameOf(entry));
          const revision = entry.modRevision;
          return [nameOf(entry), known?.revision === revision ? known : { revision, list: toBook(entry) }];
        }),
      );
    });
  }

  recent(name: string): ApprovalList {
    return this.#recent.get(name)?.list ?? [];
  }

  /** Returns the open requests from the watch cache, each with the name of the record that holds it. */
  open(wallMs: number): [string, Approval][] {
    return [...this.#recent].flatMap(([name, { list }]) =>
      withoutEnded(list, wallMs)
        .filter(({ state }) => state === 'open')
        .map((approval): [string, Approval] => [name, approval]),
    );
  }

  update<Result>(name: string, step: (list: ApprovalList) => ApprovalStep<Result>): Promise<Result> {
    const run = (): Promise<Result> => this.#write(BOOKS + encodeURIComponent(name) + END, step);
    const done = (this.#steps.get(name) ?? Promise.resolve()).then(run, run).finally(() => {
      if (this.#steps.get(name) === done) this.#steps.delete(name);
    });
    this.#steps.set(name, done);
    return done;
  }

  async all(): Promise<ReadonlyMap<string, ApprovalList>> {
    const { entries } = await this.#store.read(BOOKS);
    return new Map(entries.map((entry) => [nameOf(entry), toBook(entry)]));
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

  /** Deletes finished requests, including their call arguments. */
  async sweep(wallMs: number): Promise<void> {
    for (const [name, { list }] of this.#recent)
      if (withoutEnded(list, wallMs) !== list)
        await this.update(name, (stored) => ({ list: withoutEnded(stored, wallMs), result: undefined }));
    // A call is saved after its request, so the requests are read last.
    const { entries } = await this.#store.read(CALLS_PREFIX);
    if (entries.length === 0) return;
    const open = [...(await this.all()).values()].flat().filter(({ state }) => state === 'open');
    const needed = new Set(open.map(({ id }) => callKeyOf(id)));
    for (const { key } of entries)
      if (!needed.has(key)) await this.#store.write([], [{ kind: 'delete', key }]);
  }

  async #write<Result>(key: string, step: (list: ApprovalList) => ApprovalStep<Result>): Promise<Result> {
    for (;;) {
      const [entry] = (await this.#store.read(key)).entries;
      const before = toBook(entry);
      const { list, result, answered } = step(before);
      if (list === before) return result;
      const change = toBookChange(key, list);
      const { kind } = await this.#store.write(
        [isAsRead(key, entry)],
        answered === undefined ? [change] : [change, ...toChanges(answered)],
      );
      if (kind === 'written') return result;
    }
  }
}

/**
 * Returns the writes that record a verdict. An approved top-up is queued in the same transaction. A verdict cannot be
 * resubmitted, so the top-up must not be lost if this replica dies.
 */
function toChanges(answered: Approval): StoreChange[] {
  const { answeredMs, id, state } = answered;
  const key = `${VERDICTS_PREFIX}${String(answeredMs).padStart(15, '0')}-${id}-${state}`;
  const extra = toExtraAmount(answered);
  return [
    { kind: 'put', key, value: JSON.stringify(answered) },
    { kind: 'delete', key: callKeyOf(id) },
    ...(extra ? [toPendingWrite(extra)] : []),
  ];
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

function toBook(entry: StoreEntry | undefined): ApprovalList {
  return parseApprovals(parseJsonMap(entry?.value ?? '').requests);
}

function nameOf({ key }: StoreEntry): string {
  return new URLSearchParams(`name=${key.slice(BOOKS.length, -END.length)}`).get('name') ?? '';
}
