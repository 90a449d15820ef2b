// An agent on the unchanged `openai` SDK that works at a steady pace until it is stopped. The SDK reads OPENAI_BASE_URL and
// OPENAI_API_KEY.

import OpenAI from 'openai';
import { createTally } from './tally.ts';

const callsPerS = Number(process.env.AGENT_CALLS_PER_S ?? 2);
const model = process.env.AGENT_MODEL ?? 'gpt-5-mini';

const client = new OpenAI({ maxRetries: 0 });
const tally = createTally('worker');

async function work(): Promise<void> {
  try {
    const { usage } = await client.chat.completions.create(
      { model, max_completion_tokens: 8, messages: [{ role: 'user', content: 'What next?' }] },
      // Lets a test measure at the provider how long calls were in transit.
      { headers: { 'x-sent-ms': String(Date.now()) } },
    );
    tally.ok(usage?.prompt_tokens ?? 0, usage?.completion_tokens ?? 0);
  } catch (cause) {
    tally.error(cause);
  }
}

tally.say(`${callsPerS} calls a second with ${model}`);
const timer = setInterval(() => void work(), 1_000 / callsPerS);
process.once('SIGTERM', () => {
  clearInterval(timer);
  tally.finish();
});
