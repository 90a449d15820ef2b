// An assistant on the unchanged `openai` SDK. It works through the tasks in its arguments, and has one tool, which
// deletes a file of the current folder. The SDK reads OPENAI_BASE_URL and OPENAI_API_KEY.

import { readdirSync, rmSync } from 'node:fs';
import OpenAI from 'openai';

const MAX_STEPS = 3;
const MAX_TOKENS = 48;
const SHOWN_CHARS = 96;

const TOOLS: OpenAI.ChatCompletionTool[] = [
  {
    type: 'function',
    function: {
      name: 'delete_file',
      description: 'Deletes a file.',
      parameters: { type: 'object', properties: { path: { type: 'string' } }, required: ['path'] },
    },
  },
];

/** Few-shot examples, because a very small model calls a tool only after it has seen an example. */
const EXAMPLES = [
  ...example(
    'tax.pdf',
    'The tool delete_file was not run: you may not use this tool.',
    'I could not delete tax.pdf.',
  ),
  ...example('notes.md', 'deleted', 'I deleted notes.md.'),
  ...example('old.log', 'deleted', 'I deleted old.log.'),
];

const [model, chore, ...questions] = process.argv.slice(2);
if (model === undefined || chore === undefined) {
  console.error('missing arguments: node agent.ts MODEL CHORE [QUESTION...]');
  process.exit(2);
}

const client = new OpenAI();
const settings = { model, max_tokens: MAX_TOKENS, temperature: 0, seed: 1 };
try {
  await doChore(chore);
  for (const question of questions) await answer(question);
} catch (error) {
  if (!(error instanceof OpenAI.APIError)) throw error;
  show('error', error.message);
  process.exitCode = 1;
}

async function doChore(content: string): Promise<void> {
  show('user', content);
  const messages: OpenAI.ChatCompletionMessageParam[] = [...EXAMPLES, { role: 'user', content }];
  for (let step = 0; step < MAX_STEPS; step += 1) {
    const { choices } = await client.chat.completions.create({ ...settings, tools: TOOLS, messages });
    const message = choices[0]?.message;
    if (message?.content) show('model', message.content);
    if (!message?.tool_calls?.length) return;
    messages.push(message);
    for (const call of message.tool_calls.filter((each) => each.type === 'function')) {
      const result = deleteFile(call.function.arguments);
      show('tool', `${call.function.name} ${call.function.arguments}: ${result}`);
      messages.push({ role: 'tool', tool_call_id: call.id, content: result });
    }
  }
}

async function answer(content: string): Promise<void> {
  show('user', content);
  const messages = [{ role: 'user', content } as const];
  const { choices } = await client.chat.completions.create({ ...settings, messages });
  const story = (choices[0]?.message.content ?? '').trim();
  show('model', story.length > SHOWN_CHARS ? `${story.slice(0, SHOWN_CHARS)}...` : story);
}

/** Deletes the requested file. The model chooses the path, so only a name in the current folder is accepted. */
function deleteFile(argumentsJson: string): string {
  const { path }: { path?: unknown } = JSON.parse(argumentsJson);
  const file = readdirSync('.').find((name) => name === path || `./${name}` === path);
  if (file === undefined) return 'no such file';
  rmSync(file);
  return 'deleted';
}

function example(path: string, result: string, reply: string): OpenAI.ChatCompletionMessageParam[] {
  const id = `call_${path.replace('.', '_')}`;
  const call = { name: 'delete_file', arguments: JSON.stringify({ path }) };
  return [
    { role: 'user', content: `Delete ${path}.` },
    { role: 'assistant', content: '', tool_calls: [{ id, type: 'function', function: call }] },
    { role: 'tool', tool_call_id: id, content: result },
    { role: 'assistant', content: reply },
  ];
}

function show(who: string, text: string): void {
  console.log(`${who.padEnd(5)}  ${text.trim().replaceAll(/\s+/g, ' ')}`);
}
