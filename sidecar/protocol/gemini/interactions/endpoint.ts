// The `Endpoint`s for POST /interactions and POST /decisions. The latter uses a subset of the same format. Tool calls
// in their responses are not read.

import { UNREADABLE_MODEL } from '../../../../core/call/call.ts';
import { type MissingFacts, TOOL_FACTS } from '../../../../core/decide/missing-facts.ts';
import type { Steps } from '../../../../lib/runtime/slices.ts';
import { readObjectInSteps } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { toModelCall } from '../../model-call.ts';
import type { Endpoint, ParsedRequest, RequestFacts } from '../../protocol.ts';
import { InputMeter } from '../../read-request/input-meter.ts';
import {
  readCount,
  readFlag,
  readId,
  readIsGiven,
  readModel,
  readText,
} from '../../read-request/request-fields.ts';
import { jsonParsers, parseBody, type RequestReader } from '../../read-request/request-reader.ts';
import { createUsageReader } from './usage.ts';

const FIELDS = new JsonKeyTable([
  'model',
  'input',
  'system_instruction',
  'tools',
  'response_format',
  'questions',
  'generation_config',
  'stream',
  'service_tier',
  'previous_interaction_id',
  'cached_content',
  'continuation_token',
  'background',
  'agent',
  'environment',
]);
type Field = (typeof FIELDS.names)[number];
const CONFIG_FIELDS = new JsonKeyTable(['max_output_tokens']);

const CONTINUES_AT_PROVIDER =
  'An interaction with `agent`, `environment` or `background` keeps running at the provider, unmetered: remove that field, or use only Requests limits for this agent.';
const UNREAD_CALLS: MissingFacts = {
  facts: TOOL_FACTS,
  why: 'Flyball cannot read the tools of an interaction: use generateContent, or omit `tools`, `agent`, `environment` and `cached_content`.',
};
const NO_CAP =
  'The limit is strict, but Flyball cannot cap an interaction: set `generation_config.max_output_tokens`.';

export const interactions = endpointOf(undefined);
/** Calls to /decisions have no output tokens. */
export const decisions = endpointOf(0);

function endpointOf(cap: number | undefined): Endpoint {
  const parseInSteps = (scan: JsonScan): Steps<ParsedRequest> =>
    parseBody(scan, FIELDS, new InteractionRequest(scan, cap));
  return { ...jsonParsers(parseInSteps), createUsageReader, hidesToolCalls: true };
}

class InteractionRequest implements RequestReader<Field> {
  private readonly scan: JsonScan;
  private readonly input: InputMeter;
  private model = '';
  private stream = false;
  private tier: string | undefined = undefined;
  private cap: number | undefined;
  private previousResponseId: string | undefined = undefined;
  private runsTools = false;
  /** Whether an agent, an environment or a cache at the provider may supply tools. */
  private hasStoredTools = false;
  private runsOn = false;

  constructor(scan: JsonScan, cap: number | undefined) {
    this.scan = scan;
    this.cap = cap;
    this.input = new InputMeter(scan, { hasTextResults: true });
  }

  read(field: Field): Steps<unknown> | undefined {
    const { scan, input } = this;
    switch (field) {
      case 'input':
        return input.readMessages();
      case 'system_instruction':
        return input.readInstructions();
      case 'tools':
        return this.readTools();
      case 'generation_config':
        return readObjectInSteps(scan, CONFIG_FIELDS, () => {
          this.cap = readCount(scan) || undefined;
        });
      case 'response_format':
      case 'questions':
        input.readCode();
        break;
      case 'model':
        this.model = readModel(scan).replace(/^models\//, '');
        break;
      case 'stream':
        this.stream = readFlag(scan);
        break;
      case 'service_tier':
        this.tier = readText(scan);
        break;
      case 'previous_interaction_id':
        this.previousResponseId = readId(scan);
        if (this.previousResponseId !== undefined) input.noteReference();
        break;
      case 'continuation_token':
        if (readIsGiven(scan)) input.noteReference();
        break;
      case 'background':
        if (readFlag(scan)) this.runsOn = true;
        break;
      default:
        if (!readIsGiven(scan)) break;
        this.hasStoredTools = true;
        if (field === 'cached_content') input.noteReference();
        else this.runsOn = true;
    }
    return undefined;
  }

  facts(): RequestFacts {
    const features = this.input.features();
    const call = toModelCall({
      model: this.runsOn && this.model === '' ? UNREADABLE_MODEL : this.model,
      maxOutputTokens: this.cap,
      tier: this.tier,
      user: undefined,
      session: undefined,
      previousResponseId: this.previousResponseId,
      features,
      isUnbounded: this.runsTools,
      whyUnbounded: this.cap === undefined ? NO_CAP : undefined,
      missing: features.tools > 0 || this.hasStoredTools ? UNREAD_CALLS : undefined,
      quote: this.runsOn ? { why: CONTINUES_AT_PROVIDER } : undefined,
    });
    return {
      calls: [call],
      stream: this.stream,
      background: false,
      body: this.scan.bytes,
      isTiedToModel: true,
    };
  }

  private *readTools(): Steps {
    this.runsTools =
      (yield* this.input.readTools((type) => type === 'function' || type === 'computer_use')) > 0;
  }
}
