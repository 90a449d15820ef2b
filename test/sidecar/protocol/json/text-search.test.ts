import { expect, it } from 'vitest';
import { scanOf } from '../../../../sidecar/protocol/json/json-outline.ts';
import { KnownRuns, type Run } from '../../../../sidecar/protocol/json/known-runs.ts';
import { unseenParts } from '../../../../sidecar/protocol/json/text-search.ts';

it('returns each new message of a conversation, and skips most of its history', () => {
  const [known, seen] = [new KnownRuns(), new WeakSet<Run>()];
  const messages = Array.from({ length: 200 }, (_, at) => ({ content: `message ${at} `.repeat(100) }));
  const shares = ['first', 'second', 'third', 'fourth'].map((content) => {
    messages.push({ content });
    const body = Buffer.from(JSON.stringify({ messages }));
    Array.from(scanOf(body, () => known.within('agent')));
    const parts = unseenParts(body, seen);
    expect(parts.filter((part) => part.includes(content))).toHaveLength(1);
    return Buffer.concat(parts).length / body.length;
  });
  expect(shares[0]).toBe(1);
  expect(shares.at(-1)).toBeLessThan(0.1);
});
