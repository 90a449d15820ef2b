// Parses the cost and the caller from the body of POST /responses, in one pass and without copying.

import { UNREADABLE_MODEL } from '../../../../core/call/call.ts';
import type { Steps } from '../../../../lib/runtime/slices.ts';
import { mapOf, parseExactly } from '../../json/json.ts';
import { readFieldsInSteps } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { toModelCall } from '../../model-call.ts';
import type { ParsedRequest, RequestFacts } from '../../protocol.ts';
import { GenerationRequest } from '../../read-request/generation-request.ts';
import { OTHER_MODEL_FIELDS } from '../../read-request/other-models.ts';
import { readCount, readFlag, readId, readModel, readText } from '../../read-request/request-fields.ts';
import { parseBody, type RequestReader } from '../../read-request/request-reader.ts';
import { missingIfStored } from '../../tool-calls/stored-tools.ts';
import { CALLER_FIELDS, CallerFields } from '../caller-fields.ts';
import { isAgentTool, runnerOfTool } from './tool-types.ts';

const FIELDS = new JsonKeyTable([
  'model',
  ...OTHER_MODEL_FIELDS,
  'stream',
  'background',
  'max_output_tokens',
  // llama-server also accepts these chat completion fields, and gives them precedence.
  'max_completion_tokens',
  'n_predict',
  'n',
  'n_cmpl',
  'service_tier',
  ...CALLER_FIELDS,
  'conversation',
  'previous_response_id',
  'prompt',
  'input',
  'instructions',
  'tools',
  'text',
]);
type Field = (typeof FIELDS.names)[number];

/** The minimum output cap that the API accepts. */
const MIN_CAP = 16;

/** A larger tool definition is not parsed, and is assumed to be a provider tool. */
const MAX_TOOL_BYTES = 64 * 1_024;

const OPEN_OBJECT = 0x7b;
const KEYS = new JsonKeyTable(['id']);

/**
 * Parses a Responses request. The user is `safety_identifier`, else `user`. The session is `prompt_cache_key`, else the
 * conversation. The body needs no edit, because this API always reports usage.
 *
 * `features.references` counts input that is not in the body: a conversation, an earlier response, a stored prompt, a
 * referenced item, and the results of provider tools.
 */
export function parseInSteps(scan: JsonScan): Steps<ParsedRequest> {
  return parseBody(scan, FIELDS, new ResponsesRequest(scan));
}

class ResponsesRequest extends GenerationRequest implements RequestReader<Field> {
  private readonly caller: CallerFields;
  private conversation: string | undefined = undefined;
  private previousResponseId: string | undefined = undefined;
  private tier: string | undefined = undefined;
  private hasStoredPrompt = false;
  private runsTools = false;

  constructor(scan: JsonScan) {
    super(scan);
    this.caller = new CallerFields(scan);
    this.cap.name = 'max_output_tokens';
    this.cap.least = MIN_CAP;
  }

  read(field: Field): Steps<unknown> | undefined {
    const { scan, input } = this;
    switch (field) {
      case 'model':
        this.model = readModel(scan);
        break;
      case 'stream':
        this.stream = readFlag(scan);
        break;
      case 'background':
        this.background = readFlag(scan);
        break;
      case 'max_output_tokens':
        this.cap.read();
        break;
      case 'max_completion_tokens':
      case 'n_predict':
        this.cap.readOverride(field);
        break;
      case 'n':
      case 'n_cmpl':
        this.cap.answers = Math.max(this.cap.answers, readCount(scan) ?? 1);
        break;
      case 'service_tier':
        this.tier = readText(scan);
        break;
      case 'user':
      case 'safety_identifier':
      case 'prompt_cache_key':
        this.caller.read(field);
        break;
      case 'conversation':
        return this.readConversation();
      case 'previous_response_id':
        this.previousResponseId = readId(scan);
        if (this.previousResponseId !== undefined) input.noteReference();
        break;
      case 'prompt':
        return this.readPrompt();
      case 'input':
        return input.readMessages(runnerOfTool);
      case 'instructions':
        return input.readInstructions();
      case 'tools':
        return this.readTools();
      case 'text':
        input.readCode();
        break;
      default:
        return input.otherModels.readField(scan, field);
    }
    return undefined;
  }

  facts(closingBrace: number): RequestFacts {
    const { tokens, answers } = this.cap;
    const { models, isUnbounded, imageModel } = this.input.otherModels;
    this.cap.closingBrace = closingBrace;
    const call = toModelCall({
      // If the model is set in a stored prompt, it is not known until the response arrives.
      model: this.model === '' && this.hasStoredPrompt ? UNREADABLE_MODEL : this.model,
      // Ollama reads 0 as no cap, and OpenAI rejects it.
      maxOutputTokens: tokens ? Math.min(tokens * answers, Number.MAX_SAFE_INTEGER) : undefined,
      otherModels: models,
      isUnbounded: this.runsTools || isUnbounded,
      imageModel,
      tier: this.tier,
      user: this.caller.user,
      session: this.caller.session ?? this.conversation,
      conversation: this.conversation,
      previousResponseId: this.previousResponseId,
      missing: this.hasStoredPrompt
        ? missingIfStored('stored prompt')
        : this.input.otherModels.missingWith(this.model),
      features: this.input.features(),
    });
    return this.factsOf(call);
  }

  private *readConversation(): Steps {
    this.conversation = yield* readConversation(this.scan);
    if (this.conversation !== undefined) this.input.noteReference();
  }

  private *readPrompt(): Steps {
    this.hasStoredPrompt = yield* this.input.readStoredPrompt();
  }

  private *readTools(): Steps {
    const { scan } = this;
    const isRunByCaller = (type: string, from: number): boolean => {
      if (runnerOfTool(type) === 'agent') return true;
      const isAgent =
        scan.pos - from <= MAX_TOOL_BYTES &&
        isAgentTool(mapOf(parseExactly(scan.bytes.toString('utf8', from, scan.pos))));
      if (type !== 'shell') return isAgent;
      if (!isAgent) this.input.rentsContainer = true;
      // A shell tool does not make the cost unbounded, wherever the shell runs.
      return true;
    };
    this.runsTools = (yield* this.input.readTools(isRunByCaller)) > 0;
  }
}

/** Consumes the value of `conversation`. Returns its id, or undefined if it is null or has none. */
function* readConversation(scan: JsonScan): Steps<string | undefined> {
  if (scan.peek() !== OPEN_OBJECT) return readId(scan);
  let id: string | undefined;
  yield* readFieldsInSteps(scan, KEYS, () => {
    id = readId(scan);
  });
  return id;
}
