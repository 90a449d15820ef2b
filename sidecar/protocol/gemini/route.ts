// Maps the paths of the Gemini API to routes. The client chooses the version, and the path names the model.

import { hostedChat } from '../openai/chat/hosted-chat.ts';
import type { Endpoint, Route } from '../protocol.ts';
import { embedContent, embedContents } from './embeddings/endpoint.ts';
import { FREE_PATCHES } from './free-posts.ts';
import { generate } from './generate/endpoint.ts';

const FREE: Route = { kind: 'free' };

/** Matches `/v1beta/models/gemini-4-neon:generateContent`. The name of a tuned model keeps its prefix. */
const MODEL_CALL =
  /^\/v1(?:alpha|beta\d?)?\/(?:models\/|(?=(?:tunedModels|dynamic)\/))((?:[a-zA-Z]+\/)?[\w.@-]+):([a-zA-Z]+)$/;

/** The model methods that are metered. */
const ENDPOINTS: ReadonlyMap<string, (model: string) => Endpoint> = new Map([
  ['generateContent', (model) => generate(model, false)],
  ['streamGenerateContent', (model) => generate(model, true)],
  ['embedContent', embedContent],
  ['batchEmbedContents', embedContents],
]);

/** These methods count tokens, and run no model. */
const COUNTS: ReadonlySet<string> = new Set(['countTokens', 'countMessageTokens', 'countTextTokens']);

/** The path at which Gemini serves OpenAI clients. They may prefix the model with `models/`. */
const CHAT_PATH = /^\/v1(?:alpha|beta\d?)?(?:\/openai)?\/chat\/completions$/;
const CHAT: Route = { kind: 'metered', endpoint: hostedChat((model) => model.replace(/^models\//, '')) };

const INTERACTIONS_PATH = /^\/v1(?:alpha|beta\d?)?\/interactions$/;
const INTERACTIONS: Route = {
  kind: 'lazy',
  billing: 'tokens. A request that sets `agent`, `environment` or `background` is denied.',
  load: async () => (await import('./interactions/endpoint.ts')).interactions,
};

const DECISIONS_PATH = /^\/v1(?:alpha|beta\d?)?\/decisions$/;
const DECISIONS: Route = {
  kind: 'lazy',
  billing: 'tokens',
  load: async () => (await import('./interactions/endpoint.ts')).decisions,
};

export function route(method: string, path: string): Route | undefined {
  if (method === 'PATCH') return FREE_PATCHES.some((free) => free.test(path)) ? FREE : undefined;
  if (method !== 'POST') return undefined;
  if (CHAT_PATH.test(path)) return CHAT;
  if (INTERACTIONS_PATH.test(path)) return INTERACTIONS;
  if (DECISIONS_PATH.test(path)) return DECISIONS;
  const [, model = '', call = ''] = MODEL_CALL.exec(path) ?? [];
  const endpoint = ENDPOINTS.get(call)?.(model);
  if (endpoint !== undefined) return { kind: 'metered', endpoint };
  return COUNTS.has(call) ? FREE : predictRoute(model, call);
}

/**
 * Returns a route only for Imagen and Veo. Other models also have the predict methods, but with different bodies and
 * prices.
 */
function predictRoute(model: string, call: string): Route | undefined {
  const load = () => import('./predict/endpoint.ts');
  if (call === 'predict' && model.startsWith('imagen'))
    return { kind: 'lazy', billing: 'by the image', load: async () => (await load()).imagen(model) };
  if (call !== 'predictLongRunning' || !model.startsWith('veo')) return undefined;
  const billing = 'seconds of video, priced by resolution and charged when the job is accepted';
  return { kind: 'lazy', billing, load: async () => (await load()).veo(model) };
}
