// Parses the cost and the caller from the body of POST /v1/messages, in one pass and without copying.

import type { Steps } from '../../../../lib/runtime/slices.ts';
import { consumeType, readFields, readObjectInSteps } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import { JsonScan } from '../../json/json-scan.ts';
import { toModelCall } from '../../model-call.ts';
import type { ParsedRequest, RequestFacts } from '../../protocol.ts';
import { GenerationRequest } from '../../read-request/generation-request.ts';
import { OTHER_MODEL_FIELDS } from '../../read-request/other-models.ts';
import {
  readCount,
  readFlag,
  readId,
  readIsGiven,
  readModel,
  readText,
  toId,
} from '../../read-request/request-fields.ts';
import { parseBody, type RequestReader } from '../../read-request/request-reader.ts';
import { runnerOfTool } from './tool-types.ts';

type UserId = { readonly user: string | undefined; readonly session: string | undefined };

const USER_ID_FIELDS = new JsonKeyTable(['account_uuid', 'device_id', 'session_id']);
/** `user_<hash>_account_<uuid or nothing>_session_<uuid>` */
const LEGACY_USER_ID = /^(.+)_session_([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$/is;

const OPEN_ARRAY = 0x5b;

const FIELDS = new JsonKeyTable([
  'model',
  'stream',
  'max_tokens',
  'speed',
  'metadata',
  'messages',
  'system',
  'tools',
  'output_config',
  'output_format',
  'thinking',
  'mcp_servers',
  'context_management',
  'thread',
  ...OTHER_MODEL_FIELDS,
]);
type Field = (typeof FIELDS.names)[number];

const METADATA_FIELDS = new JsonKeyTable(['user_id']);
const THINKING_FIELDS = new JsonKeyTable(['budget_tokens']);
const THREAD_FIELDS = new JsonKeyTable(['previous_message_id']);
const CONTEXT_FIELDS = new JsonKeyTable(['edits']);

/**
 * Parses a Messages request. The user and the session come from `metadata.user_id`. The body needs no edit, because
 * this API always reports usage.
 */
export function parseInSteps(scan: JsonScan): Steps<ParsedRequest> {
  return parseBody(scan, FIELDS, new MessagesRequest(scan));
}

class MessagesRequest extends GenerationRequest implements RequestReader<Field> {
  private isUnbounded = false;
  /** Whether the request lists fallback models. Models without fallback support reject such a request. */
  private listsFallbacks = false;
  private previousResponseId: string | undefined = undefined;
  private speed: string | undefined = undefined;
  private userId: UserId = { user: undefined, session: undefined };

  read(field: Field): Steps<unknown> | undefined {
    const { scan, input } = this;
    switch (field) {
      case 'model':
        this.model = readModel(scan);
        break;
      case 'stream':
        this.stream = readFlag(scan);
        break;
      case 'max_tokens':
        this.cap.read();
        break;
      case 'speed':
        this.speed = readText(scan);
        break;
      case 'metadata':
        return this.readMetadata();
      case 'messages':
        return input.readMessages(runnerOfTool);
      case 'system':
        return input.readInstructions();
      case 'tools':
        return this.readTools();
      case 'output_config':
      case 'output_format':
        input.readCode();
        break;
      case 'thinking':
        return readObjectInSteps(scan, THINKING_FIELDS, () => {
          // The API requires a cap above the thinking budget.
          this.cap.least = 1 + (readCount(scan) ?? 0);
        });
      case 'mcp_servers':
        if (readIsGiven(scan)) {
          this.isUnbounded = true;
          input.noteReference();
        }
        break;
      case 'thread':
        return readObjectInSteps(scan, THREAD_FIELDS, () => {
          this.previousResponseId = readId(scan);
          if (this.previousResponseId !== undefined) input.noteReference();
        });
      case 'fallbacks':
        return this.readFallbacks();
      case 'models':
      case 'preset':
      case 'plugins':
      case 'providerOptions':
        return input.otherModels.readField(scan, field);
      case 'context_management':
        return readObjectInSteps(scan, CONTEXT_FIELDS, () => this.readEdits());
    }
    return undefined;
  }

  facts(closingBrace: number): RequestFacts {
    this.cap.closingBrace = closingBrace;
    const call = toModelCall({
      model: this.model,
      maxOutputTokens: this.cap.tokens,
      otherModels: this.input.otherModels.models,
      isUnbounded: this.isUnbounded || this.input.otherModels.isUnbounded,
      tier: this.speed,
      user: this.userId.user,
      session: this.userId.session,
      previousResponseId: this.previousResponseId,
      missing: this.input.otherModels.missingWith(this.model),
      features: this.input.features(),
    });
    const facts = this.factsOf(call);
    if (this.listsFallbacks) facts.isTiedToModel = true;
    return facts;
  }

  /**
   * Reads `fallbacks`. Each fallback model may rerun the call with its own cap and price, and each attempt may be
   * billed.
   */
  private *readFallbacks(): Steps {
    const { scan } = this;
    const isList = scan.peek() === OPEN_ARRAY;
    const start = scan.pos;
    yield* this.input.otherModels.readField(scan, 'fallbacks');
    if (!readIsGiven(scan.again(start, scan.pos))) return;
    this.isUnbounded = true;
    this.listsFallbacks = isList;
  }

  /** Compaction makes the model read the conversation once more, and write a summary in addition to the response. */
  private *readEdits(): Steps {
    const { scan } = this;
    if (scan.peek() !== OPEN_ARRAY) {
      scan.skip();
      return;
    }
    scan.enterArray();
    while (scan.nextItem() && scan.problem === undefined) {
      if ((yield* consumeType(scan))?.startsWith('compact')) this.isUnbounded = true;
      if (scan.isDue()) yield;
    }
  }

  private *readTools(): Steps {
    if ((yield* this.input.readTools((type) => runnerOfTool(type) === 'agent')) > 0) this.isUnbounded = true;
  }

  private readMetadata(): Steps {
    const { scan } = this;
    return readObjectInSteps(scan, METADATA_FIELDS, () => {
      const text = readText(scan);
      if (text !== undefined) this.userId = parseUserId(text);
    });
  }
}

/**
 * Splits `metadata.user_id` into the end user and the session. Agents built on Anthropic's tooling put both in this
 * field.
 *
 * Three formats are supported:
 * - JSON `{"device_id","account_uuid","session_id"}`. The user is the account, or the device if there is no account.
 * - The older `user_…_account_…_session_<uuid>`.
 * - Any other string, which is used as the user.
 */
function parseUserId(text: string): UserId {
  return (text.startsWith('{') ? parseJsonUserId(text) : undefined) ?? parseLegacyUserId(text);
}

function parseJsonUserId(text: string): UserId | undefined {
  const scan = new JsonScan(Buffer.from(text));
  const ids: { [Name in (typeof USER_ID_FIELDS.names)[number]]?: string | undefined } = {};
  readFields(scan, USER_ID_FIELDS, (name) => {
    ids[name] = readId(scan);
  });
  if (!scan.atEnd()) return undefined;
  return { user: ids.account_uuid ?? ids.device_id, session: ids.session_id };
}

function parseLegacyUserId(text: string): UserId {
  const [, user, session] = LEGACY_USER_ID.exec(text) ?? [];
  return { user: toId(user ?? text), session };
}
