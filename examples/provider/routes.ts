// The routes of the mock provider.

import {
  toAnthropicError,
  toAnthropicModelList,
  toMessageReply,
  toTokenCountReply,
} from './anthropic-wire.ts';
import type { Behaviour } from './behaviour.ts';
import { answerGemini, isGeminiPath, toGeminiPathName } from './gemini-routes.ts';
import { toGeminiError, toGeminiModelList } from './gemini-wire.ts';
import { planGeneration, withCompaction, withOutputs } from './generation.ts';
import type { Plan } from './model.ts';
import { toChatReply, toEmbeddingReply, toOpenAiError, toOpenAiModelList } from './openai-wire.ts';
import { parseEmbeddingPrompt, parsePrompt, parseResponsePrompt } from './prompt.ts';
import type { Reply } from './reply.ts';
import type { Request } from './request.ts';
import { toResponseId, toResponseReply, toStoredReply } from './responses-wire.ts';
import type { Api } from './script/script.ts';

type Route = (request: Request, behaviour: Behaviour) => Reply;

const ROUTES: ReadonlyMap<string, Route> = new Map<string, Route>([
  ['POST /v1/chat/completions', toModelRoute('chat', planChat)],
  ['POST /v1/embeddings', answerEmbeddings],
  ['POST /v1/responses', toModelRoute('responses', planResponse)],
  ['POST /v1/messages', toModelRoute('anthropic', planMessage)],
  ['POST /v1/messages/count_tokens', answerTokenCount],
]);

const STORED_PATH = /^\/v1\/responses\/([^/]+)(\/cancel)?$/;
const TOOL_PATH = /^\/tools\/([^/]+)/;

/** Responds to a request. `models` appear in the model lists, but other models are served too. */
export function answer(request: Request, behaviour: Behaviour, models: readonly string[]): Reply {
  if (behaviour.status !== 200) {
    return toError(request, behaviour.status, `The mock was asked to answer ${behaviour.status}.`);
  }
  return isGeminiPath(request.path)
    ? answerGemini(request, behaviour, models)
    : answerOther(request, behaviour, models);
}

function answerOther(request: Request, behaviour: Behaviour, models: readonly string[]): Reply {
  const { method, path } = request;
  const route = ROUTES.get(`${method} ${path}`);
  if (route !== undefined) return route(request, behaviour);
  const [, id, cancel] = STORED_PATH.exec(path) ?? [];
  if (id !== undefined && method === (cancel === undefined ? 'GET' : 'POST')) {
    return answerStored(request, id, cancel !== undefined);
  }
  const tool = TOOL_PATH.exec(path)?.[1];
  if (tool !== undefined) return toToolReply(tool);
  if (method === 'GET' && path === '/v1/models') return toModelList(request, models);
  return toError(request, 404, `The mock does not know ${method} on this path.`);
}

/** Lists the models in the format of the caller's API. All three APIs have this path. */
function toModelList({ number, google, anthropic }: Request, models: readonly string[]): Reply {
  if (google) return toGeminiModelList(models);
  return anthropic ? toAnthropicModelList(models, number) : toOpenAiModelList(models, number);
}

/** Builds an error response in the format of the API that the request targets. */
export function toError(
  request: Pick<Request, 'number' | 'path' | 'anthropic'>,
  status: number,
  message: string,
): Reply {
  if (isGeminiPath(request.path)) return toGeminiError(status, message);
  const anthropic = request.anthropic || request.path.startsWith('/v1/messages');
  return anthropic
    ? toAnthropicError(status, message, request.number)
    : toOpenAiError(status, message, request.number);
}

/** The name under which the meter counts a path: the route, `/v1/responses/ID`, `models/ID:generateContent`, `/tools/<name>`, or `other`. */
export function toPathName(path: string): string {
  if (isGeminiPath(path)) return toGeminiPathName(path);
  const known = path === '/v1/models' || [...ROUTES.keys()].some((route) => route.endsWith(` ${path}`));
  if (known) return path;
  return STORED_PATH.test(path) ? '/v1/responses/ID' : (TOOL_PATH.exec(path)?.[0] ?? 'other');
}

function toModelRoute(api: Api, plan: (request: Request, behaviour: Behaviour) => Plan): Route {
  return (request, behaviour) =>
    request.generator.answer(
      { api, body: request.body, deny: (problem) => toError(request, 400, problem) },
      plan(request, behaviour),
    );
}

function planChat({ body, number }: Request, behaviour: Behaviour): Plan {
  const prompt = parsePrompt(body);
  if (prompt.kind === 'invalid') return prompt;
  return {
    generation: planGeneration(prompt.value, behaviour, number),
    toReply: (generation) => toChatReply(prompt.value, generation, behaviour.interleavedCalls),
  };
}

function answerEmbeddings(request: Request): Reply {
  const prompt = parseEmbeddingPrompt(request.body);
  return prompt.kind === 'invalid'
    ? toError(request, 400, prompt.problem)
    : toEmbeddingReply(prompt.value, request.number);
}

function planResponse(request: Request, behaviour: Behaviour): Plan {
  const prompt = parseResponsePrompt(request.body);
  if (prompt.kind === 'invalid') return prompt;
  const { responses, number } = request;
  const { previousId, inputTokens } = prompt.value;
  if (previousId !== undefined && responses.find(previousId) === undefined) {
    return { problem: 'previous_response_id: there is no such response' };
  }
  const context = previousId === undefined ? 0 : responses.contextTokens(previousId);
  const planned = planGeneration({ ...prompt.value, inputTokens: inputTokens + context }, behaviour, number);
  const isWarmUp = request.body.includes('"generate":false');
  return {
    generation: isWarmUp ? withOutputs(planned, []) : planned,
    toReply: (generation) => {
      responses.add(toResponseId(number), generation, prompt.value.background ? behaviour.pendingPolls : 0);
      return toResponseReply(prompt.value, generation);
    },
  };
}

/**
 * Serves a stored response. Each poll brings it closer to completion. Cancelling ends it unless it is already complete.
 */
function answerStored({ responses, query, number, ...request }: Request, id: string, cancel: boolean): Reply {
  const stored = responses.find(id);
  if (stored === undefined) return toError({ number, ...request }, 404, 'There is no such response.');
  if (cancel && stored.pendingPolls > 0) stored.isCancelled = true;
  const reply = toStoredReply(stored, query.get('stream') === 'true', number);
  stored.pendingPolls = Math.max(0, stored.pendingPolls - 1);
  return reply;
}

function planMessage(request: Request, behaviour: Behaviour): Plan {
  const prompt = parsePrompt(request.body);
  if (prompt.kind === 'invalid') return prompt;
  if (prompt.value.maxOutputTokens === undefined) return { problem: 'max_tokens: Field required' };
  const single = { ...prompt.value, choices: 1 };
  return {
    generation: withCompaction(planGeneration(single, behaviour, request.number), behaviour.compactionTokens),
    toReply: (generation) => toMessageReply(single, generation),
  };
}

function answerTokenCount(request: Request): Reply {
  const prompt = parsePrompt(request.body);
  return prompt.kind === 'invalid'
    ? toError(request, 400, prompt.problem)
    : toTokenCountReply(prompt.value, request.number);
}

function toToolReply(tool: string): Reply {
  return {
    status: 200,
    headers: {},
    charge: undefined,
    body: { kind: 'plain', json: { tool, ok: true }, outputTokens: 0 },
  };
}
