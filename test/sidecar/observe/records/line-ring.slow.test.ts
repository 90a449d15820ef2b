import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LineIndex, LineRing } from '../../../../sidecar/observe/records/decision-log.ts';

describe('the line ring buffer', () => {
  it('evicts the oldest lines when the line limit is exceeded', () => {
    const ring = new LineRing(10_000);
    const places = new LineIndex(3);
    for (let sequence = 0; sequence < 5; sequence += 1) ring.put(`line ${sequence}`, sequence, places);
    const found = [0, 1, 2, 3, 4, 5].map((sequence) => ring.get(sequence, places));
    expect(found).toEqual(['', '', 'line 2', 'line 3', 'line 4', '']);
  });

  it('evicts the oldest lines when the byte limit is exceeded', () => {
    const ring = new LineRing(100);
    const places = new LineIndex(1_000);
    for (let sequence = 0; sequence < 1_000; sequence += 1) ring.put(`line ${sequence}`, sequence, places);
    const found = Array.from({ length: 1_000 }, (_, sequence) => ring.get(sequence, places)).filter(
      (line) => line !== '',
    );
    expect(found.length).toBeGreaterThanOrEqual(8);
    expect(found).toEqual(
      Array.from({ length: found.length }, (_, at) => `line ${1_000 - found.length + at}`),
    );
  });

  it('does not let a late line evict a newer one', () => {
    const ring = new LineRing(10_000);
    const places = new LineIndex(3);
    ring.put('newer', 4, places);
    ring.put('late', 1, places);
    expect([ring.get(4, places), ring.get(1, places)]).toEqual(['newer', '']);
  });

  it('skips a line that is too large to fit', () => {
    const ring = new LineRing(30);
    const places = new LineIndex(3);
    ring.put('short', 0, places);
    ring.put('x'.repeat(11), 1, places);
    expect([ring.get(0, places), ring.get(1, places)]).toEqual(['short', '']);
  });

  it('never returns a partial line, and always returns the newest line', async () => {
    const text = fc
      .array(fc.constantFrom('a', 'é', '東', '😀'), { maxLength: 12 })
      .map((parts) => parts.join(''));
    const put = fc.record({ kind: fc.nat({ max: 1 }), text, step: fc.integer({ min: -1, max: 2 }) });
    await fc.assert(
      fc.property(fc.array(put, { minLength: 40, maxLength: 120, size: 'max' }), (puts) => {
        const ring = new LineRing(200);
        const kinds = [createTwin(), createTwin()];
        let sequence = 0;
        for (const { kind, text: line, step } of puts) {
          sequence = Math.max(0, sequence + step);
          const twin = kinds[kind] ?? createTwin();
          ring.put(line, sequence, twin.places);
          twin.put(line, sequence);
          for (const each of kinds) each.check(ring);
        }
      }),
    );
  });
});

const TWIN_CAPACITY = 7;

/** The reference model. It records every line by sequence number, and tracks which lines must still be retained. */
function createTwin() {
  const places = new LineIndex(TWIN_CAPACITY);
  const lines = new Map<number, string>();
  let newest: number | undefined;
  return {
    places,
    put(line: string, sequence: number): void {
      const isLate = [...lines.keys()].some(
        (known) => known > sequence && known % TWIN_CAPACITY === sequence % TWIN_CAPACITY,
      );
      newest = isLate ? undefined : sequence;
      if (!isLate) lines.set(sequence, line);
    },
    check(ring: LineRing): void {
      for (const [sequence, line] of lines) expect(['', line]).toContain(ring.get(sequence, places));
      if (newest !== undefined) expect(ring.get(newest, places)).toBe(lines.get(newest));
      newest = undefined;
    },
  };
}
