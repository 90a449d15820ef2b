// Streams whose size says little about their tokens. A budget must end the endless ones, and no others.

import { describe, expect, it } from 'vitest';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { readUsed } from '../../front-ends/http/books.ts';
import { policyOf } from '../../governed.ts';
import { chat, EVENT_TOKENS, endOf, startWorld } from './world.ts';

useVirtualTime();

const start = (limit = 20_000) =>
  startWorld({
    policies: policyOf([`{name: daily, unit: TotalTokens, budget: {limit: ${limit}, period: Day}}`]),
  });

const toChunk = (delta: object, more = {}): string => JSON.stringify({ choices: [{ delta }], ...more });

/** Makes the server send `tokens` in all, in events that have `eventTokens` each. */
const sending = (event: string, eventTokens: number, tokens: number) => ({
  'x-event': encodeURIComponent(event),
  'x-repeats': String(EVENT_TOKENS / eventTokens),
  'x-tokens': String(tokens),
});

const THINKING = toChunk({
  role: 'assistant',
  content: '',
  reasoning: 'and ',
  reasoning_details: [{ type: 'reasoning.text', text: 'and ', format: 'anthropic-claude-v1', index: 0 }],
});
const ESCAPED = `{"choices":[{"delta":{"content":"${String.raw` \u044d\u0442\u043e`.repeat(100)}"}}]}`;
const WORDS = 'and '.repeat(100);
const BASE64 = 'iVBORw0KGgo+/9j4'.repeat(400);

describe.each([
  ['English', toChunk({ content: 'and ' }), 1],
  ['English in large events', toChunk({ content: WORDS }), 100],
  ["OpenRouter's thinking", THINKING, 1],
  ['Russian', toChunk({ content: ' это'.repeat(100) }), 100],
  ['Russian in escapes', ESCAPED, 100],
  ['thinking in two fields', toChunk({ reasoning: WORDS, reasoning_content: WORDS }), 100],
  [
    'text beside an unknown id',
    toChunk({ content: 'and ', trace: '0192f3a4-5b6c-7d8e-9f01-234567890123' }),
    1,
  ],
  ['single digits', toChunk({ content: '1' }), 1],
])('a stream of %s', (_what, event, eventTokens) => {
  it('is not ended within its budget', async () => {
    const headers = sending(event, eventTokens, 4_500);
    expect(await endOf(chat(await start(5_000), { headers }))).toBe('complete');
  });

  it('is ended near its budget despite a large cap, and is charged a fair estimate', async () => {
    const world = await start(5_000);
    const call = { body: { max_tokens: 128_000 }, headers: sending(event, eventTokens, 20_000) };
    expect(await endOf(chat(world, call))).toBe('BUDGET_OVERRUN');
    const tokens = world.generations[0]?.tokens ?? 0;
    expect(tokens).toBeGreaterThan(5_000);
    expect(tokens).toBeLessThanOrEqual(7_500);
    const { daily } = await readUsed(world);
    expect(daily).toBeGreaterThanOrEqual(tokens);
    expect(daily).toBeLessThan(1.3 * tokens);
  });
});

it.each([
  ['audio as the delta', JSON.stringify({ delta: BASE64 })],
  ['an image', toChunk({ images: [{ image_url: { url: `data:image/png;base64,${BASE64}` } }] })],
  ['an image in Markdown', toChunk({ content: `![chart](data:image/png;base64,${BASE64})` })],
])('a stream is not ended for the size of %s', async (_what, event) => {
  const headers = sending(event, EVENT_TOKENS, 4_500);
  expect(await endOf(chat(await start(5_000), { headers }))).toBe('complete');
});

it('a stream is ended by the usage that its server reports while it runs', async () => {
  const event = toChunk(
    { content: 'and '.repeat(4) },
    { usage: { prompt_tokens: 10, completion_tokens: 30_000 } },
  );
  const headers = sending(event, EVENT_TOKENS, 30_000);
  expect(await endOf(chat(await start(), { headers }))).toBe('BUDGET_OVERRUN');
});

it('a stream past its cap is not ended while only its estimate has spent the budget', async () => {
  const call = { body: { max_tokens: 100 }, headers: sending(THINKING, 1, 4_500) };
  expect(await endOf(chat(await start(5_000), call))).toBe('complete');
});
