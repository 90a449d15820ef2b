// Describes where chat completions report usage: in a plain answer, and in the chunks of a stream.

import { KeySearch } from '../../json/key-search.ts';
import { type AnswerShape, shapeOf } from '../../read-answer/answer-shape.ts';
import type { StreamShape } from '../../read-answer/stream-reader.ts';

/** Some servers report usage or errors inside a choice (Moonshot, OpenRouter) or in their own field (Groq). */
const REPORT = { usage: 'usage', error: 'error' } as const;
const OUTERMOST = { ...REPORT, model: 'model', service_tier: 'tier', timings: 'timings' } as const;

/** A plain answer. */
export const CHAT_ANSWER: AnswerShape = {
  ...shapeOf({ ...OUTERMOST, choices: shapeOf(REPORT, 'text'), x_groq: shapeOf(REPORT) }),
  usual: shapeOf({ ...OUTERMOST, choices: 'text' }),
};

const CHUNK = { ...OUTERMOST, choices: shapeOf(REPORT), x_groq: shapeOf(REPORT) } as const;

/** The text fields of a delta. Images and audio are in other fields. */
const DELTA = shapeOf({ content: 'text', reasoning: 'text', reasoning_content: 'text', tool_calls: 'text' });

/** A stream of chunks. If requested, `usage` is near the end of every chunk, and is null in all but one. */
export const CHAT_STREAM: StreamShape = {
  event: shapeOf(CHUNK),
  longEvent: shapeOf({ ...CHUNK, choices: shapeOf({ ...REPORT, delta: DELTA, text: 'text' }) }),
  report: new KeySearch('usage'),
  repeatsText: false,
};
