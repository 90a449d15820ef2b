import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { BucketTable } from '../../../core/bucket/bucket-table.ts';
import { KEY_PARTS } from '../../../core/call/call.ts';
import { DurableUsage, type UsageRecord } from '../../../core/key/durable-usage.ts';
import { KeyTable } from '../../../core/key/key-table.ts';
import { createCall, createRule } from '../sample-rules.ts';

const SHAPE = { capacity: 10, limit: 1, windowMs: 3_600_000 };
const BOUNDS = { maxBuckets: 3, maxKeysPerAgent: 2 };

function createTable(saved: readonly UsageRecord[]) {
  const buckets = new BucketTable();
  const durable = new DurableUsage(buckets);
  const use = {
    isPinned: () => false,
    made: durable.track.bind(durable),
    forget: durable.forget.bind(durable),
    reshaped: () => undefined,
  };
  return { buckets, durable, keys: new KeyTable(buckets, BOUNDS, use, { saved }) };
}

const anyCall = fc
  .record({
    agent: fc.constantFrom('a', 'b', 'c'),
    user: fc.constantFrom('unknown', 'u', 'v', 'w'),
    userVerified: fc.boolean(),
    session: fc.constantFrom('pod', 's', 't'),
    model: fc.constantFrom('m', 'n'),
  })
  .map(createCall);

describe('bucket names', () => {
  it('map to the same buckets in a later run, so no key is reset', async () => {
    const anyPer = fc.subarray(KEY_PARTS.filter((part) => part !== 'tool'));
    await fc.assert(
      fc.property(anyPer, fc.array(anyCall, { minLength: 1, maxLength: 30 }), (per, calls) => {
        const rule = createRule({ shape: SHAPE, per });
        const before = createTable([]);
        before.keys.apply([rule], 0);
        for (const call of calls) before.buckets.chargeMore(before.keys.rowOf(rule, call, 0), 1);
        const { records } = before.durable.exact(0);

        const after = createTable(structuredClone(records));
        after.keys.apply([rule], 0);
        expect([...after.keys.entriesOf(rule)].length).toBe(before.buckets.size);
        for (const call of calls) {
          expect(after.buckets.levelOf(after.keys.rowOf(rule, call, 0))).toBe(
            before.buckets.levelOf(before.keys.rowOf(rule, call, 0)),
          );
        }
        const listed = (table: typeof before) =>
          [...table.keys.entriesOf(rule)].map(({ row: _, ...entry }) => entry);
        expect(listed(after)).toEqual(expect.arrayContaining(listed(before)));
        const fresh = createCall({ agent: 'a', user: 'new', session: 'new', model: 'new' });
        const kindOf = ({ keys }: typeof before) => {
          const slot = keys.rowOf(rule, fresh, 0);
          return [...keys.entriesOf(rule)].find((entry) => entry.row === slot)?.isOverflow;
        };
        expect(kindOf(after)).toBe(kindOf(before));
      }),
    );
  });
});
