// The calls that a row sends. Each load checks every response.

import { randomBytes, randomUUID } from 'node:crypto';
import { Conversation, type Post } from '../turn/conversation.ts';
import { API_KEY, OUTPUT_TOKENS, type TurnApi } from '../turn/workload.ts';
import { EMBEDDING_MODEL, EMBEDDING_TOKENS, toEmbeddings } from './embeddings.ts';
import { QUESTIONS, type QuestionApi } from './questions.ts';
import { type SearchArguments, toSearchCall, toSearchResponse } from './search-tool.ts';
import type { Counter, Subject } from './subject.ts';
import { buildLog, generate } from './texts.ts';

export type Load = {
  /** The number of concurrent callers, each with its own connection. */
  readonly callers: number;
  /** The number of calls that each caller makes in one slice. */
  readonly calls: number;
  /** What a sidecar counts for each call. */
  readonly counts: readonly [Counter, number];
  /** Creates a caller. The returned function makes its next call. */
  open(subject: Subject, post: Post): () => Promise<void>;
};

const OUTPUT: Load['counts'] = ['outputTokens', OUTPUT_TOKENS];

function checkResponse(response: Buffer, expected: Buffer): void {
  if (!response.equals(expected)) throw new Error(`unexpected response: ${response.subarray(0, 500)}`);
}

/** Questions of 2 KB, each with other text. `nextUser` names the user of each. */
export function questions(
  { turns: api, path, request, response }: QuestionApi,
  nextUser?: () => string,
): Load {
  const [log, expected] = [buildLog('question', 1_800), Buffer.from(JSON.stringify(response))];
  return {
    callers: 4,
    calls: 50,
    counts: OUTPUT,
    open: ({ baseOf, caller }, post) => {
      const url = new URL(baseOf(api) + path);
      const headers = api.headers(randomUUID(), caller?.token ?? API_KEY);
      return async () => {
        const body = Buffer.from(JSON.stringify(request(`Why did build ${randomUUID()} fail?\n${log}`)));
        const user = nextUser && { 'flyball-user': nextUser() };
        checkResponse(await post(url, { ...headers, ...user }, body), expected);
      };
    },
  };
}

/** The signature and header of a PNG file with 1,280 by 720 pixels. */
const PNG_START = Buffer.from('89504e470d0a1a0a0000000d4948445200000500000002d0', 'hex');

/** Questions to Anthropic's API about `count` screenshots of `bytes` each. */
export function screenshots(count: number, bytes: number, calls: number): Load {
  const images = generate(count, () => {
    const data = Buffer.concat([PNG_START, randomBytes(bytes)]).toString('base64');
    return { type: 'image', source: { type: 'base64', media_type: 'image/png', data } };
  });
  const request = (text: string): object => ({
    ...QUESTIONS.messages.request(text),
    messages: [{ role: 'user', content: [{ type: 'text', text }, ...images] }],
  });
  return { ...questions({ ...QUESTIONS.messages, request }), calls };
}

/** Conversations that start with 800 KB of build logs, and grow by 10 KB in each turn. */
export function longTurns(api: TurnApi): Load {
  return {
    callers: 4,
    calls: 4,
    counts: OUTPUT,
    open: (subject, post) => {
      const conversation = new Conversation({ ...api, resultOf: buildLog }, { ...subject, post }, 800_000);
      return () => conversation.talk(1);
    },
  };
}

/** The first turns of new conversations, which have 60 KB of instructions and tools. */
export function firstTurns(api: TurnApi): Load {
  return {
    callers: 8,
    calls: 4,
    counts: OUTPUT,
    open: (subject, post) => () => new Conversation(api, { ...subject, post }).talk(1),
  };
}

type Embeddings = {
  readonly input: readonly unknown[];
  /** The number of vectors in the response. */
  readonly vectors: number;
  readonly calls: number;
  readonly acceptsGzip?: boolean;
};

export function embeddings({ input, vectors, calls, acceptsGzip }: Embeddings): Load {
  const headers = { authorization: `Bearer ${API_KEY}`, ...(acceptsGzip && { 'accept-encoding': 'gzip' }) };
  return {
    callers: 1,
    calls,
    counts: ['inputTokens', EMBEDDING_TOKENS],
    open: ({ baseOf }, post) => {
      const url = new URL(`${baseOf({ provider: 'openai' })}/v1/embeddings?vectors=${vectors}`);
      const body = Buffer.from(JSON.stringify({ model: EMBEDDING_MODEL, input }));
      const expected = Buffer.from(toEmbeddings(vectors));
      return async () => checkResponse(await post(url, headers, body), expected);
    },
  };
}

/** MCP tool calls, one at a time, as an agent makes them. */
export function searches(calls: number, result: SearchArguments['result'], queryBytes = 50): Load {
  const headers = { accept: 'application/json, text/event-stream' };
  const log = buildLog('query', queryBytes);
  let lastId = 0;
  return {
    callers: 1,
    calls,
    counts: ['toolCalls', 1],
    open: ({ baseOf }, post) => {
      const url = new URL(`${baseOf({ provider: 'tools' })}/mcp`);
      return async () => {
        const id = ++lastId;
        const args = { query: `${id} ${log}`, result };
        const response = await post(url, headers, Buffer.from(toSearchCall(id, args)));
        checkResponse(response, Buffer.from(toSearchResponse(id, args)));
      };
    },
  };
}
