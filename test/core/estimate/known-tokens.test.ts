import { describe, expect, test } from 'vitest';
import {
  Estimator,
  leastInputTokens,
  mostBytesPerToken,
  ordinaryInputTokens,
} from '../../../core/estimate/estimator.ts';
import { modelFamily } from '../../../core/estimate/model-family.ts';
import { CORPUS, MODEL_OF, toCall, tokensOf, toUsage } from './recorded-corpus.ts';

describe.each(CORPUS.tokenizers)('the known input token count, with the %s tokenizer,', (tokenizer) => {
  const model = MODEL_OF[tokenizer] ?? '';

  test('is never above the actual input of a recorded request', () => {
    const estimator = new Estimator();
    for (const sample of CORPUS.samples) {
      const call = toCall(sample.features, model);
      const known = estimator.estimate(call).known.input;
      expect(known).toBeGreaterThanOrEqual(1);
      expect(known).toBeLessThanOrEqual(tokensOf(sample, tokenizer));
      estimator.learn(call, toUsage(tokensOf(sample, tokenizer)));
    }
  });

  test('is below the actual input for a plain prompt, but a substantial fraction of it', () => {
    for (const sample of CORPUS.samples) {
      const share = ordinaryInputTokens(sample.features) / tokensOf(sample, tokenizer);
      expect(share).toBeLessThan(0.9);
      expect(share).toBeGreaterThanOrEqual(0.15);
    }
  });

  test('is never above the actual input for long runs of one character', () => {
    for (const run of CORPUS.runs) {
      const known = new Estimator().estimate(toCall(run.features, model)).known.input;
      expect(known, `${run.times} x ${JSON.stringify(run.unit)}`).toBeLessThanOrEqual(
        tokensOf(run, tokenizer),
      );
    }
  });
});

test('the bytes-per-token bound is tight: half the value would overestimate the known tokens', () => {
  const tooHigh = CORPUS.tokenizers.filter((tokenizer) => {
    const bytesPerToken = mostBytesPerToken(modelFamily(MODEL_OF[tokenizer] ?? '')) / 2;
    return CORPUS.runs.some(
      (run) => leastInputTokens(run.features, bytesPerToken) > tokensOf(run, tokenizer),
    );
  });
  expect(tooHigh).toEqual(['o200k_base', 'cl100k_base', 'claude_2', 'qwen3']);
});

test('a family with an unpublished vocabulary uses the longest token of any family as its bound', () => {
  expect(mostBytesPerToken('claude-opus')).toBe(mostBytesPerToken('house-model'));
  expect(mostBytesPerToken('house-model')).toBeGreaterThan(mostBytesPerToken('gpt-5'));
});

test('counts a part of a prompt as known uncached input only if that part cannot have been cached', () => {
  const estimator = new Estimator();
  const callOf = (proseBytes: number) =>
    toCall({ proseBytes, codeBytes: 0, nonAsciiBytes: 0, messages: 1, media: 0, tools: 0 }, 'gpt-5');
  const usage = { inputTokens: 100, cacheReadTokens: 13_000, cacheWriteTokens: 0, outputTokens: 900 };
  for (let calls = 0; calls < 50; calls++) estimator.learn(callOf(60_000), usage);
  expect(estimator.estimate(callOf(66_000)).prompt).toEqual({ input: 0, cacheReads: 11_000 });
  const { prompt, learned } = estimator.estimate(callOf(600_000));
  expect(prompt).toEqual({ input: 86_000, cacheReads: 14_000 });
  expect(learned.input).toBe(86_000);
});
