// Parses the cost from the bodies of Ollama's own API, in one pass and without copying.

import type { Steps } from '../../../../lib/runtime/slices.ts';
import type { Splice } from '../../json/body-splice.ts';
import { readFields } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { toModelCall } from '../../model-call.ts';
import type { OutputField, ParsedRequest, RequestFacts } from '../../protocol.ts';
import { GenerationRequest } from '../../read-request/generation-request.ts';
import { consumeNull, readFlag, readModel } from '../../read-request/request-fields.ts';
import { parseBody, type RequestReader } from '../../read-request/request-reader.ts';

const OPEN_OBJECT = 0x7b;

const FIELDS = new JsonKeyTable([
  'model',
  'stream',
  'options',
  'messages',
  'prompt',
  'suffix',
  'system',
  'template',
  'input',
  'context',
  'images',
  'tools',
  'format',
]);
type Field = (typeof FIELDS.names)[number];

const CAP = 'num_predict';
const OPTIONS = new JsonKeyTable([CAP]);

/** Responses are streamed unless the request says otherwise. The output cap is `options.num_predict`. */
export function parseInSteps(scan: JsonScan, hasOutput: boolean): Steps<ParsedRequest> {
  return parseBody(scan, FIELDS, new NativeRequest(scan, hasOutput));
}

class NativeRequest extends GenerationRequest implements RequestReader<Field> {
  private readonly hasOutput: boolean;
  /** The position of `options`, if it is not an object. */
  private otherOptions: Omit<Splice, 'inserted'> | undefined = undefined;

  constructor(scan: JsonScan, hasOutput: boolean) {
    super(scan);
    this.stream = true;
    this.hasOutput = hasOutput;
    this.cap.name = CAP;
  }

  read(field: Field): Steps<unknown> | undefined {
    const { scan, input } = this;
    switch (field) {
      case 'model':
        this.model = readModel(scan);
        break;
      case 'stream':
        this.stream = consumeNull(scan) || readFlag(scan);
        break;
      case 'options':
        this.readOptions();
        break;
      case 'messages':
        return input.readMessages();
      case 'prompt':
      case 'input':
      case 'context':
        return input.readTexts();
      case 'suffix':
      case 'system':
      case 'template':
        return input.readText();
      case 'images':
        return input.readMedia();
      case 'tools':
        return input.readTools();
      case 'format':
        input.readCode();
    }
    return undefined;
  }

  facts(closingBrace: number): RequestFacts {
    const hasOutput = this.hasOutput;
    const call = toModelCall({
      model: this.model,
      // Ollama reads 0 as no cap.
      maxOutputTokens: hasOutput ? this.cap.tokens || undefined : 0,
      user: undefined,
      session: undefined,
      features: this.input.features(),
    });
    const facts = this.factsOf(call);
    facts.stream &&= hasOutput;
    facts.output = hasOutput ? this.toOutput(closingBrace) : undefined;
    return facts;
  }

  private readOptions(): void {
    const { scan, cap } = this;
    const isObject = scan.peek() === OPEN_OBJECT;
    const at = scan.pos;
    if (isObject) {
      cap.added = { at: at + 1, before: `"${CAP}":`, after: scan.isEmpty() ? '' : ',' };
      readFields(scan, OPTIONS, () => cap.read());
    } else if (scan.skip()) this.otherOptions = { at, removedBytes: scan.pos - at };
  }

  private toOutput(closingBrace: number): OutputField | undefined {
    const { cap } = this;
    const otherOptions = this.otherOptions;
    // A body without a model may be an empty object, with no member to append the cap after. Ollama rejects such a call
    // anyway.
    if (this.model === '') return undefined;
    cap.added ??= { at: closingBrace, before: `,"options":{"${CAP}":`, after: '}' };
    if (otherOptions === undefined) return cap;
    return {
      answers: 1,
      least: 1,
      toSplices: (tokens) => [{ ...otherOptions, inserted: `{"${CAP}":${tokens}}` }],
    };
  }
}
