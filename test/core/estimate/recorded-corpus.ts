// The recorded corpus: token counts from real tokenizers for our own sample requests.

import { readFileSync } from 'node:fs';
import type { Usage } from '../../../core/call/usage.ts';
import type { EstimateInput } from '../../../core/estimate/estimator.ts';
import type { InputFeatures } from '../../../core/estimate/features.ts';

export const CLASSES = ['prose', 'json', 'cjk'] as const;
export type CorpusClass = (typeof CLASSES)[number];

/** Counts by tokenizer. */
type Tokens = Readonly<Record<string, number>>;

export type Sample = {
  readonly class: CorpusClass;
  readonly messages: readonly { readonly role: string; readonly content: string }[];
  readonly features: InputFeatures;
  readonly tokens: Tokens;
};

/** A message that repeats one unit of text. Tokenizers compress this kind of text the most. */
export type Run = {
  readonly unit: string;
  readonly times: number;
  readonly features: InputFeatures;
  readonly tokens: Tokens;
};

type Corpus = {
  readonly tokenizers: readonly string[];
  readonly samples: readonly Sample[];
  readonly runs: readonly Run[];
};

/** The fixture is written by scripts/record-corpus.ts in this shape. */
export const CORPUS = JSON.parse(
  readFileSync(new URL('./fixtures/corpus.json', import.meta.url), 'utf8'),
) as Corpus;

/** For each tokenizer, a model from the family that it represents. */
export const MODEL_OF: Readonly<Record<string, string>> = {
  o200k_base: 'gpt-4o-2024-11-20',
  cl100k_base: 'gpt-4-turbo',
  claude_2: 'claude-sonnet-4-5',
  gemini: 'gemini-2.5-pro',
  qwen3: 'qwen3-235b',
};

/** The number of training calls per class. The remaining calls are predicted. */
export const LEARNED_CALLS = 50;

/** A class's samples, taking every `stride`th with wraparound. A stride of 1 gives the recorded order. */
export function samplesOf(corpusClass: CorpusClass, stride = 1): Sample[] {
  const samples = CORPUS.samples.filter((sample) => sample.class === corpusClass);
  return samples.flatMap((_, i) => samples[(i * stride) % samples.length] ?? []);
}

export function tokensOf(sample: { readonly tokens: Tokens }, tokenizer: string): number {
  const tokens = sample.tokens[tokenizer];
  if (tokens === undefined) throw new Error(`no count of ${tokenizer}`);
  return tokens;
}

export function toCall(features: InputFeatures, model = 'gpt-4o'): EstimateInput {
  return {
    agent: 'researcher',
    model,
    features,
    bodyBytes: features.proseBytes + features.codeBytes + features.nonAsciiBytes,
    maxOutputTokens: undefined,
    modelMaxOutputTokens: undefined,
  };
}

export function toUsage(inputTokens: number, outputTokens = 100): Usage {
  return { inputTokens, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens };
}
