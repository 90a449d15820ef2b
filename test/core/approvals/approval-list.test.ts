// Invariants of approval requests.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  DEFERRED_REQUEST_MS,
  type Question,
  REQUEST_MS,
  type RememberScope,
} from '../../../core/approvals/approval.ts';
import {
  type ApprovalList,
  ARRIVAL_MS,
  applyVerdict,
  consult,
  expire,
  MAX_REPEATS,
  releaseApproval,
  withoutEnded,
} from '../../../core/approvals/approval-list.ts';
import { parseApprovals } from '../../../core/approvals/parse-approval.ts';

const CALL: Question = {
  namespace: 'a',
  agent: 'coder',
  user: 'ann',
  policy: 'a/p',
  what: 'the tool pay',
  digest: 'd',
  shown: '{"amount":500}',
};

const TO_ACME: Question = { ...CALL, addresses: ['acme.org'], isOnlyAddresses: true };

const budgetUntil = (endMs: number | undefined): Question => ({
  ...CALL,
  shown: '',
  budget: { rule: 'r', key: [], payer: '', unit: 'USD', amount: 1_000_000, endMs },
});

/** An approval list and a clock. Requests have the ids 1, 2, and so on. */
class Keeper {
  list: ApprovalList = [];
  wallMs = 0;
  #opened = 0;

  consult(claim: string, question = CALL, subject = 's'): string {
    const id = String(this.#opened + 1);
    const { list, result } = consult(
      this.list,
      { question, subject, claim, id, remembered: [], admit: (request) => request },
      this.wallMs,
    );
    if (result.id === id) this.#opened += 1;
    this.list = list;
    return `${result.kind} ${result.id}`;
  }

  answer(id: string, isYes: boolean, amount?: string) {
    const { list, result } = applyVerdict(this.list, { id, isYes, by: 'bob', amount }, this.wallMs);
    this.list = list;
    return result;
  }
}

it('identical approval requests are merged, and only one call gets the approval, even if that call retries', () => {
  const keeper = new Keeper();
  expect([keeper.consult('a'), keeper.consult('b')]).toEqual(['open 1', 'open 1']);
  keeper.answer('1', true);
  expect(['b', 'a', 'b'].map((claim) => keeper.consult(claim))).toEqual(['yes 1', 'open 2', 'yes 1']);
});

it('never allows more calls than were approved, in any order of events', async () => {
  const event = fc.tuple(fc.constantFrom('consult', 'giveBack', 'yes', 'no'), fc.integer({ min: 1, max: 4 }));
  await fc.assert(
    fc.property(fc.array(event, { size: 'large' }), (events) => {
      const keeper = new Keeper();
      const holders = new Map<string, string>();
      const lastAnswers = new Map<string, boolean>();
      const say = (id: string, isYes: boolean) =>
        keeper.answer(id, isYes).outcome === 'done' && lastAnswers.set(id, isYes);
      const steps = {
        yes: (id: string) => say(id, true),
        no: (id: string) => say(id, false),
        consult: (claim: string) => {
          const [verdict, id = ''] = keeper.consult(claim).split(' ');
          if (verdict === 'yes') holders.set(claim, id);
        },
        giveBack: (claim: string) => {
          keeper.list = releaseApproval(keeper.list, claim);
          holders.delete(claim);
        },
      };
      return events.every(([kind, number]) => {
        steps[kind](String(number));
        const ids = [...holders.values()];
        return new Set(ids).size === ids.length && ids.every((id) => lastAnswers.get(id));
      });
    }),
  );
});

it('a verdict can be changed until an approval is used', () => {
  const keeper = new Keeper();
  keeper.consult('a');
  keeper.answer('1', true);
  keeper.answer('1', false);
  expect([keeper.consult('a'), keeper.answer('1', false).outcome]).toEqual(['no 1', 'unchanged']);
  keeper.answer('1', true);
  expect([keeper.consult('a'), keeper.answer('1', false).outcome]).toEqual(['yes 1', 'used']);
});

it("a verdict removes the call's arguments from the stored approval list, which remains parseable", () => {
  const keeper = new Keeper();
  keeper.consult('a');
  keeper.answer('1', false);
  expect(parseApprovals(JSON.parse(JSON.stringify([...keeper.list, { id: 7 }])))).toEqual(keeper.list);
  expect(JSON.stringify(keeper.list)).not.toContain('500');
});

it('a request and its verdict expire 24 hours after creation', () => {
  const keeper = new Keeper();
  keeper.consult('a');
  keeper.wallMs = REQUEST_MS - 1;
  keeper.answer('1', true);
  keeper.wallMs = REQUEST_MS;
  expect([keeper.answer('1', true).outcome, keeper.consult('a')]).toEqual(['unknown', 'open 2']);
});

it('a budget request expires with its period', () => {
  const keeper = new Keeper();
  keeper.consult('a', budgetUntil(10));
  keeper.wallMs = 10;
  expect(keeper.answer('1', true).outcome).toBe('unknown');
});

it.each([
  [5 * REQUEST_MS, 5 * REQUEST_MS],
  [undefined, REQUEST_MS],
])('a rejected budget request (period end: %s) stays rejected until %s', (endMs, untilMs) => {
  const keeper = new Keeper();
  keeper.consult('a', budgetUntil(endMs));
  keeper.answer('1', false);
  keeper.wallMs = untilMs - 1;
  expect(keeper.consult('a', budgetUntil(endMs))).toBe('no 1');
  keeper.wallMs = untilMs;
  expect(keeper.consult('a', budgetUntil(undefined))).toBe('open 2');
});

it('one budget approval covers all waiting calls, and no new request is opened while the top-up is pending', () => {
  const keeper = new Keeper();
  const question = budgetUntil(undefined);
  keeper.consult('a', question);
  expect(keeper.answer('1', true, '2.50')).toMatchObject({ approval: { budget: { amount: 2_500_000 } } });
  expect(keeper.answer('1', true).outcome).toBe('used');
  keeper.list = releaseApproval(keeper.list, '');
  expect([keeper.consult('a', question), keeper.consult('b', question)]).toEqual(['yes 1', 'yes 1']);
  keeper.wallMs = ARRIVAL_MS;
  expect(keeper.consult('a', question)).toBe('open 2');
});

it.each([
  [CALL, true, '5', 'may only be set when approving a budget request'],
  [budgetUntil(9), false, '5', 'may only be set when approving a budget request'],
  [budgetUntil(9), true, '0', 'greater than 0'],
  [budgetUntil(9), true, '-1', 'a dollar amount'],
])('an invalid amount leaves the request undecided: %#', (question, isYes, amount, problem) => {
  const keeper = new Keeper();
  keeper.consult('a', question);
  expect(keeper.answer('1', isYes, amount)).toEqual({
    outcome: 'invalid',
    problem: expect.stringContaining(problem),
  });
  expect(keeper.consult('a', question)).toBe('open 1');
});

it('keeps the newest requests of a call that is repeated, and every verdict on other calls', () => {
  const keeper = new Keeper();
  keeper.consult('other', CALL, 'other');
  keeper.answer('1', false);
  for (let turn = 0; turn < 2 * MAX_REPEATS; turn += 1)
    keeper.answer(keeper.consult('c', { ...CALL, turn }).slice(5), false);
  expect([keeper.list.length, keeper.consult('other', CALL, 'other')]).toEqual([1 + MAX_REPEATS, 'no 1']);
});

describe('a deferred request', () => {
  const RESUMED: Question = { ...CALL, isDeferred: true };

  it('stays open for a week, and its approval then lasts as long', () => {
    const keeper = new Keeper();
    keeper.consult('a', RESUMED);
    keeper.wallMs = DEFERRED_REQUEST_MS - 1;
    keeper.answer('1', true);
    const approved = keeper.list;
    keeper.wallMs += DEFERRED_REQUEST_MS - 1;
    expect(keeper.consult('a', RESUMED)).toBe('yes 1');
    [keeper.list, keeper.wallMs] = [approved, keeper.wallMs + 1];
    expect(keeper.consult('a', RESUMED)).toBe('open 2');
  });

  it('is not opened again for a week after its call, unless the user has sent another message', () => {
    const keeper = new Keeper();
    keeper.consult('a', { ...RESUMED, turn: 1 });
    keeper.answer('1', true);
    keeper.wallMs = REQUEST_MS - 1;
    expect(keeper.consult('a', RESUMED)).toBe('yes 1');
    keeper.wallMs += DEFERRED_REQUEST_MS - 1;
    expect([undefined, 1, 2].map((turn) => keeper.consult('b', { ...RESUMED, turn }))).toEqual([
      'used 1',
      'used 1',
      'open 2',
    ]);
  });

  it('becomes a denial without arguments when it expires, whereas another request ends', () => {
    const keeper = new Keeper();
    keeper.consult('a', RESUMED);
    keeper.consult('b', CALL, 'held');
    keeper.wallMs = DEFERRED_REQUEST_MS;
    const { list, expired } = expire(keeper.list, keeper.wallMs);
    keeper.list = list;
    expect(expired).toMatchObject([
      { id: '1', shown: '' },
      { id: '2', shown: '' },
    ]);
    expect([keeper.consult('a', RESUMED), keeper.consult('b', CALL, 'held')]).toEqual(['no 1', 'open 3']);
  });
});

it('only the call that claimed an approval can release it for another call to use', () => {
  const keeper = new Keeper();
  keeper.consult('a');
  keeper.answer('1', true);
  keeper.consult('a');
  expect(releaseApproval(keeper.list, 'b')).toBe(keeper.list);
  keeper.list = releaseApproval(keeper.list, 'a');
  expect([keeper.consult('b'), keeper.consult('a')]).toEqual(['yes 1', 'open 2']);
});

it('reads a denial that 0.6 stored, and ends it with a message of the user', () => {
  const stored = {
    ...CALL,
    id: '9',
    subject: 's',
    state: 'denied',
    askedMs: 0,
    untilMs: 9,
    by: 'bob',
    answeredMs: 0,
    claim: '',
    isNotified: false,
  };
  const keeper = new Keeper();
  keeper.list = parseApprovals([stored]);
  expect([keeper.consult('a'), keeper.consult('a', { ...CALL, turn: 1 })]).toEqual(['no 9', 'open 1']);
});

it('ends an approval for the session after a day, and keeps every trusted address', () => {
  const keeper = new Keeper();
  const to = (address: string): Question => ({
    ...CALL,
    session: 'one',
    repeatKey: address,
    addresses: [address],
    isOnlyAddresses: true,
  });
  const approve = (address: string, remember: RememberScope): void => {
    const [, id = ''] = keeper.consult('a', to(address), address).split(' ');
    keeper.list = applyVerdict(keeper.list, { id, isYes: true, by: 'bob', remember }, 0).list;
  };
  approve('day.org', 'session');
  for (let at = 0; at < 300; at++) approve(`${at}.org`, 'always');
  const verdictOn = (address: string) => keeper.consult('b', to(address), 'other').split(' ')[0];
  expect(['day.org', '0.org', '1.org'].map(verdictOn)).toEqual(['yes', 'yes', 'yes']);
  keeper.wallMs = REQUEST_MS;
  expect(['day.org', '1.org'].map(verdictOn)).toEqual(['open', 'yes']);
});

/** Approves the open request of `TO_ACME` permanently. */
function trustAcme(): Keeper {
  const keeper = new Keeper();
  keeper.consult('a', TO_ACME);
  keeper.list = applyVerdict(keeper.list, { id: '1', isYes: true, by: 'bob', remember: 'always' }, 0).list;
  return keeper;
}

it('a trusted address that a 0.6 replica rewrites is an ordinary approval, which expires', () => {
  const keeper = trustAcme();
  keeper.list = parseApprovals(
    keeper.list.map(({ remember, addresses, isOnlyAddresses, ...known }) => known),
  );
  expect(keeper.list).toHaveLength(1);
  expect(keeper.consult('b', TO_ACME, 'other')).toBe('open 2');
  expect(withoutEnded(keeper.list, REQUEST_MS)).toEqual([]);
});

it('approving a remembered approval again changes nothing, even after its call was made', () => {
  const keeper = trustAcme();
  expect(keeper.consult('a', TO_ACME)).toBe('yes 1');
  expect(keeper.answer('1', true)).toMatchObject({ outcome: 'unchanged', approval: { state: 'used' } });
});
