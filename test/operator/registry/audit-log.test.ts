// Any tampering with the registry's audit log is detected.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { readAuditLog, verifyAuditLog } from '../../../operator/registry/audit-log.ts';
import { readDocuments } from '../../../operator/registry/policy-document.ts';
import { Registry } from '../../../operator/registry/registry.ts';
import { readEntry } from '../../../operator/registry/registry-layout.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { createMemoryStore } from '../store/memory-store.ts';
import { documentOf } from './sample-documents.ts';

/** The audit log after activating these sets in order. Each set maps policies to limits. */
async function recordOf(sets: readonly ReadonlyMap<string, number>[]): Promise<readonly string[]> {
  const clock = new VirtualClock();
  const store = createMemoryStore(clock);
  const registry = new Registry(store, clock, () => 'lineage');
  for (const set of sets) {
    const documents = [...set].map(([name, limit]) => documentOf(name, limit));
    await registry.publish({ documents: readDocuments(documents), by: 'alice', conditions: [] });
  }
  return readAuditLog(store);
}

const record = await recordOf([
  new Map([['a', 1]]),
  new Map([['a', 2]]),
  new Map([
    ['a', 2],
    ['b', 1],
  ]),
  new Map([['b', 1]]),
]);

const problemOf = (lines: readonly string[]) => {
  const verdict = verifyAuditLog(lines);
  return verdict.kind === 'broken' ? verdict.problem : verdict.kind;
};

/** The index of a revision's entry. */
const at = (revision: number) => record.findIndex((line) => readEntry(line)?.revision === revision);

describe('the registry audit log', () => {
  it('passes verification when unmodified, and reports its latest entry', () => {
    expect(verifyAuditLog(record)).toEqual({
      kind: 'unbroken',
      entries: 4,
      newest: JSON.parse(record.at(-1) ?? '').entry,
    });
    expect(verifyAuditLog([])).toEqual({ kind: 'empty' });
  });

  it.each([
    [
      'an entry was edited',
      record.with(at(2), (record[at(2)] ?? '').replace('alice', 'mallory')),
      'entry 3 does not link to entry 2',
    ],
    [
      'the newest entry was edited',
      record.with(at(4), (record[at(4)] ?? '').replace('alice', 'mallory')),
      'entry 4 was modified',
    ],
    ['an entry was deleted', record.toSpliced(at(2), 1), 'entry 2 is missing'],
    ['the newest entry was deleted', record.toSpliced(at(4), 1), 'entry 4 is missing'],
    ['all entries were deleted', record.slice(at(4) + 1), 'entry 1 is missing'],
    [
      'two entries were swapped',
      record.with(at(2), record[at(3)] ?? '').with(at(3), record[at(2)] ?? ''),
      'out of order: expected entry 2, found entry 3',
    ],
    ['the head was deleted', record.slice(0, -1), 'the head, which points to the newest entry, is missing'],
    [
      'the head was rolled back',
      record.with(-1, (record.at(-1) ?? '').replace('"revision":4', '"revision":3')),
      'the head points to entry 3, but entry 4 is newer',
    ],
    [
      'a policy was edited',
      record.map((line) => line.replace('"limit":2', '"limit":9')),
      'the document of RateLimitPolicy/default/a at entry 2',
    ],
    [
      'an active policy was replaced',
      record.with(-1, (record.at(-1) ?? '').replace('default/b', 'default/c')),
      'the head was modified',
    ],
  ])('fails verification when %s', (_, lines, problem) => {
    expect(problemOf(lines)).toContain(problem);
  });

  it('fails verification if any line is removed or any character is changed', async () => {
    const limits = fc.uniqueArray(fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.integer({ min: 1, max: 3 })), {
      selector: ([name]) => name,
    });
    await fc.assert(
      fc.property(
        fc.array(limits, { minLength: 1, maxLength: 6 }),
        fc.nat(),
        fc.nat(),
        async (sets, a, b) => {
          const lines = await recordOf(sets.map((set) => new Map(set)));
          expect(verifyAuditLog(lines).kind).toBe('unbroken');
          const [i, line = ''] = [a % lines.length, lines[a % lines.length]];
          expect(verifyAuditLog(lines.toSpliced(i, 1)).kind).toBe('broken');
          const place = b % line.length;
          const changed = line.slice(0, place) + (line[place] === 'x' ? 'y' : 'x') + line.slice(place + 1);
          expect(verifyAuditLog(lines.with(i, changed)).kind).toBe('broken');
        },
      ),
      { numRuns: 300 },
    );
  });
});
