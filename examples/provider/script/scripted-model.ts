// A model that responds from a script, rejects the histories that real providers reject, and records every exchange.

import { type Fields, parseFields } from '../fields.ts';
import { type Generation, withOutputs } from '../generation.ts';
import type { Model, ModelRequest, Plan } from '../model.ts';
import { signatureOf, toOutputs } from '../output.ts';
import { type Reply, type ReplyBody, toBytes } from '../reply.ts';
import { readAnthropicHistory } from './anthropic-history.ts';
import { checkPrefixes, prefixOf } from './anthropic-prefix.ts';
import { readChatHistory } from './chat-history.ts';
import { readGeminiHistory } from './gemini-history.ts';
import type { History, Origin } from './history.ts';
import { ResponsesHistories } from './responses-history.ts';
import type { Api, Conversation, Script } from './script.ts';

/** One request to the model, and its response. */
export type RecordedExchange = {
  readonly request: Buffer;
  /** The body before any encoding or fault. */
  readonly response: Buffer;
  readonly conversation: Conversation;
  /** The reasons for a 400 response; empty for a valid request. */
  readonly problems: readonly string[];
};

/**
 * A model that follows a script. It keeps every exchange in memory, so use it for tests and demos, not for load tests.
 */
export class ScriptedModel implements Model {
  readonly exchanges: RecordedExchange[] = [];
  readonly #origins = new Map<string, Origin>();
  readonly #responses = new ResponsesHistories();
  readonly #script: Script;
  readonly #checksPrefix: boolean;

  constructor(script: Script, checksPrefix = false) {
    this.#checksPrefix = checksPrefix;
    this.#script = script;
  }

  answer({ api, body: request, deny }: ModelRequest, plan: Plan): Reply {
    const fields = parseFields(request) ?? {};
    const { problems: found, ...history } = this.#read(api, fields);
    const conversation = { api, ...history };
    const changed = this.#checksPrefix && api === 'anthropic' ? checkPrefixes(fields, this.#origins) : [];
    const problems = 'problem' in plan ? [plan.problem] : [...found, ...changed];
    const reply =
      'problem' in plan || problems.length > 0
        ? deny(problems.join('; '))
        : plan.toReply(this.#generate(fields, conversation, plan.generation));
    const body = withWhiteSpace(reply.body, api);
    this.exchanges.push({ request, response: toBytes(body), conversation, problems });
    return { ...reply, body };
  }

  #read(api: Api, body: Fields): History {
    switch (api) {
      case 'anthropic':
        return readAnthropicHistory(body, this.#origins);
      case 'chat':
        return readChatHistory(body);
      case 'responses':
        return this.#responses.read(body);
      case 'gemini':
        return readGeminiHistory(body, this.#origins);
    }
  }

  #generate(body: Fields, conversation: Conversation, planned: Generation): Generation {
    const { api } = conversation;
    const scripted = body.generate === false ? [] : this.#script(conversation);
    const blocks = scripted.filter(({ kind }) => api !== 'chat' || kind !== 'thinking');
    const answer = toOutputs(blocks, planned.number);
    const generation = withOutputs(planned, answer);
    const prefix = this.#checksPrefix ? prefixOf(body) : undefined;
    for (const output of answer) this.#origins.set(signatureOf(output), { output, answer, prefix });
    if (api === 'responses') this.#responses.add(body, generation);
    return generation;
  }
}

/** Adds the white space that real providers send, so that tests can detect a proxy that re-serializes a response. */
function withWhiteSpace(body: ReplyBody, api: Api): ReplyBody {
  const indent = (json: unknown): string => JSON.stringify(json, null, 2);
  const pad = (json: unknown): string => `${JSON.stringify(json).slice(0, -1)} }`;
  if (body.kind === 'plain') return { ...body, json: indent(body.json) };
  const format = body.kind === 'list' ? indent : pad;
  const events = Array.from(body.events, ({ data, ...event }) => ({
    ...event,
    data: typeof data === 'string' ? data : format(data),
    lineEnd: api === 'gemini' ? '\r\n' : '\n',
  }));
  return { ...body, events };
}
