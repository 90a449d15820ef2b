// The follow-up request to the provider returns an empty 200 response.

import { expect, it } from 'vitest';
import { call, inTurn } from '../../../../examples/provider/script/script.ts';
import { ask, FORMS, type Form, PLAIN, STREAMED, start, startScripted } from './forms.ts';

/** A response that contains only a forbidden tool call. */
async function forbiddenAnswer(form: Form): Promise<string> {
  const governed = await start({ provider: { script: inTurn([call('delete_file', {})]) } });
  await ask(governed, form);
  return String(governed.provider.exchanges[0]?.response);
}

it.each(FORMS)('treats an empty follow-up response like an error status: $name', async (form) => {
  const [first, governed] = await Promise.all([forbiddenAnswer(form), startScripted()]);
  const endedBy = async (body: string, status: number): Promise<string> => {
    void governed.answer(first).then(() => governed.answer(body, status));
    return (await ask(governed, form)).replaceAll(/[0-9a-f]{24}|decision \w+/g, '');
  };
  const afterError = await endedBy('{}', 500);
  expect(afterError).toContain('was not run');
  for (const body of ['', '\n', '{}', 'data: [DONE]\n\n']) expect(await endedBy(body, 200)).toBe(afterError);
});

it('adds the missing tool result to the next request when the follow-up to a stored response was empty', async () => {
  const [first, governed] = await Promise.all([forbiddenAnswer(STREAMED.responses), startScripted()]);
  void governed.answer(first).then(() => governed.answer(''));
  await ask(governed, STREAMED.responses);
  const [previous_response_id] = /resp_\w+/.exec(first) ?? [];
  const [request] = await Promise.all([
    governed.answer({}),
    ask(governed, PLAIN.responses, { previous_response_id }),
  ]);
  expect(request).toMatchObject({
    previous_response_id,
    text: expect.stringContaining('function_call_output'),
  });
});
