// An agent that calls once a second and prints each call's status, plus the time and cause of any failure.

import OpenAI, { APIError } from 'openai';

const client = new OpenAI({ maxRetries: 0 });

const print = (line: string): boolean => process.stdout.write(`${line}\n`);

async function call(): Promise<void> {
  try {
    const messages = [{ role: 'user' as const, content: 'What next?' }];
    await client.chat.completions.create({ model: 'gpt-5-mini', max_completion_tokens: 8, messages });
    print('200');
  } catch (error) {
    print(`${error instanceof APIError ? error.message : error} (${new Date().toISOString()})`);
  }
}

const timer = setInterval(() => void call(), 1_000);
process.once('SIGTERM', () => clearInterval(timer));
