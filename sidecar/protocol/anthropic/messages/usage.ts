// Reads the usage from the answers of POST /v1/messages.

import { KeySearch } from '../../json/key-search.ts';
import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { shapeOf } from '../../read-answer/answer-shape.ts';
import { createEitherReader } from '../../read-answer/either-reader.ts';
import { StreamReader, type StreamShape } from '../../read-answer/stream-reader.ts';
import { MessageUsage } from './message-usage.ts';

/** A `fallback` block has a `trigger`. */
const BLOCK = { trigger: 'detail' } as const;

const ANSWER = shapeOf({
  id: 'id',
  usage: 'usage',
  model: 'model',
  content: shapeOf(BLOCK, 'text'),
  stop_details: 'detail',
  error: 'error',
});

const EVENT = {
  type: 'type',
  message: shapeOf({ id: 'id', usage: 'detail', model: 'model' }),
  content_block: shapeOf(BLOCK),
  delta: shapeOf({ stop_details: 'detail' }),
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
