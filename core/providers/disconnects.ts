// Records how each provider handles a model call when the connection closes, and the source for that claim.
//
// Add a provider only with a source. An incorrect `stops` undercharges. An incorrect `continues` is worse, because the
// sidecar then keeps a call running that the disconnect would have ended.

/** Whether a provider stops generating, and billing, when the connection closes. */
export type AfterDisconnect = 'stops' | 'continues' | 'unknown';

/** The disconnect behavior of a group of providers, identified by their names in the provider table. */
export type DisconnectRecord = {
  readonly providers: readonly string[];
  readonly streamed: AfterDisconnect;
  readonly nonStreamed: AfterDisconnect;
  readonly sources: readonly string[];
};

/**
 * The "Stream cancellation" section of this page lists which providers stop billing and which bill the complete
 * response. It also says that a non-streamed call through OpenRouter is always billed in full, but that does not cover
 * direct calls.
 */
const OPENROUTER = 'https://openrouter.ai/docs/api_reference/streaming';

export const DISCONNECT_RECORDS: readonly DisconnectRecord[] = [
  {
    // OpenAI's guide says that closing the connection cancels a response. It does not cover chat completions.
    providers: ['openai'],
    streamed: 'stops',
    nonStreamed: 'unknown',
    sources: [OPENROUTER, 'https://developers.openai.com/api/docs/guides/background'],
  },
  {
    providers:
      `anthropic avian azure chutes cloudflare cohere deepinfra deepseek fireworks friendli liquid novita
      together xai`.split(/\s+/),
    streamed: 'stops',
    nonStreamed: 'unknown',
    sources: [OPENROUTER],
  },
  {
    // The source is reports from users who compared their calls with their AWS cost reports.
    providers: ['bedrock'],
    streamed: 'continues',
    nonStreamed: 'continues',
    sources: [
      OPENROUTER,
      'https://github.com/BerriAI/litellm/issues/34147',
      'https://github.com/BerriAI/litellm/issues/13245',
    ],
  },
  {
    // According to the `abortSignal` documentation in Google's SDK, the service does not cancel the request and still
    // charges for it.
    providers: ['gemini', 'vertex', 'vertex-anthropic'],
    streamed: 'continues',
    nonStreamed: 'continues',
    sources: [OPENROUTER, 'https://www.npmjs.com/package/@google/genai'],
  },
  {
    providers:
      `ai21 alibaba bedrock-anthropic bedrock-openai featherless groq huggingface minimax mistral modal nebius
      perplexity reflection sambanova`.split(/\s+/),
    streamed: 'continues',
    nonStreamed: 'unknown',
    sources: [OPENROUTER],
  },
  {
    // Disconnecting stops a stream only at some of the providers that OpenRouter routes to.
    providers: ['openrouter'],
    streamed: 'unknown',
    nonStreamed: 'continues',
    sources: [OPENROUTER],
  },
  {
    providers: ['ollama'],
    streamed: 'stops',
    nonStreamed: 'stops',
    sources: ['https://github.com/ollama/ollama/issues/1695', 'https://github.com/ollama/ollama/issues/9813'],
  },
  {
    providers: ['vllm'],
    streamed: 'stops',
    nonStreamed: 'stops',
    sources: ['https://github.com/vllm-project/vllm/pull/32442'],
  },
  {
    providers: ['llamacpp'],
    streamed: 'stops',
    nonStreamed: 'unknown',
    sources: ['https://github.com/ggml-org/llama.cpp/issues/9273'],
  },
];

/** Returns the record of a provider, or undefined if nothing is known about it. */
export function disconnectRecordOf(provider: string): DisconnectRecord | undefined {
  return DISCONNECT_RECORDS.find(({ providers }) => providers.includes(provider));
}
