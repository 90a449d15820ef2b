// Reads the usage from the answers of POST /v1/messages.

import { KeySearch } from '../../json/key-search.ts';
import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { shapeOf } from '../../read-answer/answer-shape.ts';
import { createEitherReader } from '../../read-answer/either-reader.ts';
import { StreamReader, type StreamShape } from '../../read-answer/stream-reader.ts';
import { MessageUsage } from './message-usage.ts';

const ANSWER = shapeOf({ id: 'id', usage: 'usage', model: 'model', content: 'text', error: 'error' });

const EVENT = {
  type: 'type',
  message: shapeOf({ id: 'id', usage: 'usage', model: 'model' }),
  usage: 'usage',
  error: 'error',
} as const;

/**
 * `message_start` reports the input and one output token. Each `message_delta` reports the totals so far. So a stream
 * that is cut before its `message_delta` reports the true input, but far too little output. Settlement then takes the
 * larger of that and the estimate from `outputBytes`.
 */
const STREAM: StreamShape = {
  event: shapeOf(EVENT),
  longEvent: shapeOf({ ...EVENT, delta: shapeOf({ text: 'text', thinking: 'text', partial_json: 'text' }) }),
  report: new KeySearch('usage'),
  repeatsText: false,
};

/** A reader for one answer, plain or streamed. */
export function createUsageReader(asked: Asked, head: AnswerHead): UsageReader {
  const report = new MessageUsage();
  return createEitherReader(asked, head, (isStream) =>
    isStream ? new StreamReader(STREAM, report) : new AnswerReader(ANSWER, report),
  );
}
