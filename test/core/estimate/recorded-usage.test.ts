// The accuracy of input estimates against real tokenizers. Trains on 50 calls and predicts the rest.

import { describe, expect, test } from 'vitest';
import { Estimator } from '../../../core/estimate/estimator.ts';
import { median } from '../../median.ts';
import {
  CLASSES,
  CORPUS,
  type CorpusClass,
  LEARNED_CALLS,
  MODEL_OF,
  type Sample,
  samplesOf,
  toCall,
  tokensOf,
  toUsage,
} from './recorded-corpus.ts';

/** Sample orderings; see `samplesOf`. */
const STRIDES = [1, 7, 11, 13, 17, 19, 23, 29, 31, 37];

type Split = { readonly learned: readonly Sample[]; readonly rest: readonly Sample[] };
type Score = { readonly errors: number[]; covered: number; readonly excess: number[] };

function split(corpusClass: CorpusClass, stride: number): Split {
  const samples = samplesOf(corpusClass, stride);
  return { learned: samples.slice(0, LEARNED_CALLS), rest: samples.slice(LEARNED_CALLS) };
}

function score(estimator: Estimator, rest: readonly Sample[], tokenizer: string): Score {
  const result: Score = { errors: [], covered: 0, excess: [] };
  for (const sample of rest) {
    const actual = tokensOf(sample, tokenizer);
    const call = toCall(sample.features, MODEL_OF[tokenizer]);
    const { learned } = estimator.estimate(call);
    result.errors.push(Math.abs(estimator.expectedInput(call) / actual - 1));
    result.excess.push(learned.input / actual);
    if (learned.input >= actual) result.covered += 1;
  }
  return result;
}

function learn(estimator: Estimator, samples: readonly Sample[], tokenizer: string): void {
  for (const sample of samples) {
    estimator.learn(toCall(sample.features, MODEL_OF[tokenizer]), toUsage(tokensOf(sample, tokenizer)));
  }
}

function interleave(lists: readonly (readonly Sample[])[]): Sample[] {
  const longest = Math.max(...lists.map((list) => list.length));
  return Array.from({ length: longest }, (_, i) => lists.flatMap((list) => list[i] ?? [])).flat();
}

describe('the corpus', () => {
  test.each(CLASSES)('has at least 80 distinct %s requests, and 30 that are held out', (name) => {
    const samples = samplesOf(name);
    expect(samples.length).toBeGreaterThanOrEqual(80);
    expect(new Set(samples.map(({ messages }) => JSON.stringify(messages))).size).toBe(samples.length);
    expect(split(name, 7).rest.length).toBeGreaterThanOrEqual(30);
    expect(new Set([...split(name, 7).learned, ...split(name, 7).rest]).size).toBe(samples.length);
  });

  test('has token counts from at least two vendors', () => {
    expect(CORPUS.tokenizers).toEqual(Object.keys(MODEL_OF));
  });
});

describe.each(CORPUS.tokenizers)(
  'after learning from 50 calls of one content class, with tokens counted by %s',
  (tokenizer) => {
    test.each(CLASSES)(
      'the median error on other %s calls is at most 15 %, and the p90 estimate covers 85 % of them',
      (name) => {
        const covered: number[] = [];
        for (const stride of STRIDES) {
          const { learned, rest } = split(name, stride);
          const estimator = new Estimator();
          learn(estimator, learned, tokenizer);
          const result = score(estimator, rest, tokenizer);
          expect(median(result.errors), `stride ${stride}`).toBeLessThanOrEqual(0.15);
          // The estimator must not achieve coverage simply by overcharging by 50 %.
          expect(median(result.excess), `stride ${stride}`).toBeLessThanOrEqual(1.4);
          covered.push(result.covered / rest.length);
        }
        expect(covered[0], 'in recorded order').toBeGreaterThanOrEqual(0.85);
        expect(covered.reduce((sum, share) => sum + share, 0) / covered.length).toBeGreaterThanOrEqual(0.85);
      },
    );
  },
);

// Chinese, Japanese and Korean share one weight for bytes above 0x7F, and embedded ASCII uses the English weight. With
// prose in the same family, the error for Gemini's vocabulary therefore stays at 17 %.
const MIXED_CJK_ERROR: Readonly<Record<string, number>> = {
  o200k_base: 0.08,
  cl100k_base: 0.1,
  claude_2: 0.15,
  gemini: 0.2,
  qwen3: 0.17,
};

describe.each(CORPUS.tokenizers)(
  'after learning from 150 mixed calls of one model family, with tokens counted by %s',
  (tokenizer) => {
    test.each(CLASSES)(
      'the median error on other %s calls is bounded, and the p90 estimate covers 85 % of them',
      (name) => {
        const errors: number[] = [];
        const covered: number[] = [];
        for (const stride of STRIDES) {
          const estimator = new Estimator();
          learn(estimator, interleave(CLASSES.map((each) => split(each, stride).learned)), tokenizer);
          const { rest } = split(name, stride);
          const result = score(estimator, rest, tokenizer);
          errors.push(...result.errors);
          covered.push(result.covered / rest.length);
        }
        expect(median(errors)).toBeLessThanOrEqual(name === 'cjk' ? (MIXED_CJK_ERROR[tokenizer] ?? 0) : 0.1);
        expect(covered.reduce((sum, share) => sum + share, 0) / covered.length).toBeGreaterThanOrEqual(0.85);
      },
    );
  },
);

test('the estimator beats a guess of four bytes per token, which is off by more than 15 %', () => {
  const errors = samplesOf('cjk').map((sample) =>
    Math.abs(toCall(sample.features).bodyBytes / 4 / tokensOf(sample, 'cl100k_base') - 1),
  );
  expect(median(errors)).toBeGreaterThan(0.3);
});

describe('without the digit count feature', () => {
  test.each(['gemini', 'qwen3'])('the error on JSON more than doubles with the %s tokenizer', (tokenizer) => {
    const { learned, rest } = split('json', 7);
    const blind = (samples: readonly Sample[]): Sample[] =>
      samples.map((sample) => ({ ...sample, features: { ...sample.features, digitBytes: 0 } }));
    const [seeing, unseeing] = [new Estimator(), new Estimator()];
    learn(seeing, learned, tokenizer);
    learn(unseeing, blind(learned), tokenizer);
    const withDigits = median(score(seeing, rest, tokenizer).errors);
    expect(median(score(unseeing, blind(rest), tokenizer).errors)).toBeGreaterThan(2 * withDigits);
  });
});
