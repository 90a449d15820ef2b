// Parses the cost and the caller from the body of POST /chat/completions or the older POST /completions, in one pass
// and without copying.

import type { Steps } from '../../../../lib/runtime/slices.ts';
import type { Splice } from '../../json/body-splice.ts';
import { readFieldsInSteps } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { toModelCall } from '../../model-call.ts';
import type { ParsedRequest, RequestFacts } from '../../protocol.ts';
import { GenerationRequest } from '../../read-request/generation-request.ts';
import { OTHER_MODEL_FIELDS } from '../../read-request/other-models.ts';
import {
  consumeNull,
  readCount,
  readFlag,
  readIsGiven,
  readModel,
  readText,
} from '../../read-request/request-fields.ts';
import { parseBody, type RequestReader } from '../../read-request/request-reader.ts';
import { missingIfStored } from '../../tool-calls/stored-tools.ts';
import { CALLER_FIELDS, CallerFields } from '../caller-fields.ts';

const CONTENT_FIELDS = [
  'messages',
  'prompt',
  'suffix',
  'prediction',
  'tools',
  'functions',
  'response_format',
  'web_search_options',
  ...OTHER_MODEL_FIELDS,
] as const;
type ContentField = (typeof CONTENT_FIELDS)[number];

const FIELDS = new JsonKeyTable([
  'model',
  'stream',
  'stream_options',
  'max_tokens',
  'max_completion_tokens',
  'n_predict',
  'n',
  'n_cmpl',
  'echo',
  'best_of',
  'service_tier',
  // Mistral runs an agent that it stores, with that agent's tools.
  'agent_id',
  ...CALLER_FIELDS,
  ...CONTENT_FIELDS,
]);

/**
 * OpenAI's own models accept `max_completion_tokens`, and the newer ones accept only that. Other servers use
 * `max_tokens`.
 */
export const ACCEPTS_COMPLETION_TOKENS = /^(ft:)?(gpt-(?!oss)|chatgpt-|o\d)/;

type Field = (typeof FIELDS.names)[number];

const LOWER_F = 0x66;
const LOWER_N = 0x6e;
const OPEN_OBJECT = 0x7b;

const OPTION_KEYS = new JsonKeyTable(['include_usage']);

/**
 * Parses a completions request, with messages or with prompts.
 *
 * The output cap is the largest of `max_tokens`, `max_completion_tokens` and llama-server's `n_predict`, because the
 * provider may honor any of them. It is multiplied by the largest of `n`, `best_of` and llama-server's `n_cmpl`, and by
 * the number of prompts. The user is `safety_identifier`, else `user`. The session is `prompt_cache_key`. For a stream
 * that does not ask for usage, `usageSplice` is the edit that adds the option.
 */
export function parseInSteps(scan: JsonScan): Steps<ParsedRequest> {
  return parseBody(scan, FIELDS, new ChatRequest(scan));
}

class ChatRequest extends GenerationRequest implements RequestReader<Field> {
  private readonly caller: CallerFields;
  private options: Splice | undefined = undefined;
  private hasOptions = false;
  private choices = 1;
  private prompts = 1;
  private tier: string | undefined = undefined;
  private isCompletion = false;
  private echoes = false;
  private searches = false;
  private hasAgent = false;
  private hasServerTool = false;

  constructor(scan: JsonScan) {
    super(scan);
    this.caller = new CallerFields(scan);
    this.cap.secondName = 'max_tokens';
  }

  read(field: Field): Steps<unknown> | undefined {
    const { scan } = this;
    switch (field) {
      case 'model':
        this.model = readModel(scan);
        break;
      case 'stream':
        this.stream = readFlag(scan);
        break;
      case 'stream_options':
        return this.readOptions();
      case 'max_tokens':
      case 'max_completion_tokens':
        this.cap.read(field);
        break;
      case 'n_predict':
        this.cap.readOverride(field);
        break;
      case 'echo':
        this.echoes = readFlag(scan);
        break;
      case 'n':
      case 'n_cmpl':
      case 'best_of':
        this.choices = Math.max(this.choices, readCount(scan) ?? 1);
        break;
      case 'service_tier':
        this.tier = readText(scan);
        break;
      case 'agent_id':
        this.hasAgent = readIsGiven(scan);
        break;
      case 'user':
      case 'safety_identifier':
      case 'prompt_cache_key':
        this.caller.read(field);
        break;
      default:
        return this.readContent(field);
    }
    return undefined;
  }

  /** Consumes a field that contains model input or a model name. */
  private readContent(field: ContentField): Steps<unknown> | undefined {
    const { scan, input } = this;
    switch (field) {
      case 'messages':
        return input.readMessages();
      case 'prompt':
        return this.readPrompts();
      case 'suffix':
      case 'prediction':
        return input.readText();
      case 'tools':
      case 'functions':
        return this.readTools();
      case 'response_format':
        input.readCode();
        break;
      case 'web_search_options':
        this.searches = !consumeNull(scan) && scan.skip();
        break;
      default:
        return input.otherModels.readField(scan, field);
    }
    return undefined;
  }

  facts(closingBrace: number): RequestFacts {
    const { cap } = this;
    // Ollama treats a cap of 0 as no cap. Other servers accept 0 only for scoring an echoed prompt.
    const scores = this.echoes && this.isCompletion && !cap.hasOverride;
    const tokens = scores ? cap.tokens : cap.tokens || undefined;
    const answers = Math.max(1, Math.min(this.choices * this.prompts, Number.MAX_SAFE_INTEGER));
    cap.answers = answers;
    cap.closingBrace = closingBrace;
    if (tokens === undefined && !this.isCompletion && ACCEPTS_COMPLETION_TOKENS.test(this.model))
      cap.name = 'max_completion_tokens';
    const call = toModelCall({
      model: this.model,
      maxOutputTokens: tokens === undefined ? undefined : Math.min(tokens * answers, Number.MAX_SAFE_INTEGER),
      otherModels: this.input.otherModels.models,
      isUnbounded: this.searches || this.input.otherModels.isUnbounded,
      tier: this.tier,
      user: this.caller.user,
      session: this.caller.session,
      missing: this.hasAgent
        ? missingIfStored('stored agent')
        : this.input.otherModels.missingWith(this.model),
      features: this.input.features(),
    });
    const facts = this.factsOf(call);
    facts.usageSplice = this.stream ? this.usageSplice(closingBrace) : undefined;
    facts.answers = answers;
    if (this.hasServerTool) facts.hasExtensions = true;
    return facts;
  }

  private readTools(): Steps<number> {
    return this.input.readTools((type) => {
      this.hasServerTool ||= type !== 'function' && type !== 'custom';
      // Each compatible server defines its own types, so the estimate assumes nothing about their results.
      return true;
    });
  }

  private *readOptions(): Steps {
    this.hasOptions = true;
    this.options = yield* readStreamOptions(this.scan);
  }

  private *readPrompts(): Steps {
    this.isCompletion = true;
    this.prompts = Math.max(1, yield* this.input.readTexts());
  }

  private usageSplice(closingBrace: number): Splice | undefined {
    return this.hasOptions ? this.options : addStreamOptions(closingBrace);
  }
}

/**
 * Consumes the value of `stream_options`. Returns the splice that makes it ask for usage. Returns undefined if it
 * already does, or if the value is invalid, which the provider will report.
 */
function* readStreamOptions(scan: JsonScan): Steps<Splice | undefined> {
  const first = scan.peek();
  const at = scan.pos;
  if (first !== OPEN_OBJECT) {
    scan.skip();
    return first === LOWER_N ? { at, removedBytes: 4, inserted: '{"include_usage":true}' } : undefined;
  }
  let splice: Splice | undefined = {
    at: at + 1,
    removedBytes: 0,
    inserted: scan.isEmpty() ? '"include_usage":true' : '"include_usage":true,',
  };
  yield* readFieldsInSteps(scan, OPTION_KEYS, () => {
    const isFalse = scan.peek() === LOWER_F;
    splice = isFalse ? { at: scan.pos, removedBytes: 5, inserted: 'true' } : undefined;
    scan.skip();
  });
  return splice;
}

/**
 * Returns the splice that adds `stream_options` to a body that lacks it. `at` is the offset of the closing `}`, which
 * must follow another member.
 */
function addStreamOptions(at: number): Splice {
  return { at, removedBytes: 0, inserted: ',"stream_options":{"include_usage":true}' };
}
