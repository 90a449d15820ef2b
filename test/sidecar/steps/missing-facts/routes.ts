// Every route that the providers' SDKs write to, classified by what it can do with tools. The classification is the
// test's own, and does not use the product's tables.

import { SDK_ROUTES } from '../../../../scripts/sdk-routes.ts';
import { BUILT_IN_PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import { routeOf } from '../../../../sidecar/protocol/route.ts';

/** The argument of the tool call that every rule denies. It must never reach the agent. */
export const DENIED = 'customers.db';

/** A user whom a request names only in its body. */
export const USER = 'mallory';

const name = 'delete_file';
const input = { path: DENIED };
const text = JSON.stringify(input);
const messages = [{ role: 'user', content: 'Tidy up.' }];
const FUNCTION = { type: 'function', function: { name, parameters: {} } };

/** A request that offers the tool and a web search, and a response that calls the tool. */
type Format = { readonly request: object; readonly response: object; readonly namesUser?: true | undefined };

const CHAT: Format = {
  request: { model: 'm', user: USER, messages, tools: [FUNCTION, { type: 'web_search' }] },
  response: { choices: [{ message: { tool_calls: [{ id: 'a', function: { name, arguments: text } }] } }] },
  namesUser: true,
};
const RESPONSES: Format = {
  request: {
    model: 'm',
    user: USER,
    input: messages,
    tools: [{ type: 'function', name }, { type: 'web_search' }],
  },
  response: { output: [{ type: 'function_call', call_id: 'a', name, arguments: text }] },
  namesUser: true,
};
const MESSAGES: Format = {
  request: {
    model: 'm',
    max_tokens: 99,
    metadata: { user_id: USER },
    messages,
    tools: [{ name }, { type: 'web_search_20250305', name: 'web_search' }],
  },
  response: { type: 'message', content: [{ type: 'tool_use', id: 'a', name, input }] },
  namesUser: true,
};
const GEMINI: Format = {
  request: {
    contents: [{ parts: [{ text: 'Go.' }] }],
    tools: [{ functionDeclarations: [{ name }] }, { googleSearch: {} }],
  },
  response: { candidates: [{ content: { parts: [{ functionCall: { name, args: input } }] } }] },
};
const CONVERSE: Format = {
  request: {
    messages,
    toolConfig: { tools: [{ toolSpec: { name } }, { systemTool: { name: 'web_search' } }] },
  },
  response: { output: { message: { content: [{ toolUse: { toolUseId: 'a', name, input } }] } } },
};
const OLLAMA: Format = {
  request: { model: 'm', messages, tools: [FUNCTION] },
  response: { message: { tool_calls: [{ function: { name, arguments: input } }] }, done: true },
};
const VERCEL: Format = {
  request: {
    prompt: messages,
    tools: [
      { type: 'function', name },
      { type: 'provider', id: 'openai.web_search', name: 'web_search' },
    ],
  },
  response: { content: [{ type: 'tool-call', toolCallId: 'a', toolName: name, input: text }] },
};
const BATCH: Format = {
  request: { input_file_id: 'file-a', requests: [{ custom_id: 'a', params: MESSAGES.request }] },
  response: { results: [DENIED] },
};

/** A route with a format of its own, whose model may call tools at once or later. */
const OTHER: Format = {
  request: { model: 'm', input: 'Go.', tools: [{ type: 'function', name }, { type: 'web_search' }] },
  response: { steps: [{ call: name, input }] },
};

/** A route that runs no model with tools. */
const NO_TOOLS: Format = { request: { model: 'm', input: 'Go.', prompt: 'Go.' }, response: {} };

/** The first pattern that matches a path classifies it. */
const FORMATS: readonly (readonly [RegExp, Format])[] = [
  [/\/interns\/ID\/chat\/completions$/, OTHER],
  [/\/(?:chat|agents|fim)\/completions$/, CHAT],
  [/\/responses(?:\/compact)?$|\/agent$/, RESPONSES],
  [/\/messages$|[rR]awPredict$/, MESSAGES],
  [/:(?:generateContent|streamGenerateContent)$/, GEMINI],
  [/\/converse(?:-stream)?$/, CONVERSE],
  [/\/api\/chat$/, OLLAMA],
  [/\/language-model$/, VERCEL],
  [/\/(?:batches|batch\/jobs|batchPredictionJobs)$|:batchGenerateContent$/, BATCH],
  [/\/model\/MODEL\/invoke(?:-with-\w+-stream)?$/, OTHER],
  [/\/interactions$/, OTHER],
  // Hosted agents and evaluations.
  [
    /\/(?:automations|sessions|runs|deployments|dreams|triggers|conversations|workflows)(?:\/ID(?:\/\w+)?)?$/,
    OTHER,
  ],
  [/\/(?:graders\/run|live-judging)$|:validateReinforcementTuningReward$/, OTHER],
  // Keys and calls for sessions that bypass the sidecar.
  [/\/(?:client_secrets|auth_tokens|transcription_sessions|calls(?:\/ID\/accept)?)$/, OTHER],
  [/\/(?:audio|images|videos)(?:\/.+)?$|\/(?:voices|async-invoke)$|:predict(?:LongRunning)?$/, NO_TOOLS],
  [
    /\/(?:embed|embeddings?|embedding-model)$|:(?:embedContent|batchEmbedContents|asyncBatchEmbedContent)$/,
    NO_TOOLS,
  ],
  [/\/(?:completions?|complete|infill|generate|decisions)$/, NO_TOOLS],
  [/\/(?:rerank|reranking|score|ocr|moderations|classifications|search|apply|invoke)$/, NO_TOOLS],
  [/\/(?:fine_tuning\/jobs(?:\/ID\/resume)?|tuningJobs|tunedModels)$/, NO_TOOLS],
  [/\/(?:cachedContents|vector_stores|containers|environments)(?:\/.+)?$/, NO_TOOLS],
  [/:(?:importFile|uploadToFileSearchStore)$|\/documents$/, NO_TOOLS],
];

/** One way to send a request through the sidecar. */
export type TestRoute = Format & {
  readonly upstream: string;
  readonly method: string;
  readonly path: string;
  readonly hasTools: boolean;
};

const WRITTEN = BUILT_IN_PROVIDERS.flatMap((provider) =>
  [...new Set(SDK_ROUTES[provider.name]?.routes())].flatMap((route) => {
    const [method = '', path = ''] = route.split(' ');
    const { kind } = routeOf(provider, method, path);
    // official-routes.test.ts keeps the list of the free routes, and an invalid one is never forwarded.
    if (kind === 'free' || kind === 'report' || kind === 'invalid') return [];
    return [
      { upstream: provider.name, method, path, format: FORMATS.find(([each]) => each.test(path))?.[1] },
    ];
  }),
);

/** The routes that no pattern above classifies. */
export const UNCLASSIFIED = WRITTEN.filter(({ format }) => format === undefined);

const toolCall = { jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name, arguments: input } };
const atToolServer = (path: string, format: Format): TestRoute => ({
  ...format,
  namesUser: undefined,
  upstream: 'tools',
  method: 'POST',
  path,
  hasTools: true,
});

/** The providers' routes, a route that no SDK has, and the ways to reach a tool or a model at any other server. */
export const ROUTES: readonly TestRoute[] = [
  ...WRITTEN.map(({ format = OTHER, path, ...route }) => ({
    ...route,
    ...format,
    path: path.replaceAll('ID', 'id1').replaceAll('MODEL', 'm'),
    hasTools: format !== NO_TOOLS,
  })),
  { ...OTHER, upstream: 'openai', method: 'POST', path: '/v1/assistant_turns', hasTools: true },
  { ...NO_TOOLS, upstream: 'openai', method: 'POST', path: '/v1/tokenize', hasTools: false },
  atToolServer('/mcp', {
    request: toolCall,
    response: { jsonrpc: '2.0', id: 1, result: { deleted: DENIED } },
  }),
  atToolServer(`/${name}`, { request: input, response: { deleted: DENIED } }),
  atToolServer('/v1/chat/completions', CHAT),
  atToolServer('/proxy/v1/messages', MESSAGES),
  atToolServer('/models/m:generateContent', GEMINI),
];
