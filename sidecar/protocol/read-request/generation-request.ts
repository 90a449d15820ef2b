// The state and the facts that the request readers of APIs with an output cap have in common.

import type { JsonScan } from '../json/json-scan.ts';
import type { RequestFacts } from '../protocol.ts';
import { InputMeter } from './input-meter.ts';
import { OutputFields } from './output-field.ts';

/** The base of a `RequestReader` for a request that makes one model call. */
export abstract class GenerationRequest {
  protected readonly scan: JsonScan;
  protected readonly input: InputMeter;
  protected readonly cap: OutputFields;
  protected model = '';
  protected stream = false;
  protected background = false;

  constructor(scan: JsonScan, input = new InputMeter(scan)) {
    this.scan = scan;
    this.input = input;
    this.cap = new OutputFields(scan);
  }

  /** Returns new facts for `call`, which the reader may still amend. */
  protected factsOf(call: RequestFacts['calls'][number]): {
    -readonly [Name in keyof RequestFacts]: RequestFacts[Name];
  } {
    return {
      calls: [call],
      stream: this.stream,
      background: this.background,
      body: this.scan.bytes,
      itemBounds: this.input.itemBounds,
      output: this.cap,
      ...(this.input.rentsContainer && { hasUnpricedFee: true }),
      ...(this.input.otherModels.mayRunPlugins && { hasExtensions: true }),
    };
  }
}
