import { describe, expect, it } from 'vitest';
import {
  BodyMemory,
  budgetBytesOf,
  type Claim,
  type ClaimState,
} from '../../../../sidecar/front-ends/http/body-memory.ts';

const MIB = 2 ** 20;

/**
 * Creates a 16-byte memory budget. A claim is written as `held aus8`: its purpose, then one letter each for party, user
 * and session, then its bytes.
 */
function createMemory(isGateway = false) {
  const memory = new BodyMemory(16, { isGateway });
  const claims: Claim[] = [];
  const events: string[] = [];
  const claimantOf = (party: string, user: string, session: string, at = claims.length) => ({
    subject: () => ({ party, user, session }),
    evicted: () => events.push(`evicted ${at}`),
  });
  const add = (text: string, bufferedBytes = 0): void => {
    const [use, [party = '', user = '', session = '', ...digits] = ''] = text.split(' ');
    const [at, bytes, claimant] = [claims.length, Number(digits.join('')), claimantOf(party, user, session)];
    if (use !== 'wait') claims.push(memory.count(claimant, use as ClaimState, bytes));
    else claims.push(memory.wait(claimant, bytes, bufferedBytes, () => events.push(`granted ${at}`)));
  };
  const settled = async (): Promise<string[]> => {
    await Promise.resolve();
    return events.splice(0);
  };
  return { memory, claims, add, settled, claimantOf };
}

describe('buffering responses with a 16-byte memory budget', () => {
  function withAnswers(sizes: number[], others: string[] = []) {
    const { memory, add, claims, claimantOf, settled } = createMemory();
    for (const other of others) add(other);
    const resumed: number[] = [];
    const answers = sizes.map((bytes) => memory.countResponse(claimantOf('a', 'u', 's'), bytes));
    const growing = answers.map((answer, at) => memory.mayGrow(answer, () => resumed.push(at)));
    return { memory, claims, answers, growing, resumed, settled };
  }

  it.each<[string, number[], string[], boolean[]]>([
    ['all responses may grow within half of the budget', [4, 4], ['busy bus8'], [true, true]],
    ['only the largest response may grow beyond half of the budget', [3, 4, 3], [], [false, true, false]],
    ['the largest response may exceed the budget if only responses use it', [9, 9], [], [true, false]],
    [
      'no response may grow while requests fill the rest of the budget',
      [5, 1],
      ['busy bus11'],
      [false, false],
    ],
    [
      'a response does not wait for small calls that are being decided',
      [9, 9],
      ['deciding bus1'],
      [true, false],
    ],
    ['spare bodies are evicted for responses', [5, 1], ['spare bus11'], [true, true]],
  ])('%s', (_, sizes, others, growing) => {
    expect(withAnswers(sizes, others).growing).toEqual(growing);
  });

  it('the second-largest response resumes when the largest response ends', async () => {
    const { memory, answers, resumed, settled } = withAnswers([4, 6, 5]);
    memory.release(answers[1]);
    await settled();
    expect(resumed).toEqual([2]);
  });

  it('a response does not wait for memory used by its own request', () => {
    const { memory, claimantOf } = createMemory();
    const claimant = claimantOf('a', 'u', 's');
    memory.count(claimant, 'busy', 12);
    expect(memory.mayGrow(memory.countResponse(claimant, 5), () => undefined)).toBe(true);
  });
});

describe('buffering requests with a 16-byte memory budget', () => {
  it.each<[string, string, string]>([
    ['nothing is evicted exactly at the budget', 'held aus8, held aus8', ''],
    ['the newest of several equal held requests is evicted', 'held aus6, held aus6, held aus6', 'evicted 2'],
    [
      'the caller with the most memory is evicted, however many users it names',
      'held aus5, held avs5, held bus7',
      'evicted 1',
    ],
    [
      'within a caller, eviction picks the largest user, then the largest session',
      'held aus3, held aus3, held aut5, held avs7',
      'evicted 1',
    ],
    ['as many requests as necessary are evicted', 'held aus9, held bus10, held cus8', 'evicted 1, evicted 0'],
    ['a body that is being sent is never evicted', 'busy aus12, busy bus12', ''],
    ['a few small calls that are being decided are not evicted', 'busy aus12, busy bus12, deciding cus2', ''],
    [
      "a flood of small calls that are being decided does not evict another caller's held request",
      'busy aus11, held bus2, deciding cus1, deciding cus1, deciding cus1, deciding cus1',
      'evicted 5',
    ],
    ['a spare body is evicted before a held one', 'held aus10, spare bus3, held cus4', 'evicted 1'],
    ['spare bodies are evicted for a new body', 'spare aus8, spare bus7, wait cus9', 'evicted 0, granted 2'],
    [
      'a spare body is not evicted if that would not free enough memory',
      'busy aus9, spare bus3, wait cus8',
      '',
    ],
    [
      'a held request is evicted for a caller that uses less memory',
      'held aus7, held aus7, wait bus4',
      'evicted 1, granted 2',
    ],
    [
      'a held request is not evicted for a caller that uses more memory',
      'held aus7, busy bus6, wait bus4',
      '',
    ],
    [
      'a held request is not evicted if that would not free enough memory',
      'busy aus9, held aus6, wait bus8',
      '',
    ],
    ['a held request is not evicted for its own session', 'held aus7, held aus7, wait aus4', ''],
    ['the caller that uses the least memory is served first', 'busy aus8, wait aus5, wait bus8', 'granted 2'],
    ['the oldest of several equal requests is served first', 'wait aus9, wait bus9', 'granted 0'],
    ['a small body overtakes a large one that is waiting', 'busy aus10, wait bus12, wait cus3', 'granted 2'],
    [
      'a body larger than the budget is accepted, along with a small one',
      'wait aus99, wait bus4',
      'granted 1, granted 0',
    ],
  ])('%s', async (_, given, expected) => {
    const { add, settled } = createMemory();
    for (const claim of given.split(', ')) add(claim);
    expect((await settled()).join(', ')).toBe(expected);
  });

  it('releasing a memory claim is idempotent', async () => {
    const { memory, claims, add, settled } = createMemory();
    for (const claim of ['busy aus9', 'wait bus9', 'wait cus9']) add(claim);
    expect(await settled()).toEqual([]);
    memory.release(claims[0]);
    memory.release(claims[0]);
    expect(await settled()).toEqual(['granted 1']);
  });

  it('a growing memory claim evicts only claims marked as spare, and a new claim does not overtake waiting claims', async () => {
    const { memory, claims, add, settled, claimantOf } = createMemory();
    for (const claim of ['spare aus3', 'spare bus4', 'held cus7']) add(claim);
    const claimant = claimantOf('a', 'u', 's');
    expect(memory.reserve(claimant, 10, claims[0])).toBeUndefined();
    expect(memory.reserve(claimant, 8, claims[0])).toBeDefined();
    expect(await settled()).toEqual(['evicted 1']);
    add('wait dus12');
    expect(memory.reserve(claimant, 1)).toBeUndefined();
  });

  it('when waiting requests buffer too many bytes, a request of the caller that uses the most memory is evicted', async () => {
    const { add, settled } = createMemory();
    add('busy aus12');
    for (const claim of ['wait bus5', 'wait bus5', 'wait cus6']) add(claim, 1);
    expect(await settled()).toEqual(['evicted 2']);
  });

  it('no memory claim is left waiting at shutdown', async () => {
    const { memory, add, settled } = createMemory();
    for (const claim of ['busy aus12', 'wait bus5']) add(claim);
    memory.drain();
    expect(await settled()).toEqual(['evicted 1']);
    add('wait cus5');
    expect(await settled()).toEqual(['evicted 2']);
  });
});

it.each([
  [512 * MIB, 32, 256],
  [512 * MIB, 1_024, 256],
  [2_048 * MIB, 32, 1_280],
  [100 * MIB, 32, 16],
  [0, 32, 512],
  [2 ** 64, 128, 1_024],
])(
  'with a memory limit of %d bytes and --max-body of %d MiB, the body memory budget is %d MiB',
  (limit, maxBody, budget) => {
    expect(budgetBytesOf(limit, maxBody * MIB)).toBe(budget * MIB);
  },
);

it("at a gateway, one party's busy requests leave half of the budget to the others", async () => {
  const { memory, claims, add, settled, claimantOf } = createMemory(true);
  add('busy aus6');
  expect(memory.reserve(claimantOf('a', 'u', 's'), 4)).toBeUndefined();
  add('wait aus4');
  add('wait bus9');
  expect(await settled()).toEqual(['granted 2']);
  expect(memory.reserve(claimantOf('c', 'u', 's'), 1)).toBeDefined();
  memory.release(claims[0]);
  expect(await settled()).toEqual(['granted 1']);
});

it("at a gateway, a party's small calls that are being decided do not keep its large request waiting", async () => {
  const { add, settled } = createMemory(true);
  for (const claim of ['deciding aus1', 'wait aus9']) add(claim);
  expect(await settled()).toEqual(['granted 1']);
});
