// Reads the usage from the answers of the images API.

import type { Usage } from '../../../../core/call/usage.ts';
import { readFieldsIfObject } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { KeySearch } from '../../json/key-search.ts';
import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { MAX_WORD_BYTES, shapeOf } from '../../read-answer/answer-shape.ts';
import { createEitherReader } from '../../read-answer/either-reader.ts';
import { StreamReader, type StreamShape } from '../../read-answer/stream-reader.ts';
import type { ReportPart, UsageCollector } from '../../usage-collector.ts';
import { readTokenUsage } from '../token-usage.ts';
import { readImageUsage } from './image-usage.ts';
import { addUsage } from './usage-sum.ts';

const ANSWER = shapeOf({ data: 'result', usage: 'usage', svg_usage: 'tools', error: 'error' });
const EVENT = shapeOf({ type: 'type', usage: 'usage', error: 'error' });
const STREAM: StreamShape = {
  event: EVENT,
  longEvent: EVENT,
  report: new KeySearch('usage'),
  repeatsText: false,
};

const MODEL = new JsonKeyTable(['model']);

/** A reader for one answer, plain or streamed. */
export function createUsageReader(asked: Asked, head: AnswerHead): UsageReader {
  const report = new ImageUsage();
  return createEitherReader(asked, head, (isStream) =>
    isStream ? new StreamReader(STREAM, report) : new AnswerReader(ANSWER, report),
  );
}

/** In a stream each finished image has its own report. An SVG is written by a second model, which is billed too. */
class ImageUsage implements UsageCollector {
  private drawn: Usage | undefined = undefined;
  private written: Usage | undefined = undefined;

  get usage(): Usage | undefined {
    const [drawn, written] = [this.drawn, this.written];
    return drawn && written ? { ...addUsage(drawn, written), parts: [drawn, written] } : drawn;
  }

  read(scan: JsonScan, part: ReportPart): (() => void) | undefined {
    const start = scan.pos;
    const usage = part === 'tools' ? readTokenUsage(scan) : readImageUsage(scan);
    if (usage === undefined) return undefined;
    if (part === 'tools') {
      const model = modelIn(scan.again(start, scan.pos));
      return () => {
        this.written = { ...usage, model };
      };
    }
    return () => {
      this.drawn = this.drawn === undefined ? usage : addUsage(this.drawn, usage);
    };
  }
}

function modelIn(scan: JsonScan): string | undefined {
  let model: string | undefined;
  readFieldsIfObject(scan, MODEL, () => {
    model = scan.readString(MAX_WORD_BYTES);
  });
  return model;
}
