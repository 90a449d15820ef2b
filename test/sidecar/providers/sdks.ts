// Makes a call with each official SDK, given only the environment variables that it reads. Each call resolves to the
// text and the tool calls.

import { AnthropicVertex } from '@anthropic-ai/vertex-sdk';
import { GoogleGenAI } from '@google/genai';
import Groq from 'groq-sdk';
import { Ollama } from 'ollama';
import OpenAI, { AzureOpenAI } from 'openai';
import { KEY } from './hosts.ts';

export type Ask = {
  readonly env: NodeJS.ProcessEnv;
  readonly prompt: string;
  readonly stream: boolean;
  readonly headers?: Record<string, string>;
};

/** `said` is the response as JSON, with all its events. `micros` is the published price of 100 tokens in and 20 out. */
export type Sdk = { readonly name: string; readonly micros: number; said(ask: Ask): Promise<string> };

async function toText(answer: unknown): Promise<string> {
  if (!(Symbol.asyncIterator in Object(answer))) return JSON.stringify(answer);
  const events: unknown[] = [];
  for await (const event of answer as AsyncIterable<unknown>) events.push(event);
  return JSON.stringify(events);
}

const messagesOf = (prompt: string) => [{ role: 'user' as const, content: prompt }];

function chatSdk(
  name: string,
  model: string,
  micros: number,
  create: (env: NodeJS.ProcessEnv) => OpenAI,
): Sdk {
  return {
    name,
    micros,
    said: ({ env, prompt, stream, headers = {} }) =>
      create(env)
        .chat.completions.create({ model, stream, messages: messagesOf(prompt) }, { headers })
        .then(toText),
  };
}

const openAiAt = (baseURL = ''): OpenAI => new OpenAI({ baseURL, apiKey: KEY });

export function azureOf(env: NodeJS.ProcessEnv, hasToken = false): AzureOpenAI {
  const key = hasToken ? { azureADTokenProvider: async () => KEY } : { apiKey: KEY };
  return new AzureOpenAI({ endpoint: env.AZURE_OPENAI_ENDPOINT, apiVersion: '2024-10-21', ...key });
}

/** Without a location, the client uses express mode. */
export function genAiOf(env: NodeJS.ProcessEnv, location?: string): GoogleGenAI {
  const httpOptions = { baseUrl: env.GOOGLE_VERTEX_BASE_URL ?? '' };
  return new GoogleGenAI({
    vertexai: true,
    apiKey: KEY,
    httpOptions,
    ...(location && { project: 'acme', location }),
  });
}

function geminiSdk(name: string, location?: string): Sdk {
  return {
    name,
    micros: 80,
    said: ({ env, prompt, stream, headers = {} }) => {
      const { models } = genAiOf(env, location);
      const asked = { model: 'gemini-2.5-flash', contents: prompt, config: { httpOptions: { headers } } };
      return (stream ? models.generateContentStream(asked) : models.generateContent(asked)).then(toText);
    },
  };
}

export function claudeOf(env: NodeJS.ProcessEnv, region: string): AnthropicVertex {
  // A minimal stub for Google's credentials.
  const authClient = {
    getRequestHeaders: async () => new Headers({ authorization: `Bearer ${KEY}` }),
  } as never;
  return new AnthropicVertex({
    baseURL: env.ANTHROPIC_VERTEX_BASE_URL,
    projectId: 'acme',
    region,
    authClient,
  });
}

function claudeSdk(region: string, micros: number): Sdk {
  return {
    name: `Claude on Vertex in ${region}`,
    micros,
    said: ({ env, prompt, stream, headers = {} }) =>
      claudeOf(env, region)
        .messages.create(
          {
            model: 'claude-opus-4-6@20260205',
            max_tokens: 50,
            stream,
            messages: messagesOf(prompt),
          },
          { headers },
        )
        .then(toText),
  };
}

export const SDKS: readonly Sdk[] = [
  geminiSdk('Gemini on Vertex', 'europe-west4'),
  geminiSdk('Gemini on Vertex in express mode'),
  claudeSdk('global', 1_000),
  claudeSdk('us-east5', 1_100),
  chatSdk('OpenAI on Vertex', 'google/gemini-2.5-flash', 80, (env) =>
    openAiAt(`${env.GOOGLE_VERTEX_BASE_URL}/v1/projects/acme/locations/global/endpoints/openapi`),
  ),
  chatSdk('Azure with a key', 'prod', 27, azureOf),
  chatSdk('Azure with an Entra token', 'prod', 27, (env) => azureOf(env, true)),
  chatSdk('Azure at /openai/v1', 'prod', 27, (env) => openAiAt(`${env.AZURE_OPENAI_ENDPOINT}/openai/v1`)),
  {
    name: 'Groq',
    micros: 75,
    said: ({ env, prompt, stream, headers = {} }) =>
      new Groq({ baseURL: env.GROQ_BASE_URL, apiKey: KEY }).chat.completions
        .create({ model: 'llama-3.3-70b-versatile', stream, messages: messagesOf(prompt) }, { headers })
        .then(toText),
  },
  chatSdk('Mistral', 'mistral-small-latest', 27, (env) => openAiAt(env.MISTRAL_BASE_URL)),
  chatSdk('OpenRouter', 'anthropic/claude-opus-4.6', 777, (env) => openAiAt(env.OPENROUTER_API_BASE)),
  chatSdk('xAI', 'grok-4.3', 555, (env) => openAiAt(env.XAI_API_BASE)),
  chatSdk('vLLM', 'openai/gpt-oss-120b', 0, (env) => openAiAt(env.VLLM_BASE_URL)),
  chatSdk('OpenAI on Ollama', 'gpt-oss-20b', 0, (env) => openAiAt(env.OLLAMA_BASE_URL)),
  {
    name: 'Ollama',
    micros: 0,
    said: ({ env, prompt, stream, headers = {} }) => {
      const client = new Ollama({ host: env.OLLAMA_HOST ?? '', headers });
      const asked = { model: 'qwen3:8b', messages: messagesOf(prompt) };
      return (stream ? client.chat({ ...asked, stream }) : client.chat(asked)).then(toText);
    },
  },
];
