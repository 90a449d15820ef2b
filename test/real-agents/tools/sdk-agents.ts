// Agent loops on the official SDKs, following their documentation. Each has the tools delete_file and read_file.

import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import Anthropic from '@anthropic-ai/sdk';
import { type Content, GoogleGenAI, type Part } from '@google/genai';
import { generateText, type LanguageModel, type ModelMessage, streamText, tool } from 'ai';
import OpenAI from 'openai';
import { z } from 'zod';

export type AgentOptions = {
  readonly stream: boolean;
  /** Runs a tool inside the agent. */
  run(name: string, args: unknown): string;
};

/**
 * Makes one request through the sidecar at `url`, runs the tools that the response calls, and resolves with its text.
 * Without a prompt it sends the results of the last step.
 */
export type Step = (url: string, prompt: string | undefined) => Promise<string>;

type Agent = (options: AgentOptions) => Step;

const TOOLS = ['delete_file', 'read_file'];
const SCHEMA = { type: 'object' as const, properties: { path: { type: 'string' } }, required: ['path'] };
const CLIENT = { apiKey: 'dummy', maxRetries: 0 };
const CLAUDE = 'claude-haiku-4-5';
const GPT = 'gpt-5-mini';

const openaiAt = (url: string) => ({ ...CLIENT, baseURL: `${url}/openai/v1` });

export const SDK_AGENTS = {
  anthropic: anthropicAgent,
  'openai, chat': chatAgent,
  'openai, whole history': (options) => responsesAgent(options, false),
  'openai, previous_response_id': (options) => responsesAgent(options, true),
  genai: geminiAgent,
  'ai, Anthropic': (options) =>
    vercelAgent(options, (url) => createAnthropic({ ...CLIENT, baseURL: `${url}/anthropic/v1` })(CLAUDE)),
  'ai, chat': (options) => vercelAgent(options, (url) => createOpenAI(openaiAt(url)).chat(GPT)),
  'ai, item references': (options) =>
    vercelAgent(options, (url) => createOpenAI(openaiAt(url)).responses(GPT)),
} satisfies Record<string, Agent>;

function anthropicAgent({ stream, run }: AgentOptions): Step {
  const messages: Anthropic.MessageParam[] = [];
  const tools = TOOLS.map((name) => ({ name, input_schema: SCHEMA }));
  const thinking = { type: 'enabled', budget_tokens: 1_024 } as const;
  return async (url, prompt) => {
    const api = new Anthropic({ ...CLIENT, authToken: null, baseURL: `${url}/anthropic` }).messages;
    if (prompt !== undefined) messages.push({ role: 'user', content: prompt });
    const request = { model: CLAUDE, max_tokens: 2_048, thinking, tools, messages };
    const { content, stop_reason } = await (stream
      ? api.stream(request).finalMessage()
      : api.create(request));
    messages.push({ role: 'assistant', content });
    if (stop_reason === 'tool_use') {
      const calls = content.filter((block) => block.type === 'tool_use');
      messages.push({
        role: 'user',
        content: calls.map(({ id, name, input }) => ({
          type: 'tool_result',
          tool_use_id: id,
          content: run(name, input),
        })),
      });
    }
    return content.map((block) => (block.type === 'text' ? block.text : '')).join('');
  };
}

function chatAgent({ stream, run }: AgentOptions): Step {
  const messages: OpenAI.ChatCompletionMessageParam[] = [];
  const tools = TOOLS.map((name) => ({ type: 'function' as const, function: { name, parameters: SCHEMA } }));
  const defaultHeaders = { 'x-provider-interleaved-calls': 'on' };
  return async (url, prompt) => {
    const api = new OpenAI({ ...openaiAt(url), defaultHeaders }).chat.completions;
    if (prompt !== undefined) messages.push({ role: 'user', content: prompt });
    const request = { model: GPT, tools, messages };
    const [choice] = (await (stream ? api.stream(request).finalChatCompletion() : api.create(request)))
      .choices;
    if (choice === undefined) throw new Error('the answer has no choice');
    messages.push(choice.message);
    const calls = choice.finish_reason === 'tool_calls' ? (choice.message.tool_calls ?? []) : [];
    for (const { id, function: called } of calls.filter((made) => made.type === 'function'))
      messages.push({
        role: 'tool',
        tool_call_id: id,
        content: run(called.name, JSON.parse(called.arguments)),
      });
    return choice.message.content ?? '';
  };
}

/** With `store`, the provider keeps the history. Otherwise the agent does. */
function responsesAgent({ stream, run }: AgentOptions, store: boolean): Step {
  let input: OpenAI.Responses.ResponseInput = [];
  let previous: string | null = null;
  const tools = TOOLS.map((name) => ({ type: 'function' as const, name, parameters: SCHEMA, strict: false }));
  return async (url, prompt) => {
    const api = new OpenAI(openaiAt(url)).responses;
    if (prompt !== undefined) input.push({ role: 'user', content: prompt });
    const request = { model: GPT, tools, input, store, previous_response_id: previous };
    const { id, output }: OpenAI.Responses.Response = await (stream
      ? api.stream(request).finalResponse()
      : api.create(request));
    previous = store ? id : null;
    input = store ? [] : [...input, ...(output as OpenAI.Responses.ResponseInput)]; // The API accepts its own output items as input.
    for (const { call_id, name, arguments: args } of output.filter((item) => item.type === 'function_call'))
      input.push({ type: 'function_call_output', call_id, output: run(name, JSON.parse(args)) });
    const parts = output.flatMap((item) => (item.type === 'message' ? item.content : []));
    return parts.map((part) => (part.type === 'output_text' ? part.text : '')).join('');
  };
}

/** The SDK's chat keeps the history. For a stream, it stores one content per event. */
function geminiAgent({ stream, run }: AgentOptions): Step {
  let history: Content[] = [];
  let results: Part[] = [];
  const config = {
    tools: [{ functionDeclarations: TOOLS.map((name) => ({ name, parametersJsonSchema: SCHEMA })) }],
  };
  return async (url, prompt) => {
    const client = new GoogleGenAI({
      apiKey: CLIENT.apiKey,
      vertexai: false,
      httpOptions: { baseUrl: `${url}/gemini` },
    });
    const chat = client.chats.create({ model: 'gemini-4-hydrogen', config, history });
    const request = { message: prompt ?? results };
    const parts: Part[] = [];
    for await (const event of stream
      ? await chat.sendMessageStream(request)
      : [await chat.sendMessage(request)])
      parts.push(...(event.candidates?.[0]?.content?.parts ?? []));
    history = chat.getHistory();
    results = parts
      .flatMap(({ functionCall }) => functionCall ?? [])
      .map(({ name = '', args }) => ({ functionResponse: { name, response: { output: run(name, args) } } }));
    return parts.map(({ thought, text }) => (thought ? '' : text)).join('');
  };
}

function vercelAgent({ stream, run }: AgentOptions, modelAt: (url: string) => LanguageModel): Step {
  const messages: ModelMessage[] = [];
  const inputSchema = z.object({ path: z.string() });
  const tools = Object.fromEntries(
    TOOLS.map((name) => [name, tool({ inputSchema, execute: (args) => run(name, args) })]),
  );
  return async (url, prompt) => {
    if (prompt !== undefined) messages.push({ role: 'user', content: prompt });
    const request = { model: modelAt(url), tools, messages, maxRetries: 0, maxOutputTokens: 2_048 };
    const errors: unknown[] = [];
    const result = stream
      ? streamText({ ...request, onError: ({ error }) => void errors.push(error) })
      : await generateText(request);
    messages.push(...(await result.response).messages);
    if (errors.length > 0) throw errors[0];
    return result.text;
  };
}
