// The Responses API through the openai SDK: plain, streamed, in the background, and continuing an earlier response.

import { expect, test } from 'vitest';
import { collect, INPUT_TOKENS, OPENAI_MODEL, OUTPUT_TOKENS, readBill, useProvider } from './fixture.ts';

const fixture = useProvider();
const ASKED = { model: OPENAI_MODEL, input: 'hello there' };

function header(name: string, value: string): { headers: Record<string, string> } {
  return { headers: { [`x-provider-${name}`]: value } };
}

test('a non-streamed response reports the expected tokens, and the meter bills the same', async () => {
  const answer = await fixture.openai.responses.create(ASKED);
  expect(answer).toMatchObject({
    id: 'resp_mock_1',
    status: 'completed',
    usage: { input_tokens: INPUT_TOKENS, output_tokens: OUTPUT_TOKENS },
  });
  expect(answer.output_text.split(' ')).toHaveLength(OUTPUT_TOKENS);
  expect(await readBill(fixture.provider)).toEqual([INPUT_TOKENS, OUTPUT_TOKENS]);
});

test('input may be a list of items, and instructions count as an extra message', async () => {
  const { usage } = await fixture.openai.responses.create({
    model: OPENAI_MODEL,
    instructions: 'Be brief.',
    input: [{ role: 'user', content: 'hello there' }],
  });
  expect(usage?.input_tokens).toBe(INPUT_TOKENS + 4 + 3);
});

test('a stream ends with the complete response, and each word is billed as it is sent', async () => {
  const events = await collect(await fixture.openai.responses.create({ ...ASKED, stream: true }));
  expect(events.map(({ sequence_number }) => sequence_number)).toEqual(events.map((_, index) => index));
  expect(events.filter(({ type }) => type === 'response.output_text.delta')).toHaveLength(OUTPUT_TOKENS);
  expect(events.at(-1)).toMatchObject({
    type: 'response.completed',
    response: { usage: { input_tokens: INPUT_TOKENS, output_tokens: OUTPUT_TOKENS } },
  });
  expect(await readBill(fixture.provider)).toEqual([INPUT_TOKENS, OUTPUT_TOKENS]);
});

test.each([false, true])('a response truncated by the cap is incomplete (streamed: %s)', async (stream) => {
  const asked = { ...ASKED, max_output_tokens: 5 };
  const answer = stream
    ? (await collect(await fixture.openai.responses.create({ ...asked, stream: true }))).at(-1)
    : { type: 'response.incomplete', response: await fixture.openai.responses.create(asked) };
  expect(answer).toMatchObject({
    type: 'response.incomplete',
    response: { status: 'incomplete', usage: { output_tokens: 5 } },
  });
});

test('a background response is billed immediately and reports usage after enough polls', async () => {
  const { openai, provider } = fixture;
  const asked = { ...ASKED, background: true };
  const { id, status, usage } = await openai.responses.create(asked, header('pending-polls', '2'));
  expect([status, usage]).toEqual(['queued', null]);
  expect(await readBill(provider)).toEqual([INPUT_TOKENS, OUTPUT_TOKENS]);
  const polls = [
    await openai.responses.retrieve(id),
    await openai.responses.retrieve(id),
    await openai.responses.retrieve(id),
  ];
  expect(polls.map((poll) => [poll.status, poll.usage?.output_tokens])).toEqual([
    ['in_progress', undefined],
    ['in_progress', undefined],
    ['completed', OUTPUT_TOKENS],
  ]);
  const events = await collect(await openai.responses.retrieve(id, { stream: true }));
  expect(events.at(-1)?.type).toBe('response.completed');
  expect(await readBill(provider)).toEqual([INPUT_TOKENS, OUTPUT_TOKENS]);
});

test('a background response that is cancelled early never reports usage', async () => {
  const { openai } = fixture;
  const { id } = await openai.responses.create({ ...ASKED, background: true });
  expect((await openai.responses.cancel(id)).status).toBe('cancelled');
  expect(await openai.responses.retrieve(id)).toMatchObject({ status: 'cancelled', usage: null });
});

test('a chained response counts the previous input and output as input', async () => {
  const { openai } = fixture;
  const { id } = await openai.responses.create(ASKED);
  const { usage } = await openai.responses.create({ ...ASKED, previous_response_id: id });
  expect(usage?.input_tokens).toBe(2 * INPUT_TOKENS + OUTPUT_TOKENS);
});

test.each([
  [{ model: OPENAI_MODEL }, 400],
  [{ ...ASKED, model: '' }, 400],
  [{ ...ASKED, max_output_tokens: 0 }, 400],
  [{ ...ASKED, previous_response_id: 'resp_unknown' }, 400],
])('rejects %j', async (asked, status) => {
  await expect(fixture.openai.responses.create(asked)).rejects.toMatchObject({ status });
});

test('an unknown response id returns not found', async () => {
  await expect(fixture.openai.responses.retrieve('resp_unknown')).rejects.toMatchObject({ status: 404 });
});
