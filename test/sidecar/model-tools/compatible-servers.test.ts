// Habits of servers that speak chat completions.

import { expect, it } from 'vitest';
import { ask, PLAIN, STREAMED, startScripted } from './forms.ts';

const DELETE = { id: 'a', type: 'function', function: { name: 'delete_file', arguments: '{"path":"§"}' } };

it('withholds a call of a plain answer that also has an empty delta', async () => {
  const governed = await startScripted();
  const choice = { message: { tool_calls: [DELETE] }, delta: { role: 'assistant', content: '' } };
  void governed.answer({ object: 'chat.completion', choices: [choice] });
  const answer = await ask(governed, PLAIN.chat);
  expect(answer).not.toContain('§');
  expect(JSON.parse(answer).choices[0].message.content).toContain('was not run');
});

it('withholds a call without index and id behind one without arguments', async () => {
  const governed = await startScripted();
  const calls = [{ name: 'list', arguments: '' }, DELETE.function];
  void governed.answer([{ choices: [{ delta: { tool_calls: calls.map((each) => ({ function: each })) } }] }]);
  expect(await ask(governed, STREAMED.chat)).not.toContain('§');
});
