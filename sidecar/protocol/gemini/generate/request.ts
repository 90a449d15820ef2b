// Parses the cost from the body of generateContent, in one pass and without copying. The API accepts each field in both
// camelCase and snake_case.

import { UNREADABLE_MODEL } from '../../../../core/call/call.ts';
import type { Steps } from '../../../../lib/runtime/slices.ts';
import { readObjectInSteps } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { toModelCall } from '../../model-call.ts';
import type { ParsedRequest, RequestFacts } from '../../protocol.ts';
import { GenerationRequest } from '../../read-request/generation-request.ts';
import { modelPath } from '../../read-request/other-models.ts';
import { readCount, readId, readText } from '../../read-request/request-fields.ts';
import { parseBody, type RequestReader } from '../../read-request/request-reader.ts';
import { missingIfStored } from '../../tool-calls/stored-tools.ts';

const FIELDS = new JsonKeyTable([
  'contents',
  'systemInstruction',
  'system_instruction',
  'tools',
  'generationConfig',
  'generation_config',
  'cachedContent',
  'cached_content',
  'serviceTier',
  'service_tier',
]);
type Field = (typeof FIELDS.names)[number];

const CONFIG_FIELDS = new JsonKeyTable([
  'maxOutputTokens',
  'max_output_tokens',
  'candidateCount',
  'candidate_count',
  'responseSchema',
  'response_schema',
  'responseJsonSchema',
  'response_json_schema',
  'thinkingConfig',
  'thinking_config',
  'routingConfig',
  'routing_config',
]);

const MODEL_NAME = ['modelName', 'model_name'];
/** The path to the model in a Vertex AI `routingConfig`. */
const ROUTED_MODEL = modelPath(['manualMode', 'manual_mode'], MODEL_NAME);
/** The path to the ranking model in Vertex AI's `retrieval` tool. */
const RANKING_MODEL = modelPath(
  ['vertexRagStore', 'vertex_rag_store'],
  ['ragRetrievalConfig', 'rag_retrieval_config'],
  ['ranking'],
  ['llmRanker', 'llm_ranker'],
  MODEL_NAME,
);

const THINKING_FIELDS = new JsonKeyTable(['thinkingBudget', 'thinking_budget']);

const OPEN_OBJECT = 0x7b;

const FUNCTIONS = new JsonKeyTable(['functionDeclarations', 'function_declarations']);

/** Parses a request to this model. The body needs no edit, because this API always reports usage. */
export function parseInSteps(scan: JsonScan, model: string, stream: boolean): Steps<ParsedRequest> {
  return parseBody(scan, FIELDS, new GenerateRequest(scan, model, stream));
}

class GenerateRequest extends GenerationRequest implements RequestReader<Field> {
  private candidates = 1;
  private hasCachedContent = false;
  private toolsRunByProvider = 0;
  private tier: string | undefined = undefined;

  constructor(scan: JsonScan, model: string, stream: boolean) {
    super(scan);
    // The cap is for one candidate, and includes the thinking budget.
    this.cap.name = 'maxOutputTokens';
    this.model = model;
    this.stream = stream;
  }

  read(field: Field): Steps<unknown> | undefined {
    const { scan, input } = this;
    switch (field) {
      case 'contents':
        return input.readMessages();
      case 'systemInstruction':
      case 'system_instruction':
        return input.readText();
      case 'tools':
        return this.readTools();
      case 'generationConfig':
      case 'generation_config':
        return this.readConfig();
      case 'cachedContent':
      case 'cached_content':
        if (readId(scan) === undefined) break;
        input.noteReference();
        this.hasCachedContent = true;
        break;
      case 'serviceTier':
      case 'service_tier':
        this.tier = readText(scan);
    }
    return undefined;
  }

  facts(closingBrace: number): RequestFacts {
    const cap = this.cap;
    const maxTokens = (cap.tokens ?? Number.NaN) * this.candidates;
    cap.answers = this.candidates;
    cap.added ??= { at: closingBrace, before: ',"generationConfig":{"maxOutputTokens":', after: '}' };
    const call = toModelCall({
      model: this.model,
      // Protocol buffers write 0 for "not set".
      maxOutputTokens: maxTokens > 0 ? Math.min(maxTokens, Number.MAX_SAFE_INTEGER) : undefined,
      otherModels: this.input.otherModels.models,
      isUnbounded: this.toolsRunByProvider > 0,
      tier: this.tier,
      user: undefined,
      session: undefined,
      missing: this.hasCachedContent ? missingIfStored('cached content') : undefined,
      features: this.input.features(),
    });
    const facts = this.factsOf(call);
    if (this.hasCachedContent) facts.isTiedToModel = true;
    return facts;
  }

  private *readTools(): Steps {
    this.toolsRunByProvider = yield* this.input.readToolSets(FUNCTIONS, RANKING_MODEL);
  }

  /** In any mode but the manual one, the provider chooses the model. */
  private *readRouting(): Steps {
    const { scan, input } = this;
    const isGiven = scan.peek() === OPEN_OBJECT && !scan.isEmpty();
    const named = yield* input.otherModels.readPath(scan, ROUTED_MODEL, 'fallback');
    if (isGiven && named === undefined) input.otherModels.add(UNREADABLE_MODEL, 'fallback');
  }

  private readConfig(): Steps {
    const { scan, input, cap } = this;
    if (scan.peek() === OPEN_OBJECT)
      cap.added = { at: scan.pos + 1, before: '"maxOutputTokens":', after: scan.isEmpty() ? '' : ',' };
    return readObjectInSteps(scan, CONFIG_FIELDS, (field) => {
      switch (field) {
        case 'maxOutputTokens':
        case 'max_output_tokens':
          cap.read('maxOutputTokens');
          break;
        case 'candidateCount':
        case 'candidate_count':
          this.candidates = Math.max(1, readCount(scan) ?? 1);
          break;
        case 'thinkingConfig':
        case 'thinking_config':
          return readObjectInSteps(scan, THINKING_FIELDS, () => {
            cap.least = (readCount(scan) ?? 0) + 1;
          });
        case 'routingConfig':
        case 'routing_config':
          return this.readRouting();
        default:
          input.readCode();
      }
      return undefined;
    });
  }
}
