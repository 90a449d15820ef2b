// Maps the paths of the OpenAI API to routes.

import type { Endpoint, Route } from '../protocol.ts';
import { FREE_METHODS, PAID } from '../route.ts';
import { chat } from './chat/endpoint.ts';
import { hostedChat } from './chat/hosted-chat.ts';
import { embeddings } from './embeddings/endpoint.ts';
import { responses } from './responses/endpoint.ts';

const ENDPOINTS: ReadonlyMap<string, Endpoint> = new Map([
  ['/chat/completions', chat],
  ['/completions', chat],
  ['/responses', responses],
  // Summarises a conversation, with the same request and response format.
  ['/responses/compact', responses],
  ['/embeddings', embeddings],
]);

const IMAGES: Route = {
  kind: 'lazy',
  billing: 'text and image tokens, or the number of images if the model is priced per image',
  load: async () => (await import('./images/endpoint.ts')).images,
};

/** The endpoints for images, audio and video. */
const MEDIA: ReadonlyMap<string, Route> = new Map<string, Route>([
  ['/images/generations', IMAGES],
  ['/images/edits', IMAGES],
  ['/images/variations', IMAGES],
  [
    '/audio/speech',
    {
      kind: 'lazy',
      billing: 'characters or tokens. If the model is billed by tokens, set `stream_format: "sse"`.',
      load: async () => (await import('./audio/speech.ts')).speech,
    },
  ],
  [
    '/audio/transcriptions',
    {
      kind: 'lazy',
      billing: 'tokens or seconds of audio, depending on the model',
      load: async () => (await import('./audio/transcription.ts')).transcriptions,
    },
  ],
  [
    '/audio/translations',
    {
      kind: 'lazy',
      billing: 'seconds of audio (WAV or MP3 files only)',
      load: async () => (await import('./audio/transcription.ts')).translations,
    },
  ],
  [
    '/videos',
    {
      kind: 'lazy',
      billing: 'seconds of video, priced by resolution and charged when the job is accepted',
      load: async () => (await import('./videos/endpoint.ts')).videos,
    },
  ],
]);

/** A chat completion at Azure. The deployment overrides the model in the body. */
const DEPLOYMENT = /^(?:\/openai)?\/deployments\/([\w.-]{1,256})\/chat\/completions$/;

/** Matches a response id. LiteLLM's ids are base64, and some clients escape the `+` and `=` in them. */
const ID = String.raw`((?:[\w+=-]|%2[Bb]|%3[Dd])+)`;

/** Fetches or cancels a response. */
const RESPONSE = new RegExp(`^(?:GET /responses/${ID}|POST /responses/${ID}/cancel)$`);

/** The paths at which a GET opens a model session over WebSocket. */
const SESSIONS = /\/(?:realtime|responses)\/?$/;

/**
 * Maps an OpenAI path to a route. Fetching or cancelling a response is a `report` route, because the result may include
 * the response's usage.
 */
export function route(method: string, path: string): Route | undefined {
  const [, read, cancelled] = RESPONSE.exec(`${method} ${path}`) ?? [];
  const id = read ?? cancelled;
  if (id !== undefined) return { kind: 'report', endpoint: responses, id: decodeURIComponent(id) };
  if (FREE_METHODS.has(method)) return SESSIONS.test(path) ? PAID : undefined;
  const endpoint = method === 'POST' ? (ENDPOINTS.get(path) ?? deploymentAt(path)) : undefined;
  if (endpoint !== undefined) return { kind: 'metered', endpoint };
  return method === 'POST' ? MEDIA.get(path) : undefined;
}

function deploymentAt(path: string): Endpoint | undefined {
  const [, deployment] = DEPLOYMENT.exec(path) ?? [];
  return deployment === undefined ? undefined : hostedChat(() => deployment);
}
