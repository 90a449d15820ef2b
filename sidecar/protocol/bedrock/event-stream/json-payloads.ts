// Reads the JSON events of one stream for their usage and the size of their text.

import type { Usage } from '../../../../core/call/usage.ts';
import { JsonScan } from '../../json/json-scan.ts';
import { JsonResponseReader } from '../../read-response/json-response-reader.ts';
import { leastTokensIn } from '../../read-response/least-tokens.ts';
import { OutputMeter } from '../../read-response/output-meter.ts';
import { type ResponseShape, readResponseFields, type Words } from '../../read-response/response-shape.ts';
import { type Served, servedUsage } from '../../served-usage.ts';
import type { UsageCollector } from '../../usage-collector.ts';

export class JsonPayloads {
  /** The `type` of the last event that was parsed. */
  lastType: string | undefined;
  readonly #report: UsageCollector;
  readonly #deltas = new OutputMeter();
  #textBytes = 0;
  #textTokens = 0;
  #served: Served = {};

  constructor(report: UsageCollector) {
    this.#report = report;
  }

  get outputBytes(): number {
    return this.#deltas.outputBytes + this.#textBytes;
  }

  get leastTokens(): number {
    return this.#deltas.leastTokens + this.#textTokens;
  }

  usage(): Usage | undefined {
    return servedUsage(this.#report.usage, this.#served);
  }

  /** Counts the text of the event's `delta`, without parsing the event. Returns false if it has none. */
  addDelta(bytes: Buffer, start: number, end: number): boolean {
    return this.#deltas.addEvent(bytes, start, end);
  }

  parse(shape: ResponseShape, bytes: Buffer, start: number, end: number): void {
    const found = readResponseFields(new JsonScan(bytes, start, end), shape, this.#report);
    if (found === undefined) return;
    this.#record(found.words, found.textBytes);
    this.#textTokens += leastTokensIn(bytes, found.longestStart, found.longestEnd);
  }

  /** Like `parse`, for a fragmented event. Returns the function that receives the fragments. */
  parseLong(shape: ResponseShape): (piece: Buffer) => void {
    const reader = new JsonResponseReader(shape, this.#report);
    return (piece) => {
      const before = reader.outputBytes;
      reader.push(piece);
      this.#record(reader.words, reader.outputBytes - before);
    };
  }

  #record({ type, id, model }: Words, textBytes: number): void {
    const served = this.#served;
    this.lastType = type;
    this.#textBytes += textBytes;
    this.#served = { id: id ?? served.id, model: model ?? served.model };
  }
}
