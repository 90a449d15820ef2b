// Drives the npm package openai, or an older release whose alias in package.json is the only parameter. The contract is
// in contract.ts.

import { type SdkCall, type SdkText, serveCalls } from './contract.ts';
import { createRepeatingDispatcher } from './repeating-dispatcher.ts';

const line = process.argv[2] ?? 'openai';
// The types are those of the newest release; the calls that are made here are the same in all.
const { OpenAI }: typeof import('openai') = await import(line);
const { VERSION }: typeof import('openai/version') = await import(`${line}/version`);

async function call(request: SdkCall): Promise<SdkText> {
  const { baseUrl, apiKey, repeatedHeader } = request;
  const client = new OpenAI({
    baseURL: baseUrl,
    apiKey,
    ...(repeatedHeader === ''
      ? {}
      : { fetchOptions: { dispatcher: createRepeatingDispatcher(repeatedHeader) } }),
  });
  const body = {
    model: request.model,
    max_completion_tokens: request.maxTokens,
    messages: [{ role: 'user' as const, content: request.prompt }],
    ...request.extraBody,
  };
  if (request.mode === 'plain') {
    const answer = await client.chat.completions.create(body);
    return { text: answer.choices[0]?.message.content ?? '', pieces: 1 };
  }
  const pieces: string[] = [];
  for await (const { choices } of await client.chat.completions.create({ ...body, stream: true })) {
    pieces.push(choices[0]?.delta.content ?? '');
  }
  return { text: pieces.join(''), pieces: pieces.length };
}

serveCalls(VERSION, call);
