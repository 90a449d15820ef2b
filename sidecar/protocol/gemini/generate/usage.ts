// The answers of generateContent: where their usage is.

import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { shapeOf } from '../../read-answer/answer-shape.ts';
import { createEitherReader } from '../../read-answer/either-reader.ts';
import { KeySearch } from '../../json/key-search.ts';
import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { StreamReader, type StreamShape } from '../../read-answer/stream-reader.ts';
import { TokenUsage } from '../token-usage.ts';

/** Beside the text of the model, parts hold its media and what it wants back unread. */
const PARTS = shapeOf({ thoughtSignature: 'result', inlineData: 'result' }, 'text');

/** An answer, and each chunk of a stream: an event, or without `alt=sse` an item of one list. */
const ANSWER = shapeOf({
  candidates: shapeOf({
    content: shapeOf({ parts: PARTS }),
    finishReason: 'finish',
    groundingMetadata: 'tools',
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
