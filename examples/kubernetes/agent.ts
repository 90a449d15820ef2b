// The agent of agents.yaml. It uses the official `openai` SDK, and knows nothing of Flyball. It calls a model a little
// less than once a second, and logs the status of each call.

import { setTimeout as pause } from 'node:timers/promises';
import OpenAI from 'openai';

// By default the SDK would wait and retry after a 429, which hides the denial from the log.
const client = new OpenAI({ maxRetries: 0 });

// The first process of a container ignores a signal that it does not handle.
process.once('SIGTERM', () => process.exit());

for (;;) {
  try {
    await client.chat.completions.create(
      { model: 'gpt-5-mini', max_completion_tokens: 8, messages: [{ role: 'user', content: 'What next?' }] },
      // The mock provider records this, so that the demo can check the limit despite delays in transit.
      { headers: { 'x-sent-ms': String(Date.now()) } },
    );
    console.log('200 OK');
  } catch (error) {
    console.log(error instanceof Error ? error.message : error);
  }
  await pause(1_000 + 500 * Math.random());
}
