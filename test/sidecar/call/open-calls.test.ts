import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type OpenCall, OpenCalls } from '../../../sidecar/call/open-calls.ts';

describe('the set of open calls', () => {
  it('contains exactly the calls that were added and not removed, for any order of operations', async () => {
    await fc.assert(
      fc.property(fc.array(fc.option(fc.nat(), { nil: undefined })), (removals) => {
        const calls = new OpenCalls<OpenCall>();
        const reference = new Set<OpenCall>();
        for (const which of removals) {
          const one = which === undefined ? undefined : [...reference][which % Math.max(1, reference.size)];
          if (one === undefined) {
            const added = { place: 0 };
            calls.add(added);
            reference.add(added);
          } else {
            calls.remove(one);
            reference.delete(one);
          }
          expect(calls.size).toBe(reference.size);
          expect(calls.all().filter((call) => reference.has(call))).toHaveLength(reference.size);
        }
      }),
    );
  });

  it('throws if a call is removed twice', () => {
    const calls = new OpenCalls<OpenCall>();
    const [first, second] = [{ place: 0 }, { place: 0 }];
    calls.add(first);
    calls.add(second);
    calls.remove(first);
    expect(() => calls.remove(first)).toThrow('not open');
    expect(calls.all()).toEqual([second]);
  });
});
