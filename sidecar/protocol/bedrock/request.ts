// Parses the cost from a Bedrock request body, in one pass and without copying. It handles converse requests, and
// invoke requests to non-Anthropic models. Model families use different fields, but their meanings never conflict.

import type { Sold } from '../../../core/call/usage.ts';
import { type MissingFacts, TOOL_FACTS } from '../../../core/decide/missing-facts.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import { readObjectInSteps } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { toModelCall } from '../model-call.ts';
import type { ParsedRequest, RequestFacts } from '../protocol.ts';
import { GenerationRequest } from '../read-request/generation-request.ts';
import { readCount, readText } from '../read-request/request-fields.ts';
import { parseBody, type RequestReader } from '../read-request/request-reader.ts';
import { readNovaInput, toCohereImages, toQuote } from './embedded-media.ts';
import { TIER_KEYS, type TierFields, tierOf } from './tier.ts';

const UNREAD_CALLS: MissingFacts = {
  facts: TOOL_FACTS,
  why: "Flyball cannot read this model's tool calls in InvokeModel: use the Converse API, or omit `tools`.",
};

const OPEN_OBJECT = 0x7b;

const TEXTS = ['prompt', 'inputText', 'texts', 'message', 'chat_history', 'preamble', 'documents'] as const;
const CAPS = ['max_tokens', 'max_completion_tokens', 'max_gen_len'] as const;
const FIELDS = new JsonKeyTable([
  ...TEXTS,
  ...CAPS,
  'messages',
  'system',
  'promptVariables',
  'tools',
  'toolConfig',
  'outputConfig',
  'inferenceConfig',
  'textGenerationConfig',
  'additionalModelRequestFields',
  'guardrailConfig',
  'serviceTier',
  'performanceConfig',
  // Embedding inputs: two fields for Cohere, and one for Nova.
  'images',
  'inputs',
  'singleEmbeddingParams',
]);
type Field = (typeof FIELDS.names)[number];

const CONFIG_CAPS = new JsonKeyTable(['maxTokens', 'max_new_tokens', 'maxTokenCount']);
const TOOLS = new JsonKeyTable(['tools']);
const MODEL_FIELDS = new JsonKeyTable(['thinking', 'reasoning_config', 'fallbacks', 'tools']);
const BUDGET = new JsonKeyTable(['budget_tokens']);

/** The call attributes derived from the path. */
export type CalledModel = {
  readonly model: string;
  readonly stream: boolean;
  /**
   * The body format. A `converse` body may have `inferenceConfig`. A `native` body has an unknown format. An
   * `embedding` call has no output.
   */
  readonly form: 'converse' | 'native' | 'embedding';
  /** Whether the model's tool calls use a format that cannot be parsed. */
  readonly hidesCalls?: boolean;
};

/** Parses a request. The body needs no edit, because Bedrock always reports usage. */
export function parseInSteps(scan: JsonScan, called: CalledModel): Steps<ParsedRequest> {
  return parseBody(scan, FIELDS, new BedrockRequest(scan, called));
}

class BedrockRequest extends GenerationRequest implements RequestReader<Field> {
  readonly #called: CalledModel;
  readonly #isEmpty: boolean;
  #hasProviderTool = false;
  #hasGuardrail = false;
  #embedded: Sold | undefined;
  readonly #tier: TierFields = {};

  constructor(scan: JsonScan, called: CalledModel) {
    super(scan);
    this.#called = called;
    this.#isEmpty = scan.peek() === OPEN_OBJECT && scan.isEmpty();
  }

  read(field: Field): Steps<unknown> | undefined {
    const { scan, input } = this;
    switch (field) {
      case 'messages':
      case 'inputs':
        return input.readMessages();
      case 'images':
        return input.readMedia();
      case 'singleEmbeddingParams':
        return this.#readNovaInput();
      case 'system':
        return input.readInstructions();
      case 'promptVariables':
        return input.readStoredPrompt();
      case 'tools':
        return input.readTools();
      case 'toolConfig':
        return readObjectInSteps(scan, TOOLS, () => this.#readTools());
      case 'outputConfig':
        input.readCode();
        return undefined;
      case 'max_tokens':
      case 'max_completion_tokens':
      case 'max_gen_len':
        this.cap.read();
        return undefined;
      case 'inferenceConfig':
      case 'textGenerationConfig':
        return this.#readConfig();
      case 'additionalModelRequestFields':
        return readObjectInSteps(scan, MODEL_FIELDS, (name) => this.#readModelField(name));
      case 'guardrailConfig':
        this.#hasGuardrail = scan.peek() === OPEN_OBJECT;
        scan.skip();
        return undefined;
      case 'serviceTier':
      case 'performanceConfig':
        return readObjectInSteps(scan, TIER_KEYS, (name) => {
          this.#tier[name] = readText(scan);
        });
      default:
        return input.readText();
    }
  }

  facts(closingBrace: number): RequestFacts {
    const { model, stream, form, hidesCalls = false } = this.#called;
    const features = this.input.features();
    const otherModels = this.input.otherModels.models;
    const cap = this.cap;
    const before = `${this.#isEmpty ? '' : ','}"inferenceConfig":{"maxTokens":`;
    cap.added ??= { at: closingBrace, before, after: '}' };
    const sold = form === 'embedding' ? (this.#embedded ?? toCohereImages(model, features.media)) : undefined;
    const call = toModelCall({
      model,
      ...(sold && { quote: toQuote(sold) }),
      maxOutputTokens: form === 'embedding' ? 0 : cap.tokens,
      otherModels,
      isUnbounded: this.#hasProviderTool || otherModels !== undefined,
      tier: tierOf(this.#tier),
      user: undefined,
      session: undefined,
      missing: hidesCalls && features.tools > 0 ? UNREAD_CALLS : undefined,
      features,
    });
    const facts = this.factsOf(call);
    facts.stream = stream;
    // Bedrock's own tools have fees that no response reports.
    if (this.#hasGuardrail || this.#hasProviderTool) facts.hasUnpricedFee = true;
    if (form !== 'converse' && cap.tokens === undefined) facts.output = undefined;
    return facts;
  }

  *#readNovaInput(): Steps {
    this.#embedded = yield* readNovaInput(this.scan, this.input);
  }

  *#readTools(): Steps {
    const scan = this.scan;
    const start = scan.pos;
    yield* this.input.readTools();
    this.#hasProviderTool = scan.bytes.subarray(start, scan.pos).includes('"systemTool"');
    if (this.#hasProviderTool) this.input.noteReference();
  }

  #readConfig(): Steps {
    const scan = this.scan;
    if (scan.peek() === OPEN_OBJECT)
      this.cap.added = { at: scan.pos + 1, before: '"maxTokens":', after: scan.isEmpty() ? '' : ',' };
    return readObjectInSteps(scan, CONFIG_CAPS, () => this.cap.read());
  }

  /** Bedrock passes these fields on to the model's own API. */
  #readModelField(name: (typeof MODEL_FIELDS.names)[number]): Steps<unknown> {
    if (name === 'fallbacks') return this.input.otherModels.readField(this.scan, name);
    return name === 'tools' ? this.input.readTools() : this.#readThinking();
  }

  /** Claude requires a cap above its thinking budget. */
  #readThinking(): Steps {
    return readObjectInSteps(this.scan, BUDGET, () => {
      this.cap.least = (readCount(this.scan) ?? 0) + 1;
    });
  }
}
