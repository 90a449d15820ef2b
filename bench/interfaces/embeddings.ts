// The responses of OpenAI's embeddings.

import { generate, scatter } from './texts.ts';

export const EMBEDDING_MODEL = 'text-embedding-3-small';
/** The input tokens that every response reports. */
export const EMBEDDING_TOKENS = 9_000;

const DIMENSIONS = 1_536;

/** A vector takes 19 KB. */
export function toEmbeddings(vectors: number): string {
  const toFloat = (at: number): number => Number((scatter(at) / 9 - 0.05).toFixed(9));
  return JSON.stringify({
    object: 'list',
    data: generate(vectors, (index) => ({
      object: 'embedding',
      index,
      embedding: generate(DIMENSIONS, (at) => toFloat(index * DIMENSIONS + at)),
    })),
    model: EMBEDDING_MODEL,
    usage: { prompt_tokens: EMBEDDING_TOKENS, total_tokens: EMBEDDING_TOKENS },
  });
}
