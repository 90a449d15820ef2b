import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { KeyIndex } from '../../../core/gateway/key-index.ts';
import {
  type KeyRecord,
  MAX_RECORDS_OF_KIND,
  nameOf,
  parseKeyRecord,
  type TokenRecord,
} from '../../../core/gateway/key-record.ts';

const TOKEN: TokenRecord = {
  kind: 'token',
  id: 'a',
  user: 'ann',
  agent: 'invoices',
  claims: { tier: 'basic' },
  issuer: 'root',
  issuedMs: 100,
  expiresMs: DAY_MS,
};
const REVOCATION: KeyRecord = { kind: 'revocation', id: 'a', by: 'root', atMs: 200, expiresMs: DAY_MS };
const OF_USER: KeyRecord = { kind: 'userRevocation', user: 'ann', by: 'root', atMs: 200 };
const CAP: KeyRecord = { kind: 'cap', user: 'ann', micros: 20, atMs: 100 };
const NEWEST: readonly KeyRecord[] = [
  TOKEN,
  REVOCATION,
  OF_USER,
  CAP,
  { kind: 'agent', agent: 'x', expiresMs: 9 },
];

it('the result of merging does not depend on the order', async () => {
  const older: KeyRecord[] = [
    { ...TOKEN, issuer: undefined },
    { ...OF_USER, atMs: 50 },
    { ...CAP, micros: 99, atMs: 99 },
  ];
  const all = [...NEWEST, ...older];
  const byName = (records: readonly KeyRecord[]) => new Map(records.map((each) => [nameOf(each), each]));
  await fc.assert(
    fc.property(fc.shuffledSubarray(all, { minLength: all.length }), (records) => {
      expect(byName(new KeyIndex('default', records).records)).toEqual(byName(NEWEST));
    }),
  );
});

it('revoking a user covers the tokens that were issued until then, and those without a time of issue', () => {
  const index = new KeyIndex('default', [OF_USER]);
  const revoked = [undefined, 200, 201].map((issuedMs) =>
    index.isRevoked({ id: 'b', user: 'ann', issuedMs }),
  );
  expect(revoked).toEqual([true, true, false]);
  expect(index.isRevoked({ id: 'b', user: 'ben', issuedMs: 0 })).toBe(false);
});

it("a token reserves its agent's name until it expires or is revoked", () => {
  const index = new KeyIndex('default', [TOKEN]);
  expect([index.isReserved('invoices', DAY_MS - 1), index.isReserved('invoices', DAY_MS)]).toEqual([
    true,
    false,
  ]);
  index.merge([REVOCATION]);
  expect(index.isReserved('invoices', 0)).toBe(false);
});

it('a cap and the revocation of a user outlast the records of tokens', () => {
  const index = new KeyIndex('default', NEWEST);
  index.prune(31 * DAY_MS);
  expect(index.records).toEqual([OF_USER, CAP]);
});

it.each(NEWEST)('a record of the kind $kind is invalid if any field has the wrong type', (record) => {
  expect(parseKeyRecord(JSON.parse(JSON.stringify(record)))).toEqual(record);
  for (const field of Object.keys(record))
    expect(parseKeyRecord({ ...record, [field]: -1 }), field).toBeUndefined();
});

it('with the maximum number of caps, each can still be changed, and removing one makes room', () => {
  const capOf = (user: string, micros: number | undefined, atMs: number): KeyRecord => ({
    kind: 'cap',
    user,
    micros,
    atMs,
  });
  const index = new KeyIndex(
    'default',
    Array.from({ length: MAX_RECORDS_OF_KIND.cap }, (_, at) => capOf(`u${at}`, 9, 1)),
  );
  const changes = [
    capOf('new', 9, 2),
    capOf('u0', 1, 2),
    capOf('u0', undefined, 2),
    capOf('new', undefined, 2),
  ];
  expect(changes.map((each) => index.hasRoomFor(each))).toEqual([false, true, true, true]);
  index.merge([capOf('u0', undefined, 2)]);
  expect(index.hasRoomFor(capOf('new', 9, 2))).toBe(true);
  index.merge([capOf('new', 9, 2)]);
  expect(index.hasRoomFor(capOf('u0', 9, 3))).toBe(false);
});

it.each([1, 7, 90])('10,000 users whose tokens last %d days need at most 20,000 records', (days) => {
  const index = new KeyIndex('default');
  let most = 0;
  // One user stands for all of them.
  for (let day = 0; day < 365; day += days) {
    index.merge([{ ...TOKEN, id: `${day}`, issuedMs: day * DAY_MS, expiresMs: (day + days) * DAY_MS }]);
    index.prune(day * DAY_MS);
    most = Math.max(most, index.size);
  }
  expect(most).toBe(2);
});
