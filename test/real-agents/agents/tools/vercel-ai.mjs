import { createGoogleGenerativeAI } from '@ai-sdk/google';
import { openai } from '@ai-sdk/openai';
import { stepCountIs, streamText } from 'ai';
import { fileTools, schema } from './file-tools.mjs';

// This provider does not read its base URL from the environment.
const google = createGoogleGenerativeAI({
  baseURL: `${process.env.GOOGLE_GEMINI_BASE_URL}/v1beta`,
  apiKey: 'dummy',
});
const models = { Responses: openai('gpt-5-mini'), Gemini: google('gemini-3-flash') };
const tools = Object.fromEntries(
  fileTools.map(({ name, ...rest }) => [name, { ...rest, inputSchema: schema }]),
);
const result = streamText({
  model: models[process.argv[2]],
  tools,
  prompt: 'hello',
  stopWhen: stepCountIs(5),
});
process.stdout.write(`${await result.text}\n`);
