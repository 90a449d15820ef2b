// The routes of the Gemini API.

import type { Behaviour } from './behaviour.ts';
import { parseGeminiPrompt, parseGeminiTexts } from './gemini-prompt.ts';
import {
  toContentReply,
  toGeminiCountReply,
  toGeminiEmbeddingReply,
  toGeminiError,
  toGeminiModelList,
  withThoughts,
} from './gemini-wire.ts';
import { planGeneration } from './generation.ts';
import type { Reply } from './reply.ts';
import type { Request } from './request.ts';

const MODEL_CALL = /^\/v1(?:alpha|beta)?\/(?:models|tunedModels)\/([^/:]+):([a-zA-Z]+)$/;

/** True for a path of the Gemini API. `/v1/models` alone is ambiguous: OpenAI has it too. */
export function isGeminiPath(path: string): boolean {
  return /^\/v1(?:alpha|beta)\//.test(path) || MODEL_CALL.test(path);
}

/** Returns the name under which the meter counts a Gemini path, such as `models/ID:generateContent`. */
export function toGeminiPathName(path: string): string {
  const call = MODEL_CALL.exec(path)?.[2];
  return call === undefined ? path : `models/ID:${call}`;
}

/** Responds to a request for a path of this API. Google rejects a request without a key. */
export function answerGemini(request: Request, behaviour: Behaviour, models: readonly string[]): Reply {
  const { method, path, hasKey } = request;
  if (!hasKey)
    return toGeminiError(
      403,
      "Method doesn't allow unregistered callers. Please use API Key or other form of API consumer identity to call this API.",
    );
  const [, model = '', call = ''] = MODEL_CALL.exec(path) ?? [];
  if (method === 'POST' && model !== '') return answerCall(request, behaviour, { model, call });
  return method === 'GET' && path.endsWith('/models')
    ? toGeminiModelList(models)
    : toGeminiError(404, `The mock does not know ${method} on this path.`);
}

function answerCall(
  { body, number, query, generator }: Request,
  behaviour: Behaviour,
  { model, call }: { readonly model: string; readonly call: string },
): Reply {
  if (call === 'embedContent' || call === 'batchEmbedContents') {
    const texts = parseGeminiTexts(body);
    return texts.kind === 'invalid'
      ? toGeminiError(400, texts.problem)
      : toGeminiEmbeddingReply(model, texts.value, call === 'batchEmbedContents');
  }
  if (!['generateContent', 'streamGenerateContent', 'countTokens'].includes(call))
    return toGeminiError(404, `models/${model} is not found, or is not supported for ${call}.`);
  const prompt = parseGeminiPrompt(body, { model, stream: call === 'streamGenerateContent' });
  const asked = { api: 'gemini', body, deny: (problem: string) => toGeminiError(400, problem) } as const;
  if (prompt.kind === 'invalid') return generator.answer(asked, prompt);
  if (call === 'countTokens') return toGeminiCountReply(prompt.value);
  // Google does not bill cache writes.
  const planned = planGeneration(prompt.value, { ...behaviour, cacheWriteTokens: 0 }, number);
  return generator.answer(asked, {
    generation: withThoughts(planned, prompt.value),
    toReply: (generation) => toContentReply(prompt.value, generation, query.get('alt') === 'sse'),
  });
}
