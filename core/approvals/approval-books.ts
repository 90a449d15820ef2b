// The approval requests that one process knows. They are stored in books, each of which changes in one transaction. A new
// request gets the book of its subject, so that no transaction grows with the number of users. A book may also hold several
// subjects.

import { freeForBorrower, freeForCaller } from '../common/caller-share.ts';
import type { Approval, Question } from './approval.ts';
import { type ApprovalList, withoutEnded } from './approval-list.ts';

/** Maximum number of open requests per namespace. One user gets a quarter of them, and one agent 88 %. */
export const MAX_OPEN = 4_096;

/** A request counts once more toward `MAX_OPEN` for each this many characters of its whole call. */
const CHARACTERS_PER_REQUEST = 4_096;

/** Maximum number of decided requests that a namespace keeps until they expire, apart from remembered approvals. */
export const MAX_KEPT = 32_768;

/** The books, without the means to change them. */
export type KnownBooks = Omit<ApprovalBooks, 'set'>;

export class ApprovalBooks {
  readonly #lists = new Map<string, ApprovalList>();
  /** The names of the books that have a request with a key of `keysOf`. */
  readonly #names = new Map<string, Set<string>>();

  /** Replaces a book. An empty list deletes it. */
  set(name: string, list: ApprovalList): void {
    for (const key of this.get(name).flatMap(keysOf)) {
      const names = this.#names.get(key);
      names?.delete(name);
      if (names?.size === 0) this.#names.delete(key);
    }
    for (const key of list.flatMap(keysOf)) this.#names.getOrInsert(key, new Set()).add(name);
    if (list.length === 0) this.#lists.delete(name);
    else this.#lists.set(name, list);
  }

  get(name: string): ApprovalList {
    return this.#lists.get(name) ?? [];
  }

  /** Returns every request, including those that have ended. */
  requests(): Approval[] {
    return [...this.#lists.values()].flat();
  }

  /** Returns the requests that can still get their first verdict. */
  open(wallMs: number): ApprovalList {
    const open = this.#namesWith(OPEN).flatMap((name) =>
      this.get(name).filter(({ state }) => state === 'open'),
    );
    return withoutEnded(open, wallMs);
  }

  /** Returns the names of the books that have a matching request. */
  namesOf(matches: (request: Approval) => boolean): string[] {
    return [...this.#lists].filter(([, list]) => list.some(matches)).map(([name]) => name);
  }

  /** Returns the name of the book that decides on a subject. If several have it, one with a verdict takes precedence. */
  nameFor(subject: string): string {
    const names = this.#namesWith(subject);
    const isDecided = (each: Approval): boolean =>
      each.subject === subject && (each.state === 'approved' || each.state === 'denied');
    return names.find((name) => this.get(name).some(isDecided)) ?? names[0] ?? subject;
  }

  /** Returns the names of the books with a remembered approval that may allow this call. */
  namesRemembering(question: Question): string[] {
    return [...new Set(rememberedKeysOf(question).flatMap((key) => this.#namesWith(key)))];
  }

  /** Whether a request may be opened without taking the share of another user or agent. */
  hasRoom(request: Approval, wallMs: number): boolean {
    const open = this.open(wallMs).filter(({ namespace }) => namespace === request.namespace);
    const free = MAX_OPEN - sizeOf(open);
    const ofUser = open.filter(({ user }) => user === request.user);
    // A gateway's callers choose their own agent names, whereas any other agent may choose the names of its users.
    if (request.isOfMember) return freeForCaller(free, sizeOf(ofUser)) >= sizeOf([request]);
    const isOfAgent = ({ agent }: Approval): boolean => agent === request.agent;
    const share = Math.min(
      freeForCaller(free, sizeOf(ofUser.filter(isOfAgent))),
      freeForBorrower(free, sizeOf(open.filter(isOfAgent)), MAX_OPEN),
    );
    return share >= sizeOf([request]);
  }

  /** Returns the decided requests that exceed `MAX_KEPT`: those that a call has used, oldest first, and then the others. */
  surplus(wallMs: number): Approval[] {
    const decided = withoutEnded(this.requests(), wallMs).filter(
      ({ state, remember }) => state !== 'open' && remember === undefined,
    );
    const rankOf = ({ state }: Approval): number => Number(state !== 'used');
    return [...Map.groupBy(decided, ({ namespace }) => namespace).values()]
      .filter(({ length }) => length > MAX_KEPT)
      .flatMap((kept) =>
        kept.sort((a, b) => rankOf(a) - rankOf(b) || a.answeredMs - b.answeredMs).slice(0, -MAX_KEPT),
      );
  }

  #namesWith(key: string): string[] {
    return [...(this.#names.get(key) ?? [])];
  }
}

/** No subject has this form. */
const OPEN = '(open)';

function keysOf(request: Approval): string[] {
  return [
    request.subject,
    ...(request.state === 'open' ? [OPEN] : []),
    ...(request.remember === undefined ? [] : rememberedKeysOf(request)),
  ];
}

function rememberedKeysOf({ namespace, agent, user, repeatKey, addresses = [] }: Question): string[] {
  return [repeatKey ?? [], addresses].flat().map((each) => JSON.stringify([namespace, agent, user, each]));
}

function sizeOf(requests: ApprovalList): number {
  return requests.reduce(
    (sum, { callLength = 0 }) => sum + 1 + Math.floor(callLength / CHARACTERS_PER_REQUEST),
    0,
  );
}
