// Drives the npm package @google/genai. The contract is in contract.ts.

import { readFileSync } from 'node:fs';
import { GoogleGenAI } from '@google/genai';
import { type SdkCall, type SdkText, serveCalls } from './contract.ts';
import { createRepeatingDispatcher } from './repeating-dispatcher.ts';

/** The package exports neither its version nor its manifest. */
const MANIFEST = new URL('../../package.json', import.meta.resolve('@google/genai'));
const { version }: { readonly version: string } = JSON.parse(readFileSync(MANIFEST, 'utf8'));

async function call(request: SdkCall): Promise<SdkText> {
  const { baseUrl, apiKey, model, maxTokens, prompt, extraBody, repeatedHeader } = request;
  // Typed as `object`, because the undici package's types differ from Node's built-in ones.
  const layer: object =
    repeatedHeader === '' ? {} : { dispatcher: createRepeatingDispatcher(repeatedHeader) };
  const { models } = new GoogleGenAI({
    apiKey,
    httpOptions: { baseUrl, extraBody, fetch: (url, init) => fetch(url, { ...init, ...layer }) },
  });
  const parameters = { model, contents: prompt, config: { maxOutputTokens: maxTokens } };
  if (request.mode === 'plain')
    return { text: (await models.generateContent(parameters)).text ?? '', pieces: 1 };
  const pieces: string[] = [];
  for await (const { text } of await models.generateContentStream(parameters)) pieces.push(text ?? '');
  return { text: pieces.join(''), pieces: pieces.length };
}

serveCalls(version, call);
