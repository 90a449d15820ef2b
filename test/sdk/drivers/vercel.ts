// Drives the npm package ai with the provider named by its argument: `openai` is @ai-sdk/openai, which uses the
// Responses API by default, `openai-chat` the same with chat completions, `anthropic` is @ai-sdk/anthropic. The
// contract is in contract.ts.

import { VERSION as ANTHROPIC_VERSION, createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI, VERSION as OPENAI_VERSION } from '@ai-sdk/openai';
import { APICallError, generateText, type LanguageModel, RetryError, streamText } from 'ai';
import manifest from 'ai/package.json' with { type: 'json' };
import { type SdkCall, type SdkText, serveCalls } from './contract.ts';
import { createRepeatingDispatcher } from './repeating-dispatcher.ts';

const FLAVOURS: Readonly<
  Record<string, { readonly version: string; toModel(request: SdkCall): LanguageModel }>
> = {
  openai: {
    version: OPENAI_VERSION,
    toModel: (request) => createOpenAI(optionsOf(request))(request.model),
  },
  'openai-chat': {
    version: OPENAI_VERSION,
    toModel: (request) => createOpenAI(optionsOf(request)).chat(request.model),
  },
  anthropic: {
    version: ANTHROPIC_VERSION,
    toModel: (request) => createAnthropic(optionsOf(request))(request.model),
  },
};

const flavour = FLAVOURS[process.argv[2] ?? ''];
if (flavour === undefined) throw new Error(`the parameter must be one of ${Object.keys(FLAVOURS)}`);
const { version, toModel } = flavour;

function optionsOf(request: SdkCall): { baseURL: string; apiKey: string; fetch: typeof fetch } {
  return { baseURL: request.baseUrl, apiKey: request.apiKey, fetch: createFetch(request) };
}

/** Implements the call options that the SDK lacks in a custom `fetch`. */
function createFetch({ extraBody, repeatedHeader }: SdkCall): typeof fetch {
  // Typed as `object`, because the undici package's types differ from Node's built-in ones.
  const layer: object =
    repeatedHeader === '' ? {} : { dispatcher: createRepeatingDispatcher(repeatedHeader) };
  return (url, init) => {
    const body = JSON.stringify({ ...JSON.parse(String(init?.body)), ...extraBody });
    return fetch(url, { ...init, body, ...layer });
  };
}

async function call(request: SdkCall): Promise<SdkText> {
  const parameters = {
    model: toModel(request),
    maxOutputTokens: request.maxTokens,
    prompt: request.prompt,
  };
  try {
    if (request.mode === 'plain') return { text: (await generateText(parameters)).text, pieces: 1 };
    const pieces: string[] = [];
    // Without an onError the SDK prints errors. They come as parts of this stream; `textStream` would leave them out.
    for await (const part of streamText({ ...parameters, onError: () => undefined }).stream) {
      if (part.type === 'text-delta') pieces.push(part.text);
      if (part.type === 'error') throw part.error;
    }
    return { text: pieces.join(''), pieces: pieces.length };
  } catch (error) {
    throw withStatus(error);
  }
}

/** The SDK keeps status and headers on the error of the last request. */
function withStatus(error: unknown): unknown {
  const last = RetryError.isInstance(error) ? error.lastError : error;
  if (!(error instanceof Error && APICallError.isInstance(last))) return error;
  const { statusCode: status, responseHeaders } = last;
  return Object.assign(error, { status, requestID: responseHeaders?.['flyball-decision'] });
}

serveCalls(`${manifest.version} with ${version}`, call);
