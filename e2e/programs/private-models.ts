// Both ends of e2e/keys.slow.test.ts in one image, since each image takes seconds to build.
//   serve KEY...    a provider on port 443, with the certificate in /tls, that accepts these keys alone
//   call PROVIDER   one call of its official SDK, set up by the environment; with a URL behind it, to that address
//   idle

import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { createProvider } from '../../examples/provider/provider.ts';

async function serve(keys: readonly string[]): Promise<void> {
  const { url } = await createProvider({
    behaviour: ({ arrival }) => (keys.includes(arrival.account) ? {} : { status: 401 }),
  });
  const files = { cert: readFileSync('/tls/tls.crt'), key: readFileSync('/tls/tls.key') };
  createServer(files, (socket) => {
    pipeline(socket, connect(Number(new URL(url).port), '127.0.0.1'), socket, () => undefined);
  }).listen(443);
}

function call(provider: string | undefined, baseURL: string | undefined): Promise<unknown> {
  const options = { maxRetries: 0, ...(baseURL !== undefined && { baseURL }) };
  const messages = [{ role: 'user' as const, content: 'What next?' }];
  if (provider === 'gemini')
    return new GoogleGenAI({}).models.generateContent({ model: 'gemini-2.5-flash', contents: 'What next?' });
  if (provider === 'anthropic')
    return new Anthropic(options).messages.create({ model: 'claude-haiku-4-5', max_tokens: 8, messages });
  return new OpenAI(options).chat.completions.create({
    model: 'gpt-5-mini',
    max_completion_tokens: 8,
    messages,
  });
}

const [mode, ...words] = process.argv.slice(2);
if (mode === 'serve') await serve(words);
else if (mode === 'call') process.stdout.write(await call(words[0], words[1]).then(() => 'served', String));
else setInterval(() => undefined, 1e6);
