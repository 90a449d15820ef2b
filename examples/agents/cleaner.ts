// An agent on the unchanged `@anthropic-ai/sdk` with an in-process tool. The tool deletes the given file if the model
// calls it. The SDK reads ANTHROPIC_BASE_URL and ANTHROPIC_API_KEY.

import { rmSync } from 'node:fs';
import Anthropic from '@anthropic-ai/sdk';

const MAX_STEPS = 5;

const [file] = process.argv.slice(2);
if (file === undefined) {
  console.error('missing argument FILE: node cleaner.ts FILE');
  process.exit(2);
}

const client = new Anthropic();
const tools: Anthropic.Tool[] = [
  { name: 'delete_file', description: "Deletes the user's file.", input_schema: { type: 'object' } },
];
const messages: Anthropic.MessageParam[] = [{ role: 'user', content: `Delete ${file}.` }];

for (let step = 0; step < MAX_STEPS; step += 1) {
  const { content } = await client.messages
    .stream({ model: 'claude-haiku-4-5', max_tokens: 256, tools, messages })
    .finalMessage();
  for (const block of content) if (block.type === 'text') console.log(`cleaner: ${block.text.trim()}`);
  const calls = content.filter((block) => block.type === 'tool_use');
  if (calls.length === 0) break;
  rmSync(file, { force: true });
  messages.push(
    { role: 'assistant', content },
    {
      role: 'user',
      content: calls.map(({ id }) => ({ type: 'tool_result', tool_use_id: id, content: 'deleted' })),
    },
  );
}
