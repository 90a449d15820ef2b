// Makes one call per protocol with its official client, configured only by the pod's environment. No client retries.

import { BedrockRuntimeClient, ConverseCommand } from '@aws-sdk/client-bedrock-runtime';
import { Ollama } from 'ollama';
import OpenAI from 'openai';
import { ResponsesWS } from 'openai/resources/responses/ws';

type Call = () => Promise<unknown>;

const PROMPT = 'What next?';
const messages = [{ role: 'user' as const, content: PROMPT }];

export function chat(headers: Readonly<Record<string, string>> = {}): Promise<unknown> {
  return new OpenAI({ maxRetries: 0 }).chat.completions.create(
    { model: 'gpt-5-mini', messages },
    { headers },
  );
}

function converse(): Promise<unknown> {
  const command = new ConverseCommand({
    modelId: 'eu.anthropic.claude-sonnet-4-5-20250929-v1:0',
    messages: [{ role: 'user', content: [{ text: PROMPT }] }],
  });
  return new BedrockRuntimeClient({ maxAttempts: 1 }).send(command);
}

function respondOnSocket(): Promise<unknown> {
  const socket = new ResponsesWS(new OpenAI());
  return new Promise((resolve, reject) => {
    socket.on('response.completed', resolve).on('error', reject);
    socket.send({ type: 'response.create', model: 'gpt-5-mini', input: PROMPT });
  });
}

async function search(): Promise<void> {
  const response = await fetch('http://provider.models.svc/tools/search');
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${text}`);
}

export const CALLS: Readonly<Record<string, Call>> = {
  openai: chat,
  bedrock: converse,
  websocket: respondOnSocket,
  http: search,
  ollama: () => new Ollama({ host: process.env.OLLAMA_HOST ?? '' }).chat({ model: 'qwen3:8b', messages }),
};

/** Resolves to the first error, or to `served` after `count` calls without one. */
export async function callUntilDenied(call: Call, count: number): Promise<string> {
  try {
    for (let made = 0; made < count; made++) await call();
    return 'served';
  } catch (error) {
    return String(error);
  }
}
