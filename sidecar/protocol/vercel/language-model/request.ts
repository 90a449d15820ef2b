// Parses the body of POST /vN/ai/language-model, which holds the call options of the AI SDK.

import { UNREADABLE_MODEL } from '../../../../core/call/call.ts';
import type { Steps } from '../../../../lib/runtime/slices.ts';
import { readObjectInSteps } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { toModelCall } from '../../model-call.ts';
import type { ParsedRequest, RequestFacts } from '../../protocol.ts';
import { GenerationRequest } from '../../read-request/generation-request.ts';
import { InputMeter } from '../../read-request/input-meter.ts';
import { modelPath } from '../../read-request/other-models.ts';
import { readId, readText } from '../../read-request/request-fields.ts';
import { parseBody, type RequestReader } from '../../read-request/request-reader.ts';
import { toMarker } from '../../tool-calls/tool-dialect.ts';

const FIELDS = new JsonKeyTable(['prompt', 'maxOutputTokens', 'tools', 'responseFormat', 'providerOptions']);
type Field = (typeof FIELDS.names)[number];

const GATEWAY = new JsonKeyTable(['gateway']);
const GATEWAY_FIELDS = new JsonKeyTable(['user', 'serviceTier']);
const FALLBACKS = modelPath(['gateway', 'anthropic'], ['models', 'fallbacks']);

/** Matches the id of a tool that runs another model. Also matches any escape that could hide such an id. */
const ADVISOR = toMarker(/advisor_\d/);

/**
 * The nesting depths in `prompt` at which `data` contains a file. The first is for message content, and the second for
 * tool result content.
 */
const FILE_DEPTHS = [4, 7];

/** Parses a request. `model` and `stream` come from its headers. */
export function parseRequest(scan: JsonScan, model: string, stream: boolean): Steps<ParsedRequest> {
  return parseBody(scan, FIELDS, new LanguageModelRequest(scan, model, stream));
}

class LanguageModelRequest extends GenerationRequest implements RequestReader<Field> {
  #hasProviderTools = false;
  #user: string | undefined;
  #tier: string | undefined;

  constructor(scan: JsonScan, model: string, stream: boolean) {
    super(scan, new InputMeter(scan, { fileDepths: FILE_DEPTHS }));
    this.model = model;
    this.stream = stream;
    this.cap.name = 'maxOutputTokens';
  }

  read(field: Field): Steps<unknown> | undefined {
    if (field === 'prompt') return this.input.readMessages();
    if (field === 'tools') return this.#readTools();
    if (field === 'providerOptions') return this.#readOptions();
    if (field === 'maxOutputTokens') this.cap.read();
    else this.input.readCode();
    return undefined;
  }

  facts(closingBrace: number): RequestFacts {
    this.cap.closingBrace = closingBrace;
    const call = toModelCall({
      model: this.model,
      otherModels: this.input.otherModels.models,
      maxOutputTokens: this.cap.tokens,
      isUnbounded: this.#hasProviderTools,
      tier: this.#tier,
      user: this.#user,
      session: undefined,
      features: this.input.features(),
    });
    const facts = this.factsOf(call);
    // The model cannot be switched, because it is in a header and the sidecar does not rewrite headers.
    facts.isTiedToModel = true;
    return facts;
  }

  /** Reads the tools. Every provider-defined tool may add to the cost, because its type does not say who runs it. */
  *#readTools(): Steps {
    const scan = this.scan;
    const start = scan.pos;
    this.#hasProviderTools = (yield* this.input.readTools((type) => type === 'function')) > 0;
    if (this.#hasProviderTools && ADVISOR.test(scan.bytes.toString('latin1', start, scan.pos)))
      this.input.otherModels.add(UNREADABLE_MODEL, 'unreported-helper');
  }

  *#readOptions(): Steps {
    const start = this.scan.pos;
    yield* this.input.otherModels.readPath(this.scan, FALLBACKS, 'fallback');
    const scan = this.scan.again(start, this.scan.pos);
    yield* readObjectInSteps(scan, GATEWAY, () =>
      readObjectInSteps(scan, GATEWAY_FIELDS, (field) => {
        if (field === 'user') this.#user = readId(scan);
        else this.#tier = readText(scan);
      }),
    );
    if (scan.problem !== undefined) this.scan.fail(scan.problem);
  }
}
