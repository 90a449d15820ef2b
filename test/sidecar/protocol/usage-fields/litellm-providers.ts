// What Flyball does with the usage fields that LiteLLM reads. `make prices` lists them in litellm-fields.json.

import { DEFAULT_TTL, IN_OUTPUT, SUM, TEXT } from './usage-apis.ts';

type LitellmProvider = {
  /** Matches the names of the `USAGE_APIS` that read this provider's reports. Default: OpenAI's chat and responses. */
  readonly apis?: RegExp;
  /** The reason why each remaining field is ignored, keyed by a pattern that matches its name. */
  readonly unread?: Readonly<Record<string, string>>;
};

const INTERNAL = "a name in LiteLLM's own data, and not in a provider's usage report";
const OPTION = 'an option of the request';
const IN_COST = 'the provider reports the cost of the call, which includes it';
const IN_INPUT = 'a part of the input, at the same price';
const TOOL_SEARCH = 'a search for tools costs only its tokens';
const NATIVE = unmetered("the provider's own API");
const RERANK = unmetered('reranking');

function unmetered(what: string): string {
  return `only in ${what}, which Flyball does not meter`;
}

/** Fields that are ignored at every provider. */
export const ALWAYS_UNREAD = {
  'total_tokens|totalTokens': SUM,
  text_tokens: TEXT,
  reasoning_tokens: IN_OUTPUT,
};

/** By LiteLLM's name. `*` is what it reads at every provider with OpenAI's API. */
export const LITELLM_PROVIDERS: Readonly<Record<string, LitellmProvider>> = {
  '*': {
    apis: /OpenAI (?:chat|response)/,
    unread: {
      'ephemeral_(5|30)m_input_tokens': DEFAULT_TTL,
      '(audio|video)_length_seconds|(character|image|query)_count|model_dump|tokens': INTERNAL,
      'is_overage|overage_status|status':
        'the state of a subscription, whose calls count at list prices in any state',
      'initial_prompt_tokens|tool_use_tokens': IN_INPUT,
      svg_usage: 'read beside the usage: see the SVG rows of usage-apis.ts',
      tool_search_requests: TOOL_SEARCH,
      browser_open_requests: "the price list has no price for the pages that Groq's browser opens",
      cache_type: "the price list has one price for cache reads, and none for Alibaba's explicit cache",
    },
  },
  anthropic: {
    apis: /Anthropic/,
    unread: {
      '(prompt|completion|cached|cache_creation)_tokens|prompt_tokens_details|cache_creation_token_details':
        INTERNAL,
      'output_tokens_details|thinking_tokens': IN_OUTPUT,
      ephemeral_5m_input_tokens: DEFAULT_TTL,
      tool_search_requests: TOOL_SEARCH,
    },
  },
  anthropic_messages: { apis: /Anthropic/ },
  azure_ai: {
    unread: {
      'count_tokens|llm_provider-num_tokens': INTERNAL,
      'num_(input_image|input_text|output)_tokens|output_image_tokens': unmetered(
        "the API of Microsoft's image models",
      ),
    },
  },
  base_llm: {
    unread: {
      'credits|doc_size_bytes|pages_processed(_annotation)?': unmetered('OCR'),
      search_units: RERANK,
    },
  },
  bedrock: {
    apis: /Bedrock|Anthropic/,
    unread: {
      '(generation|prompt)_token_count|inputTextTokenCount|(prompt|completion)_tokens':
        "a model's own count, which Bedrock repeats in its headers and metrics",
      'x-amzn-bedrock-(in|out)put-token-count': 'read from the headers',
      'speechTokens|textTokens|total': unmetered('bidirectional streaming'),
    },
  },
  bedrock_agentcore: { unread: { '(in|out)putTokens': unmetered('AgentCore') } },
  bedrock_invoke_agents: { unread: { '(in|out)putTokens|model': unmetered('Bedrock Agents') } },
  bigmodel: { apis: /Anthropic/ },
  bivia: { unread: { billable_tokens: unmetered('the decisions API') } },
  claude_code: { unread: { pre_tokens: "in an agent's output, and not in a response" } },
  cohere: {
    unread: {
      'billed_units|classifications|images|search_units|tokens': NATIVE,
      'x-amzn-bedrock-input-token-count': 'read from the headers',
    },
  },
  dashscope: {
    unread: {
      'characters|duration(_seconds)?|fps|(output_)?(height|width)|(input_image|video)_count|(in|out)put_video_duration|ratio':
        NATIVE,
    },
  },
  deepinfra: { unread: { search_units: RERANK } },
  fireworks_ai: {
    unread: {
      cached_input_tokens: unmetered('the decisions API'),
      'include_usage|truncate_prompt_tokens': OPTION,
      search_units: RERANK,
    },
  },
  gemini: {
    apis: /Gemini/,
    unread: {
      '(prompt|completion|input|output|video)_tokens(_details)?|token_count|web_search_requests': INTERNAL,
    },
  },
  gemini_audio_transcription: { apis: /Gemini/ },
  gigachat: {
    unread: { precached_prompt_tokens: 'GigaChat is not in the provider table, and has no prices' },
  },
  github_copilot: {
    unread: {
      'copilot_usage|token_details|token_count':
        "a subscription's second report, outside the usage; cache counts that only it has cost the input price",
    },
  },
  huggingface: { unread: { tokens: NATIVE } },
  minimax: { unread: { '(input_audio|input|output|total)_seconds|input_image_count': NATIVE } },
  nlp_cloud: { unread: { 'nb_(generated|input)_tokens': NATIVE } },
  oci: { unread: { '(acceptedPrediction|cached|completion|prompt|reasoning)Tokens(Details)?': NATIVE } },
  openai: {
    apis: /OpenAI/,
    unread: { ttl_30m_tokens: DEFAULT_TTL, '(in|out)put_seconds': unmetered('realtime translation') },
  },
  openai_like: {
    unread: {
      tool_usage: "the price list has no price for EmpirioLabs' search tools",
      web_search_requests_from_tool_usage: INTERNAL,
    },
  },
  perplexity: { unread: { 'citation_tokens|(num_)?search_queries': IN_COST, perplexity: INTERNAL } },
  predibase: { unread: { tokens: NATIVE } },
  replicate: { unread: { '(in|out)put_token_count': NATIVE } },
  scaledown: { unread: { original_prompt_tokens: NATIVE } },
  soniox: { unread: { 'seconds|tokens': NATIVE } },
  vertex_ai: {
    apis: /Gemini/,
    unread: {
      '(prompt|completion|input|output|vertex_ai_cache_creation_input)_tokens|web_search_requests': INTERNAL,
      '(candidates|prompt|total)_token_count': unmetered('Agent Engine or a Vertex AI batch'),
      'responseToken(Count|sDetails)': unmetered('a live session'),
      token_count: 'read: see the Vertex AI row of usage-apis.ts, which has its name in the SDK',
    },
  },
  vertex_ai_gemini_transcription: { apis: /Gemini/ },
  volcengine: {
    unread: {
      'duration_seconds|(generated|input)_images': "the price list has no prices for Volcengine's media",
    },
  },
  watsonx: { unread: { '(generated|input)_token_count': NATIVE } },
  xai: {
    unread: {
      'audio_seconds_(received|sent)|push_to_talk|text_messages': INTERNAL,
      server_side_tool_usage_details: IN_COST,
    },
  },
  zoom_ai: { unread: { 'input_units|unit_type': NATIVE } },
};
