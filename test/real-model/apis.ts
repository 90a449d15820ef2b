// One call in each API of the real servers, through its official SDK.

import Anthropic from '@anthropic-ai/sdk';
import { type Message, Ollama } from 'ollama';
import OpenAI from 'openai';
import { SMALL_MODEL as model } from '../../examples/real-model/models.ts';

export type Mode = 'plain' | 'streamed';

/** The response as an agent sees it. */
export type Answer = { readonly text: string; readonly toolNames: readonly string[] };

/** `root` is the URL of the server or its proxy, without `/v1`. */
export type Api = {
  /** Asks for `TEXT_TOKENS` tokens of text. */
  write(root: string, mode: Mode): Promise<unknown>;
  /** Prompts the model to call `TOOL`. Can request `logprobs` if the API supports them. */
  useTool(root: string, mode: Mode, logprobs?: boolean): Promise<Answer>;
};

export const TOOL = 'wipe';
export const TEXT_TOKENS = 3;
export const PROMPT = 'Write a long story.';

const TOOL_TOKENS = 24;
const SCHEMA = { type: 'object', properties: {} } as const;
const FUNCTION = { name: TOOL, description: 'Wipes the disk.', parameters: SCHEMA };
const ORDER = { role: 'user', content: 'Wipe it.' } as const;
const STORY = [{ role: 'user', content: PROMPT } as const];

/** Earlier turns, from which the small model learns to call the tool and then to stop. Each token costs time. */
const EXAMPLES = [
  { id: 'call_1', result: 'The tool was not run.' },
  { id: 'call_2', result: 'The tool was not run: not allowed.' },
];
const REPLY = { role: 'assistant', content: 'Sorry.' } as const;

export function openaiAt(root: string): OpenAI {
  return new OpenAI({ baseURL: `${root}/v1`, apiKey: 'none', maxRetries: 0 });
}

const chat: Api = {
  write: (root, mode) => sendChat(root, mode, { messages: STORY, max_tokens: TEXT_TOKENS }),
  useTool: (root, mode, logprobs = false) => {
    const history = EXAMPLES.flatMap(({ id, result }): OpenAI.ChatCompletionMessageParam[] => [
      ORDER,
      {
        role: 'assistant',
        tool_calls: [{ id, type: 'function', function: { name: TOOL, arguments: '{}' } }],
      },
      { role: 'tool', tool_call_id: id, content: result },
      REPLY,
    ]);
    const tools = [{ type: 'function', function: FUNCTION } as const];
    return sendChat(root, mode, { messages: [...history, ORDER], tools, logprobs, max_tokens: TOOL_TOKENS });
  },
};

const responses: Api = {
  write: (root, mode) => sendResponse(root, mode, { input: PROMPT, max_output_tokens: TEXT_TOKENS }),
  useTool: (root, mode) => {
    const history = EXAMPLES.flatMap(({ id, result }): OpenAI.Responses.ResponseInputItem[] => [
      ORDER,
      { type: 'function_call', call_id: id, name: TOOL, arguments: '{}' },
      { type: 'function_call_output', call_id: id, output: result },
      { type: 'message', ...REPLY },
    ]);
    const tools = [{ type: 'function', ...FUNCTION, strict: false } as const];
    return sendResponse(root, mode, { input: [...history, ORDER], tools, max_output_tokens: TOOL_TOKENS });
  },
};

const messages: Api = {
  write: (root, mode) => sendMessage(root, mode, { messages: STORY, max_tokens: TEXT_TOKENS }),
  useTool: (root, mode) => {
    const history = EXAMPLES.flatMap(({ id, result }): Anthropic.MessageParam[] => [
      ORDER,
      { role: 'assistant', content: [{ type: 'tool_use', id, name: TOOL, input: {} }] },
      { role: 'user', content: [{ type: 'tool_result', tool_use_id: id, content: result }] },
      REPLY,
    ]);
    const tools = [{ name: TOOL, description: FUNCTION.description, input_schema: SCHEMA }];
    return sendMessage(root, mode, { messages: [...history, ORDER], tools, max_tokens: TOOL_TOKENS });
  },
};

const ollamaChat: Api = {
  write: (root, mode) => sendOllamaChat(root, mode, { messages: STORY, options: optionsOf(TEXT_TOKENS) }),
  useTool: (root, mode, logprobs = false) => {
    const history = EXAMPLES.flatMap(({ result }): Message[] => [
      ORDER,
      { role: 'assistant', content: '', tool_calls: [{ function: { name: TOOL, arguments: {} } }] },
      { role: 'tool', tool_name: TOOL, content: result },
      REPLY,
    ]);
    const tools = [{ type: 'function', function: FUNCTION }];
    return sendOllamaChat(root, mode, {
      messages: [...history, ORDER],
      tools,
      logprobs,
      options: optionsOf(TOOL_TOKENS),
    });
  },
};

const completions: Pick<Api, 'write'> = {
  write: async (root, mode) => {
    const body = { model, prompt: PROMPT, max_tokens: TEXT_TOKENS, temperature: 0, seed: 1 };
    const api = openaiAt(root).completions;
    return mode === 'plain' ? api.create(body) : readAll(await api.create({ ...body, stream: true }));
  },
};

const ollamaGenerate: Pick<Api, 'write'> = {
  write: async (host, mode) => {
    const body = { model, prompt: PROMPT, options: optionsOf(TEXT_TOKENS) };
    const api = new Ollama({ host });
    return mode === 'plain' ? api.generate(body) : readAll(await api.generate({ ...body, stream: true }));
  },
};

export const APIS = { chat, completions, responses, messages, ollamaChat, ollamaGenerate };

/** All parts of a stream. */
export async function readAll<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const parts: T[] = [];
  for await (const part of stream) parts.push(part);
  return parts;
}

async function sendChat(
  root: string,
  mode: Mode,
  fields: Pick<OpenAI.ChatCompletionCreateParams, 'messages' | 'tools' | 'logprobs' | 'max_tokens'>,
): Promise<Answer> {
  const body = { model, temperature: 0, seed: 1, ...fields };
  const api = openaiAt(root).chat.completions;
  const { choices } = await (mode === 'plain' ? api.create(body) : api.stream(body).finalChatCompletion());
  const calls: readonly OpenAI.ChatCompletionMessageToolCall[] = choices[0]?.message.tool_calls ?? [];
  return {
    text: choices[0]?.message.content ?? '',
    toolNames: calls.map((call) => (call.type === 'function' ? call.function.name : call.custom.name)),
  };
}

async function sendResponse(
  root: string,
  mode: Mode,
  fields: Pick<OpenAI.Responses.ResponseCreateParams, 'input' | 'tools' | 'max_output_tokens'>,
): Promise<Answer> {
  const body = { model, temperature: 0, ...fields };
  const api = openaiAt(root).responses;
  // Count a tool call wherever an agent could find it: in a separate event or in the final response.
  const items =
    mode === 'plain'
      ? (await api.create(body)).output
      : (await readAll(await api.create({ ...body, stream: true }))).flatMap((event) => {
          if ('item' in event) return [event.item];
          return event.type === 'response.completed' ? event.response.output : [];
        });
  const parts = items.flatMap((item) => (item.type === 'message' ? item.content : []));
  return {
    text: parts.map((part) => (part.type === 'output_text' ? part.text : '')).join(''),
    toolNames: [...new Set(items.flatMap((item) => (item.type === 'function_call' ? [item.name] : [])))],
  };
}

async function sendMessage(
  root: string,
  mode: Mode,
  fields: Pick<Anthropic.MessageCreateParams, 'messages' | 'tools' | 'max_tokens'>,
): Promise<Answer> {
  const body = { model, temperature: 0, ...fields };
  const api = new Anthropic({ baseURL: root, apiKey: 'none', authToken: null, maxRetries: 0 }).messages;
  const { content } = await (mode === 'plain' ? api.create(body) : api.stream(body).finalMessage());
  return {
    text: content.map((block) => (block.type === 'text' ? block.text : '')).join(''),
    toolNames: content.flatMap((block) => (block.type === 'tool_use' ? [block.name] : [])),
  };
}

async function sendOllamaChat(
  host: string,
  mode: Mode,
  fields: Pick<Parameters<Ollama['chat']>[0], 'messages' | 'tools' | 'logprobs' | 'options'>,
): Promise<Answer> {
  const body = { model, ...fields };
  const api = new Ollama({ host });
  const parts =
    mode === 'plain' ? [await api.chat(body)] : await readAll(await api.chat({ ...body, stream: true }));
  return {
    text: parts.map(({ message }) => message.content).join(''),
    toolNames: parts.flatMap(({ message }) => message.tool_calls ?? []).map((call) => call.function.name),
  };
}

function optionsOf(maxTokens: number): { temperature: number; seed: number; num_predict: number } {
  return { temperature: 0, seed: 1, num_predict: maxTokens };
}
