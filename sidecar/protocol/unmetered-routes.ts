// The paid routes that Flyball does not parse: what it cannot know about their calls, and what to do instead. Denials and
// docs/reference/routes.md quote these.

import { type MissingFacts, TOOL_FACTS } from '../../core/decide/missing-facts.ts';

const BY_REQUESTS = 'use only Requests limits for this agent';

/** A kind of route. */
export type UnmeteredRoute = {
  readonly name: string;
  readonly path: RegExp;
  /** Why its cost cannot be counted: one sentence with the cause and the fix. */
  readonly why: string;
  /** What else it keeps from the rules; undefined if it runs no model that can call a tool. */
  readonly missing: MissingFacts | undefined;
};

function missingTools(why: string): MissingFacts {
  return { facts: TOOL_FACTS, why };
}

const ON_UNKNOWN_ROUTE = missingTools(
  'Flyball does not know this route, which may run a model: check the path, or give a service without models its own --upstream.',
);

/** Providers use similar path names, so each pattern matches a path suffix at any provider. The first match wins. */
export const UNMETERED_ROUTES: readonly UnmeteredRoute[] = [
  {
    name: 'batch of embeddings',
    path: /:asyncBatchEmbedContent$/,
    why: 'Flyball cannot meter this kind of batch: call batchEmbedContents instead.',
    missing: undefined,
  },
  {
    name: 'batch',
    path: /\/(?:batches|batch\/jobs|batchPredictionJobs)$|:batchGenerateContent$/,
    why: "Only batches of Anthropic's and OpenAI's own APIs are metered: send these requests one by one, or send the batch to one of those.",
    missing: missingTools("Flyball does not read this provider's batches: send these requests one by one."),
  },
  {
    name: 'training',
    path: /\/(?:fine_tuning\/jobs(?:\/[^/]+\/resume)?|tuningJobs|tunedModels)$/,
    why: `Training is billed when it ends, by tokens or hours that the request does not show: ${BY_REQUESTS}.`,
    missing: undefined,
  },
  {
    name: 'grading',
    path: /\/(?:evals\/[^/]+\/runs|graders\/run|live-judging)$|:validateReinforcementTuningReward$/,
    why: `The provider chooses how often the models of an evaluation run: call those models yourself, or ${BY_REQUESTS}.`,
    missing: missingTools(
      'The provider runs the models of an evaluation, with their tools: call those models yourself.',
    ),
  },
  {
    name: 'storage',
    path: /\/(?:cachedContents(?:\/[^/]+)?|vector_stores(?:\/[^/]+\/(?:files|file_batches))?)$/,
    why: `Storage is billed by time until it is deleted: ${BY_REQUESTS}. Calls that read from it are metered.`,
    missing: undefined,
  },
  {
    name: 'indexing',
    path: /:(?:importFile|uploadToFileSearchStore)$|\/libraries\/[^/]+\/documents$/,
    why: `The file is embedded later, and no response reports those tokens: ${BY_REQUESTS}.`,
    missing: undefined,
  },
  {
    name: 'search',
    path: /\/vector_stores\/[^/]+\/search$/,
    why: 'A search response reports no usage: use the file_search tool of a response, which is metered.',
    missing: undefined,
  },
  {
    name: 'sandbox',
    path: /\/(?:containers|environments(?:\/[^/]+\/files\/.+)?)$/,
    why: `A sandbox is billed by running time, which no response reports: ${BY_REQUESTS}.`,
    missing: undefined,
  },
  {
    name: 'client secret',
    path: /\/(?:client_secrets|realtime\/(?:transcription_)?sessions|auth_tokens|(?:chatkit|client)\/sessions)$/,
    why: `This route returns a key for calls that bypass Flyball: make those calls through Flyball, or ${BY_REQUESTS}.`,
    missing: missingTools(
      'This route returns a key for calls that bypass Flyball: make those calls through Flyball.',
    ),
  },
  {
    name: 'voice call',
    path: /\/realtime\/calls(?:\/[^/]+\/accept)?$/,
    why: `The audio and usage of a WebRTC or SIP call bypass Flyball: use the realtime WebSocket, or ${BY_REQUESTS}.`,
    missing: missingTools('The events of a WebRTC or SIP call bypass Flyball: use the realtime WebSocket.'),
  },
  {
    name: 'live session',
    path: /\/(?:realtime\/translations|live\/sessions(?:\/[^/]+\/\w+)?)$|\bBidiGenerate\w+$/,
    why: `Flyball cannot meter this kind of session: use OpenAI's realtime WebSocket, or ${BY_REQUESTS}.`,
    missing: missingTools(
      "Flyball cannot read this kind of session: open OpenAI's /realtime?model=NAME, with function tools only.",
    ),
  },
  {
    name: 'hosted agent',
    path: /\/(?:threads\/(?:[^/]+\/)?runs|sessions|automations|v1\/deployments|dreams|triggers|conversations|workflows|interns)(?:\/[^/]+){0,3}$/,
    why: `The provider makes this agent's model calls, so Flyball cannot see or stop them: run the agent yourself, or ${BY_REQUESTS}.`,
    missing: missingTools(
      "The provider makes this agent's model calls, so Flyball cannot check them: run the agent yourself.",
    ),
  },
  {
    name: 'video edit',
    path: /\/videos\/(?:edits|extensions|characters|[^/]+\/remix)$/,
    why: `The price depends on a stored video, which the request does not show: create a new video, or ${BY_REQUESTS}.`,
    missing: undefined,
  },
  {
    name: 'later result',
    path: /\/(?:async-invoke|videos(?:\/generations)?)$/,
    why: `The job is billed when it ends, and Flyball cannot read its price from this request: ${BY_REQUESTS}.`,
    missing: undefined,
  },
  {
    name: 'preset',
    path: /\/presets\/[^/]+\/(?:chat\/completions|messages|responses)$/,
    why: 'The path names a preset, whose model Flyball cannot see: call the route without the preset, and name the model.',
    missing: {
      facts: [...TOOL_FACTS, 'conversation', 'user', 'session', 'model'],
      why: 'Flyball does not read calls to a preset: call the route without the preset, and name the model.',
    },
  },
  {
    name: 'native API',
    path: /^\/(?:completions?|embeddings?|infill)$/,
    why: `Flyball cannot meter llama.cpp's native API: call /v1/completions or /v1/embeddings, or ${BY_REQUESTS}.`,
    missing: undefined,
  },
  {
    name: 'no price',
    path: /\/(?:voices|decisions|ocr|moderations|classifications|rerank(?:ing)?|score|(?:de)?tokenize|pooling|classify|images|invoke|apply|alpha\/search)$/,
    why: `Flyball has no price for this route, and cannot meter its responses: ${BY_REQUESTS}.`,
    missing: undefined,
  },
];

/** The kind of a paid route that is not metered; undefined if Flyball does not know it. `path` has no query. */
export function unmeteredRouteAt(path: string): UnmeteredRoute | undefined {
  return UNMETERED_ROUTES.find((route) => route.path.test(path));
}

/** The facts that a paid route does not supply, apart from its cost. An unknown route may run a model with tools. */
export function missingOnRoute(path: string): MissingFacts | undefined {
  const route = unmeteredRouteAt(path);
  return route === undefined ? ON_UNKNOWN_ROUTE : route.missing;
}
