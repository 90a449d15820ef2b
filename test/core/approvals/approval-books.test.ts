// The bounds on the approval requests of a namespace.

import { expect, it } from 'vitest';
import type { Approval } from '../../../core/approvals/approval.ts';
import { ApprovalBooks, MAX_KEPT, MAX_OPEN } from '../../../core/approvals/approval-books.ts';

let requests = 0;

function requestOf(fields: Partial<Approval> = {}): Approval {
  const id = String(++requests);
  const question = {
    namespace: 'a',
    agent: 'support',
    user: 'ann',
    policy: 'a/p',
    what: 'refund',
    digest: id,
    shown: '',
  };
  const progress = { askedMs: 0, untilMs: 9, by: '', answeredMs: 0, claim: '', isNotified: false };
  return { ...question, ...progress, id, subject: id, state: 'open', ...fields };
}

function add(books: ApprovalBooks, fields: Partial<Approval>): Approval {
  const request = requestOf(fields);
  books.set(request.subject, [request]);
  return request;
}

/** Opens requests until one is refused, and returns their number. */
function fill(books: ApprovalBooks, toFields: (at: number) => Partial<Approval>): number {
  let opened = 0;
  while (books.hasRoom(requestOf(toFields(opened)), 0)) add(books, toFields(opened++));
  return opened;
}

it.each([false, true])(
  'a user gets a quarter of the table, and leaves room for another (gateway: %s)',
  (isOfMember) => {
    const books = new ApprovalBooks();
    const agentOf = (at: number) => (isOfMember ? `agent-${at}` : 'support');
    expect(fill(books, (at) => ({ isOfMember, agent: agentOf(at) }))).toBe(MAX_OPEN / 4);
    expect(books.hasRoom(requestOf({ isOfMember, user: 'bob' }), 0)).toBe(true);
  },
);

it('an agent that invents users leaves room for other agents and namespaces', () => {
  const books = new ApprovalBooks();
  for (let at = 0; at < 3_600; at++) add(books, { user: `user-${at}` });
  expect(fill(books, (at) => ({ user: `late-${at}` }))).toBeLessThan(20);
  expect([{ agent: 'coder' }, { namespace: 'b' }].map((other) => books.hasRoom(requestOf(other), 0))).toEqual(
    [true, true],
  );
});

it('a long call counts by its length', () => {
  expect(fill(new ApprovalBooks(), () => ({ callLength: 150_000 }))).toBe(28);
});

it('a verdict makes room, and so does an expiry', () => {
  const books = new ApprovalBooks();
  const first = add(books, {});
  fill(books, () => ({}));
  expect(books.hasRoom(requestOf(), first.untilMs)).toBe(true);
  books.set(first.subject, [{ ...first, state: 'denied' }]);
  expect(books.hasRoom(requestOf(), 0)).toBe(true);
});

it('drops used approvals before any other verdict, and never an open request or a remembered approval', () => {
  const books = new ApprovalBooks();
  for (const fields of [
    {},
    { state: 'used', remember: 'always' },
    { state: 'used', namespace: 'b' },
  ] as const)
    add(books, fields);
  const oldest = add(books, { state: 'denied', answeredMs: 1 });
  const used = add(books, { state: 'used', answeredMs: 3 });
  for (let at = 2; at < MAX_KEPT; at++) add(books, { state: 'approved', answeredMs: 2 });
  expect(books.surplus(0)).toEqual([]);
  for (const state of ['denied', 'denied'] as const) add(books, { state, answeredMs: 4 });
  expect(books.surplus(0)).toEqual([used, oldest]);
});

it('finds a subject in the book of a whole namespace, and prefers the book that has its verdict', () => {
  const books = new ApprovalBooks();
  const [open, other] = [requestOf({ subject: 's' }), requestOf()];
  books.set('a', [other, open]);
  expect(['s', 'new'].map((subject) => books.nameFor(subject))).toEqual(['a', 'new']);
  books.set('s', [requestOf({ subject: 's', state: 'approved' })]);
  expect(books.nameFor('s')).toBe('s');
});
