// The answers of POST /v1/messages: where their usage is.

import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { shapeOf } from '../../read-answer/answer-shape.ts';
import { createEitherReader } from '../../read-answer/either-reader.ts';
import { KeySearch } from '../../json/key-search.ts';
import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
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
 * `message_start` brings the input and one token of output, each `message_delta` what there was in all up to then. So
 * `usage` of a stream that was cut before its `message_delta` has the true input and an output that is far too small:
 * whoever settles a cut stream takes the larger of that and what `outputBytes` says.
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
