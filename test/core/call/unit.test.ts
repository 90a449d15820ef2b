// Checks the parts of a limit unit that the compiler cannot check.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { createModelCost, createToolCost, LEARNED, STRICT } from '../../../core/call/cost.ts';
import {
  UNIT_INDEX,
  UNIT_TABLE,
  UNITS,
  VECTOR_LENGTH,
  VECTOR_UNITS,
  WITH_CACHE_READS,
} from '../../../core/call/unit.ts';
import { actualOf } from '../../../core/decide/settlement.ts';

const tokens = { input: 1, cacheReads: 1, output: 1 };

it('each position of a cost vector is used exactly once', () => {
  const positions = [...Object.values(UNIT_INDEX), ...Object.values(WITH_CACHE_READS)];
  expect(positions.sort((a, b) => a - b)).toEqual([...Array(VECTOR_LENGTH).keys()]);
});

it('core/call/cost.ts estimates every unit', () => {
  const model = createModelCost(
    { learned: tokens, typical: tokens, strict: tokens, known: tokens, outputBounded: true },
    { learned: 1, typical: 1, strict: 1, knownLearned: 1, knownStrict: 1 },
  );
  const tool = createToolCost({ learnedMs: 1, strictMs: 1 });
  const isFree = (at: number): boolean => !model[at] && !tool[at];
  for (const block of [LEARNED, STRICT])
    expect(VECTOR_UNITS.filter((unit) => isFree(block + UNIT_INDEX[unit]))).toEqual([]);
});

it('core/decide/settlement.ts charges every unit that calls consume', () => {
  const model = actualOf({ kind: 'used', tokens, spendMicros: 1 });
  const tool = actualOf({ kind: 'ran', ranMs: 1 });
  const consumed = VECTOR_UNITS.filter((unit) => UNIT_TABLE[unit].measure !== 'occupancy');
  expect(consumed.filter((unit) => !model[UNIT_INDEX[unit]] && !tool[UNIT_INDEX[unit]])).toEqual([]);
});

it.each([
  ['docs/reference/errors.md', /Units are [^.]+/],
  ['proto/flyball/v1/limit_standing.proto', /What is counted: [^.]+/],
])('%s lists every unit', (path, sentence) => {
  const list = sentence.exec(readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8'))?.[0];
  for (const unit of UNITS) expect(list).toContain(UNIT_TABLE[unit].label.wire);
});
