// The usage reports that the installed SDKs declare, and what Flyball does with each of their fields.

import type { Usage } from '../../../../core/call/usage.ts';
import { RealtimeUsage } from '../../../../sidecar/front-ends/websocket/realtime/realtime-call.ts';
import { mapOf } from '../../../../sidecar/protocol/json/json.ts';
import { PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import { routeOf } from '../../../../sidecar/protocol/route.ts';
import { factsWith, PLAIN } from '../transcript.ts';

export type UsageApi = {
  readonly name: string;
  /** Declaration files, relative to node_modules. */
  readonly files: readonly string[];
  /** The types that declare the API's usage report. Their fields are merged. */
  readonly types: readonly string[];
  /** Returns the usage that Flyball parses from a response with this report. */
  readonly read: (report: object) => Promise<Usage | undefined> | Usage | undefined;
  /** Sample reports that together contain every parsed field. Removing any such field must change the usage. */
  readonly samples: readonly object[];
  /** The reason why each remaining field is ignored, keyed by a pattern that matches its full path. */
  readonly unread: Readonly<Record<string, string>>;
};

/** Reads a non-streamed response to `POST path` of a provider. */
function at(name: string, path: string, toBody: (report: object) => object): UsageApi['read'] {
  return async (report) => {
    const provider = PROVIDERS.find((each) => each.name === name);
    const route = provider && routeOf(provider, 'POST', path);
    if (route?.kind !== 'metered' && route?.kind !== 'lazy')
      throw new Error(`${name} does not meter ${path}`);
    const endpoint = route.kind === 'lazy' ? await route.load(new Map()) : route.endpoint;
    const reader = endpoint.createUsageReader(factsWith({ stream: false }), PLAIN);
    reader.push(Buffer.from(JSON.stringify(toBody(report))));
    reader.end();
    return reader.usage();
  };
}

const inUsage = (usage: object): object => ({ usage });
const inMetadata = (usageMetadata: object): object => ({ usageMetadata });
const audio = (count: string, tokens: number): object[] => [{ modality: 'AUDIO', [count]: tokens }];

const LIVE_SECONDS = 'the duration of live input, which an HTTP request does not have';
export const SUM = 'the sum of counts that are read';
export const TEXT = 'text is what remains of a count after its media';
export const IN_OUTPUT = 'a part of the output, at the same price';
export const DEFAULT_TTL = 'what remains of the cache writes after those with the long lifetime';
const TIME = 'a duration, which is not billed';
const KIND = 'names the unit, which the other fields show';

const OPENAI = 'openai/resources/';
const RESPONSES = `${OPENAI}responses/responses.d.ts`;
const ANTHROPIC = '@anthropic-ai/sdk/resources/';
const BEDROCK = ['models_0', 'enums'].map(
  (name) => `@aws-sdk/client-bedrock-runtime/dist-types/models/${name}.d.ts`,
);
const GOOGLE = ['@google/genai/dist/genai.d.ts'];
const GROQ = ['groq-sdk/resources/completions.d.ts', 'groq-sdk/resources/chat/completions.d.ts'];

const TOKENS = { input_tokens: 900, output_tokens: 400 };
const CHAT_TOKENS = { prompt_tokens: 900, completion_tokens: 400 };
/** What other providers and gateways add to OpenAI's report. */
const COMPATIBLE_FIELDS = [
  {
    cache_read_input_tokens: 30,
    cache_creation_input_tokens: 40,
    cache_creation: { ephemeral_1h_input_tokens: 10 },
  },
  {
    prompt_tokens_details: {
      cache_creation_tokens: 40,
      cache_creation_token_details: { ephemeral_12h_input_tokens: 10 },
    },
  },
  { prompt_tokens_details: { video_tokens: 10, google_maps_grounding_requests: 2 } },
  { prompt_cache_hit_tokens: 30, server_tool_use: { web_search_requests: 2 }, cost_in_usd_ticks: 1e6 },
  { cost: 1, is_byok: true, cost_details: { upstream_inference_cost: 2 } },
];
const IMAGES = {
  ...TOKENS,
  input_tokens_details: { image_tokens: 500 },
  output_tokens_details: { image_tokens: 300 },
};
const SVG = {
  samples: [{ ...TOKENS, model: 'gpt-5' }],
  unread: { total_tokens: SUM, reasoning_tokens: IN_OUTPUT },
};
const MESSAGE = {
  ...TOKENS,
  cache_read_input_tokens: 50,
  cache_creation_input_tokens: 70,
  cache_creation: { ephemeral_1h_input_tokens: 30 },
};
const TRANSCRIPTS = [{ ...TOKENS, input_token_details: { audio_tokens: 500 } }];

function readRealtime(usage: object): Usage | undefined {
  const reader = new RealtimeUsage();
  reader.finish(mapOf({ usage }));
  return reader.usage();
}

export const USAGE_APIS: readonly UsageApi[] = [
  {
    name: 'OpenAI chat',
    files: [`${OPENAI}completions.d.ts`],
    types: ['CompletionUsage'],
    read: at('openai', '/v1/chat/completions', inUsage),
    samples: [
      {
        ...CHAT_TOKENS,
        prompt_tokens_details: {
          audio_tokens: 10,
          image_tokens: 20,
          cached_tokens: 30,
          cache_write_tokens: 40,
        },
        completion_tokens_details: { audio_tokens: 50, reasoning_tokens: 60 },
      },
      ...COMPATIBLE_FIELDS.map((fields) => ({ ...CHAT_TOKENS, ...fields })),
    ],
    unread: {
      total_tokens: SUM,
      '.*text_tokens': TEXT,
      '.*(accepted_prediction|rejected_prediction)_tokens': IN_OUTPUT,
    },
  },
  {
    name: 'OpenAI responses',
    files: [RESPONSES, `${OPENAI}beta/responses/responses.d.ts`, `${OPENAI}batches.d.ts`],
    types: ['ResponseUsage', 'BetaResponseUsage', 'BatchUsage'],
    read: at('openai', '/v1/responses', inUsage),
    samples: [
      {
        ...TOKENS,
        input_tokens_details: {
          cached_tokens: 30,
          cache_write_tokens: 40,
          cache_write_tokens_details: { ttl_12h_tokens: 10 },
        },
        output_tokens_details: { reasoning_tokens: 60 },
      },
    ],
    unread: { total_tokens: SUM, '.*ttl_30m_tokens': DEFAULT_TTL },
  },
  {
    name: 'the tools of an OpenAI response',
    files: [RESPONSES],
    types: ['Response.ToolUsage'],
    read: at('openai', '/v1/responses', (report) => ({ usage: TOKENS, tool_usage: report })),
    samples: [
      {
        web_search: { num_requests: 2 },
        image_gen: { ...IMAGES, cached_tokens: 200, cached_tokens_details: { cached_image_tokens: 100 } },
      },
    ],
    unread: { '.*total_tokens': SUM, '.*text_tokens': TEXT },
  },
  {
    name: 'an SVG in an OpenAI response',
    files: [RESPONSES],
    types: ['ResponseOutputItem.ImageGenerationCall.SvgUsage'],
    read: at('openai', '/v1/responses', (report) => ({
      usage: TOKENS,
      output: [{ type: 'image_generation_call', svg_usage: report }],
    })),
    ...SVG,
  },
  {
    name: 'OpenAI images',
    files: [`${OPENAI}images.d.ts`],
    types: ['ImagesResponse.Usage', 'ImageGenCompletedEvent.Usage', 'ImageEditCompletedEvent.Usage'],
    read: at('openai', '/v1/images/generations', inUsage),
    samples: [IMAGES],
    unread: { total_tokens: SUM, '.*text_tokens': TEXT },
  },
  {
    name: 'an SVG of OpenAI images',
    files: [`${OPENAI}images.d.ts`],
    types: ['ImagesResponse.SvgUsage'],
    read: at('openai', '/v1/images/generations', (report) => ({ usage: IMAGES, svg_usage: report })),
    ...SVG,
  },
  ...[`${OPENAI}embeddings.d.ts`, 'groq-sdk/resources/embeddings.d.ts'].map((file) => ({
    name: `embeddings in ${file}`,
    files: [file],
    types: ['CreateEmbeddingResponse.Usage'],
    read: at('openai', '/v1/embeddings', inUsage),
    samples: [{ prompt_tokens: 9 }, { total_tokens: 9 }],
    unread: {},
  })),
  {
    name: 'OpenAI transcriptions',
    files: [`${OPENAI}audio/transcriptions.d.ts`],
    types: [
      'Transcription.Tokens',
      'Transcription.Duration',
      'TranscriptionTextDoneEvent.Usage',
      'TranscriptionVerbose.Usage',
    ],
    read: at('openai', '/v1/audio/transcriptions', inUsage),
    samples: [...TRANSCRIPTS, { seconds: 9 }],
    unread: { total_tokens: SUM, '.*text_tokens': TEXT, type: KIND },
  },
  {
    name: 'OpenAI realtime',
    files: [`${OPENAI}realtime/realtime.d.ts`],
    types: [
      'RealtimeResponseUsage',
      'ConversationItemInputAudioTranscriptionCompletedEvent.TranscriptTextUsageTokens',
      'ConversationItemInputAudioTranscriptionCompletedEvent.TranscriptTextUsageDuration',
    ],
    read: readRealtime,
    samples: [
      {
        ...TOKENS,
        input_token_details: {
          audio_tokens: 300,
          image_tokens: 200,
          cached_tokens: 100,
          cached_tokens_details: { audio_tokens: 30, image_tokens: 20 },
        },
        output_token_details: { audio_tokens: 50 },
      },
      { type: 'duration', seconds: 9 },
    ],
    unread: { total_tokens: SUM, '.*text_tokens': TEXT },
  },
  {
    name: 'Anthropic messages',
    files: [`${ANTHROPIC}messages/messages.d.ts`, `${ANTHROPIC}beta/messages/messages.d.ts`],
    types: ['Usage', 'MessageDeltaUsage', 'BetaUsage', 'BetaMessageDeltaUsage'],
    read: at('anthropic', '/v1/messages', inUsage),
    samples: [
      {
        ...MESSAGE,
        server_tool_use: { web_search_requests: 2 },
        inference_geo: 'us',
        service_tier: 'priority',
        iterations: [{ ...MESSAGE, type: 'advisor_message', model: 'claude-opus-4-5' }],
      },
      { ...TOKENS, speed: 'fast' },
    ],
    unread: {
      '.*ephemeral_5m_input_tokens': DEFAULT_TTL,
      '.*thinking_tokens': IN_OUTPUT,
      '.*web_fetch_requests': 'a fetch costs only its tokens',
      'fallback_credit.*': 'says whether a credit applied, but has no amount; a credit only lowers the bill',
    },
  },
  {
    name: 'Bedrock converse',
    files: BEDROCK,
    types: ['TokenUsage', 'GuardrailUsage'],
    read: at('bedrock', '/model/amazon.nova-pro-v1:0/converse', inUsage),
    samples: [
      {
        inputTokens: 900,
        outputTokens: 400,
        cacheReadInputTokens: 50,
        cacheWriteInputTokens: 70,
        cacheDetails: [{ ttl: '1h', inputTokens: 30 }],
      },
      { inputTokens: 900, cacheReadInputTokenCount: 50, cacheWriteInputTokenCount: 70 },
    ],
    unread: {
      totalTokens: SUM,
      '(topic|content|word|sensitiveInformation|contextualGrounding|automatedReasoning)Polic(ies|y(Free|Image)?Units)':
        'guardrails are a separate service with its own bill, which docs/reference/routes.md says is not counted',
    },
  },
  {
    name: 'Gemini generateContent',
    files: GOOGLE,
    types: ['GenerateContentResponseUsageMetadata', 'UsageMetadata'],
    read: at('gemini', '/v1beta/models/gemini-2.5-flash:generateContent', inMetadata),
    samples: [
      {
        promptTokenCount: 900,
        promptTokensDetails: audio('tokenCount', 500),
        cachedContentTokenCount: 200,
        cacheTokensDetails: audio('tokenCount', 100),
        candidatesTokenCount: 400,
        candidatesTokensDetails: audio('tokenCount', 300),
        thoughtsTokenCount: 60,
        toolUsePromptTokenCount: 80,
        toolUsePromptTokensDetails: audio('tokenCount', 70),
        trafficType: 'ON_DEMAND_PRIORITY',
      },
      { promptTokenCount: 900, totalTokenCount: 1_000, serviceTier: 'flex' },
      { promptTokenCount: 900, promptTokenDetails: audio('tokenCount', 500) },
    ],
    unread: {
      initialPromptTokenCount: 'the SDK adds it when it joins several calls, each of which is metered',
      'responseToken.*': 'only in live sessions, which limits on tokens or dollars deny',
    },
  },
  {
    name: 'Gemini interactions',
    files: GOOGLE,
    types: ['Usage'],
    read: at('gemini', '/v1beta/interactions', inUsage),
    samples: [
      {
        total_input_tokens: 900,
        input_tokens_by_modality: audio('tokens', 500),
        total_cached_tokens: 200,
        cached_tokens_by_modality: audio('tokens', 100),
        total_output_tokens: 400,
        output_tokens_by_modality: audio('tokens', 300),
        total_thought_tokens: 60,
        total_tool_use_tokens: 80,
        tool_use_tokens_by_modality: audio('tokens', 70),
        grounding_tool_count: [{ type: 'google_search', count: 2 }],
      },
    ],
    unread: {
      total_tokens: SUM,
      initial_input_tokens: 'a part of the input, at the same price',
      total_audio_seconds: LIVE_SECONDS,
      total_audio_video_seconds: LIVE_SECONDS,
      total_standby_seconds: LIVE_SECONDS,
    },
  },
  {
    name: 'Vertex AI embeddings',
    files: GOOGLE,
    types: ['ContentEmbeddingStatistics', 'EmbedContentMetadata'],
    // The SDK renames this one field.
    read: at('vertex', '/v1/publishers/google/models/gemini-embedding-001:predict', (report) => {
      const { tokenCount, ...rest } = mapOf(report);
      return { predictions: [{ embeddings: { statistics: { ...rest, token_count: tokenCount } } }] };
    }),
    samples: [{ tokenCount: 900, tokensDetails: audio('tokenCount', 500) }],
    unread: {
      truncated: 'the count is of the tokens that were embedded',
      billableCharacterCount: 'the price list has a price for the tokens of these models instead',
    },
  },
  {
    name: 'Groq chat',
    files: GROQ,
    types: ['CompletionUsage', 'ChatCompletion.UsageBreakdown'],
    read: at('groq', '/openai/v1/chat/completions', (usage) => ({ x_groq: { usage } })),
    samples: [{ ...CHAT_TOKENS, prompt_tokens_details: { cached_tokens: 30 } }],
    unread: {
      total_tokens: SUM,
      'completion_tokens_details.reasoning_tokens': IN_OUTPUT,
      '(completion|prompt|queue|total)_time': TIME,
      'models\\[\\].*': 'only for compound systems, which have no price, so limits in dollars deny them',
    },
  },
  {
    name: 'Ollama',
    files: ['ollama/dist/browser.d.ts'],
    types: ['ChatResponse', 'GenerateResponse', 'EmbedResponse'],
    read: at('ollama', '/api/chat', (report) => ({ done: true, ...report })),
    samples: [{ prompt_eval_count: 900, eval_count: 400 }],
    unread: {
      '.*_duration': 'Flyball measures the time of a call itself',
      '(model|created_at|done|done_reason|response|thinking|image|completed|total|(message|context|logprobs|embeddings)\\b.*)':
        'its usage has no object of its own, and this is the rest of the response',
    },
  },
  {
    name: "Vercel's AI Gateway",
    files: ['@ai-sdk/provider/dist/index.d.ts'],
    types: ['LanguageModelV4Usage', 'LanguageModelV3Usage', 'LanguageModelV2Usage'],
    read: at('vercel', '/v3/ai/language-model', inUsage),
    samples: [
      { inputTokens: { total: 900, cacheRead: 50, cacheWrite: 70 }, outputTokens: { total: 400 } },
      { inputTokens: 900, outputTokens: 400, cachedInputTokens: 50 },
    ],
    unread: {
      totalTokens: SUM,
      'inputTokens.noCache': 'what remains of the input after cache reads and writes',
      'reasoningTokens|outputTokens.(text|reasoning)': IN_OUTPUT,
      raw: "the same usage in the format of the model's provider",
    },
  },
];
