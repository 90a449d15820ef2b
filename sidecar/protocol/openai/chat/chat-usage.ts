// Usage as chat completions report it: in a plain answer, and in the chunks of a stream.

import { type AnswerShape, shapeOf } from '../../read-answer/answer-shape.ts';
import { KeySearch } from '../../json/key-search.ts';
import type { StreamShape } from '../../read-answer/stream-reader.ts';

/** Some report, or fail, within a choice (Moonshot, OpenRouter) or in a field of their own (Groq). */
const REPORT = { usage: 'usage', error: 'error' } as const;
const OUTERMOST = { ...REPORT, model: 'model', service_tier: 'tier' } as const;

/** A plain answer. */
export const CHAT_ANSWER: AnswerShape = {
  ...shapeOf({ ...OUTERMOST, choices: shapeOf(REPORT, 'text'), x_groq: shapeOf(REPORT) }),
  usual: shapeOf({ ...OUTERMOST, choices: 'text' }),
};

const CHUNK = { ...OUTERMOST, choices: shapeOf(REPORT), x_groq: shapeOf(REPORT) } as const;

/** Images and audio stand beside these. */
const DELTA = shapeOf({ content: 'text', reasoning: 'text', reasoning_content: 'text', tool_calls: 'text' });

/** A stream of chunks. Once asked for, `usage` is in every chunk, with null in all but one, and stands near the end. */
export const CHAT_STREAM: StreamShape = {
  event: shapeOf(CHUNK),
  longEvent: shapeOf({ ...CHUNK, choices: shapeOf({ ...REPORT, delta: DELTA, text: 'text' }) }),
  report: new KeySearch('usage'),
  repeatsText: false,
};
