import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import type { ClientSituation, SeenClient } from '../../scripts/reference/clients.ts';
import { judgeReaction, NOT_LIMITED } from './reactions.ts';

const RECORDED: SeenClient[] = JSON.parse(readFileSync(new URL('results.json', import.meta.url), 'utf8'));

it.each(RECORDED)('the recorded reactions of $name are the expected ones', ({ name, cells }) => {
  const situations = ['fits', 'held', 'short', 'long', 'budget', 'forbidden'] as const;
  expect(situations.flatMap((situation) => judgeReaction(name, situation, cells[situation]))).toEqual([]);
});

it.each<[string, ClientSituation, string | undefined, string]>([
  ['gives up after a short denial', 'short', 'stops with the text, 1 request', 'expected "finishes"'],
  ['hides the denial', 'budget', 'stops without the text, 1 request', 'expected "stops with the text"'],
  ['hangs', 'long', 'silent for 180 s, 1 request', 'expected "stops with the text"'],
  ['gets past a denial', 'forbidden', 'finishes, 1 request', 'expected "stops with the text"'],
  [
    'retries as only another client may',
    'long',
    'stops with the text, 3 requests',
    'more requests than the expected 1',
  ],
  ['bypasses Flyball', 'fits', 'finishes, 0 requests', 'no request reached Flyball'],
  ['never meets its limit', 'held', undefined, NOT_LIMITED],
])('a client fails if it %s', (_, situation, cell, failure) => {
  expect(judgeReaction('Codex', situation, cell)).toEqual([failure]);
});
