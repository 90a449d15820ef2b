// Reads the usage from the answers of generateContent.

import { KeySearch } from '../../json/key-search.ts';
import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { shapeOf } from '../../read-answer/answer-shape.ts';
import { createEitherReader } from '../../read-answer/either-reader.ts';
import { StreamReader, type StreamShape } from '../../read-answer/stream-reader.ts';
import { TokenUsage } from '../token-usage.ts';

/** Besides text, parts contain media and opaque signatures, which do not count as text. */
const PARTS = shapeOf(
  { thoughtSignature: 'result', inlineData: 'result', codeExecutionResult: 'detail' },
  'text',
);

/** It is read member by member, because with its sources it can be too long to buffer. */
const GROUNDING = shapeOf({
  webSearchQueries: 'detail',
  imageSearchQueries: 'detail',
  groundingChunks: shapeOf({ web: 'detail', maps: 'detail', retrievedContext: 'detail' }),
});

/** The shape of an answer, and of each chunk of a stream. A chunk is an event or, without `alt=sse`, a list item. */
const ANSWER = shapeOf({
  candidates: shapeOf({
    content: shapeOf({ parts: PARTS }),
    finishReason: 'finish',
    groundingMetadata: GROUNDING,
    urlContextMetadata: shapeOf({ urlMetadata: 'detail' }),
  }),
  promptFeedback: 'result',
  usageMetadata: 'usage',
  modelVersion: 'model',
  error: 'error',
});

const STREAM: StreamShape = {
  event: ANSWER,
  longEvent: ANSWER,
  report: new KeySearch('usageMetadata'),
  repeatsText: false,
};

/** A reader for one answer of this model, plain or streamed. */
export function createUsageReader(model: string, asked: Asked, head: AnswerHead): UsageReader {
  const report = new TokenUsage(model);
  return createEitherReader(asked, head, (isStream) =>
    isStream ? new StreamReader(STREAM, report) : new AnswerReader({ ...ANSWER, mayBeList: true }, report),
  );
}
