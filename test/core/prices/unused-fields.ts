// The fields of the price sources that Flyball does not use, and why. Each key is a pattern for whole field paths.

export type Reasons = Readonly<Record<string, string>>;

const NO_PRICE = 'describes the model, and is not a price';
const REPORTED = 'occurs at providers that report the cost of each call, which is charged instead';
const PAGES = 'OCR routes are not metered, so dollar limits deny them';
const VOICE_TEXT = "a fee for text messages in xAI's voice sessions, which is not counted";
const DERIVED = 'comes from genai-prices or scales with text; tier-factors.test.ts lists the differences';

const LONG = String.raw`_above_\d+k_tokens`;
const TIER = '_(batches|flex|priority|ultrafast)';
const TEXT = '((in|out)put_cost_per_token|cache_read_input_token_cost)';
const WRITE = 'cache_creation_input_token_cost(_above_12?hr)?';
const MEDIA = '((in|out)put_cost_per_(audio|image|video)_token|cache_read_input_(audio|image)_token_cost)';
const CONFIG = String.raw`\w+_(provider|model)_config\..*`;

const withReason = (why: string, patterns: string): Reasons =>
  Object.fromEntries(patterns.split(/\s+/).map((pattern) => [pattern, why]));

export const UNUSED: Readonly<Record<string, Reasons>> = {
  'genai-prices': {
    ...withReason(NO_PRICE, 'deprecated description name price_comments'),
    ...withReason(REPORTED, 'prices.(requests_kcount|output_citation_mtok) when.(route|search_type)'),
    'prices.input_(annotated_)?document_kpages': PAGES,
    'prices.input_text_messages_kcount': VOICE_TEXT,
  },
  'models.dev': {
    ...withReason(
      NO_PRICE,
      `attachment canonical_model_id description family id interleaved(.field)? knowledge last_updated limit.input name
      modalities.(in|out)put open_weights provider.(api|npm|shape) reasoning reasoning_options.(max|min|type|values) type
      release_date status structured_output temperature tool_call experimental.modes.fast.provider.headers.anthropic-beta
      experimental.modes.pro.provider.body.reasoning.mode`,
    ),
    'cost.context_over_200k.(input|output|reasoning|cache_read|cache_write)': 'an older form of cost.tiers',
    'experimental.modes.(fast|ultrafast).cost.(cache_write|input_audio)':
      'scales with the price of input in that tier',
  },
  litellm: {
    ...withReason(
      NO_PRICE,
      `supports_.* supported_.* token_count_.* metadata..* comment source deprecation_source successor_model rpm tpm
      bedrock_(converse_supports_strict_tools|invoke_takes_openai_chat_body|output_config_effort_ceiling)
      default_reasoning_effort reasoning_(contexts|effort_levels|modes) thinking_(always_on|on_by_default)
      gemini_(audio_only_live|native_audio) output_vector_size prompt_cache_min_tokens use_openai_responses_path
      uses_embed_content vertex_ai_audio_api provider_specific_entry.(bedrock_invocation_schema|realtime_ga_only)
      provider_specific_entry.transcription_(json_or_text_only|usage_duration)
      (bedrock|gemini)_supports_.* gemini_(max_image_size|requires_thought_signature|uses_(thinking_level|v1alpha_api))`,
    ),
    [CONFIG]: 'describes the model, or repeats a price that its entry also has at the top level',
    'scheduled_pricing.(?!effective_at).*': 'the generator fails if genai-prices lacks a change that is near',
    'background_completion_window_discount_multiplier_[28]h':
      'the discount is not applied, so such a call is charged the higher standard price',
    ...withReason(DERIVED, `${TEXT}${LONG}${TIER} (${WRITE}|${MEDIA})(${LONG}|${TIER}|${LONG}${TIER})`),
    ...withReason(
      'genai-prices has this price for the same models',
      `${TEXT}_above_100k_tokens off_peak_pricing.${TEXT} provider_specific_entry.fast`,
    ),
    ...withReason(
      'prices models that have no built-in price, so dollar limits deny them',
      `input_cost_per_(pixel|query) output_cost_per_image_[12]K output_cost_per_second_(480|720)p`,
    ),
    output_cost_per_image:
      'a model that reports image tokens is charged for those; the others need a price file',
    output_cost_per_character: 'is 0, or prices a model that has no built-in price',
    'input_cost_per_video_per_second_above_(8|15)s_interval':
      "video in Vertex AI's embeddings has no built-in price",
    '(in|out)put_cost_per_(character|image|(audio|video)_per_second)_above_128k_tokens': 'is always 0',
    [`(${TEXT}|${WRITE})(${LONG})?_decisions`]:
      "OpenAI's /decisions is not metered, so dollar limits deny it",
    '(ocr|annotation)_cost_per_page(_batches)?': PAGES,
    input_cost_per_text_message: VOICE_TEXT,
    input_cost_per_token_cache_hit: 'equals cache_read_input_token_cost',
    regional_processing_uplift_multiplier_eu: 'equals regional_processing_uplift_multiplier_us',
    'search_context_cost_per_query.search_context_size_(high|low)': 'equals the price of the medium size',
    cache_creation_input_audio_token_cost: 'realtime sessions report no cache writes',
    code_interpreter_cost_per_session: 'code containers are not counted, as the manual says',
    'guardrail_cost_per_unit..*Units': "Bedrock's guardrails are not counted, as the manual says",
    fedramp_uplift_multiplier: 'the FedRAMP surcharge is not counted, as the manual says',
    'search_free_requests.(count|period|shared_group)':
      "a sidecar cannot know what is left of an account's free searches",
    web_search_billing_unit: "the reader of Gemini's usage counts prompts or queries, depending on the model",
  },
};

/** The fields that occur only in entries of LiteLLM that no price list uses. The test fails if one spreads to the others. */
export const ONLY_ELSEWHERE: Reasons = {
  ...withReason(
    'the prices of these providers come from genai-prices and models.dev',
    `${TEXT}(${LONG}|_balanced) ${MEDIA}_priority citation_cost_per_token explicit_cache_read_input_token_cost
    input_cost_per_request cost_per_additional_result (in|out)put_dbu_cost_per_token off_peak_pricing.(hours_utc|weekday_timezone)
    (scheduled|tiered)_pricing..*`,
  ),
  ...withReason(
    'images, video, speech and OCR have no built-in price at these providers',
    String.raw`ocr_cost_per_credit output_cost_per_(billable_unit|pixel|video|video_clip..*|(image|second)_\d.*)
    provider_specific_entry.(dashscope_video|gnani|minimax_free|runwayml_image|volcengine_(image|video)).*`,
  ),
  ...withReason(
    NO_PRICE,
    `supports_.* metadata..* audio_transcription_config (elevenlabs|opencode)_supports_.* token_count_.*
    provider_specific_entry.fal_ai_.*`,
  ),
  [CONFIG]: 'describes the model, or repeats a price that its entry also has at the top level',
  cost_per_second: "Bedrock's provisioned throughput is billed by time, regardless of calls",
};
