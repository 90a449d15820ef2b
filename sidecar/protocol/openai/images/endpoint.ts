// The `Endpoint` for POST /images/generations, /images/edits and /images/variations.

import { UNREADABLE_MODEL } from '../../../../core/call/call.ts';
import type { MediaTokens, Usage } from '../../../../core/call/usage.ts';
import { exactly, NO_TOKENS, type Quoted } from '../../../../core/prices/quote.ts';
import { atOnce } from '../../../../lib/runtime/slices.ts';
import { JsonScan } from '../../json/json-scan.ts';
import { KeySearch } from '../../json/key-search.ts';
import { type MediaRequest, mediaEndpoint } from '../../media/media-endpoint.ts';
import { countOf, type MediaFields, wordOf } from '../../media/media-fields.ts';
import type { AnswerHead, Asked, UsageReader } from '../../protocol.ts';
import { AnswerReader } from '../../read-answer/answer-reader.ts';
import { shapeOf } from '../../read-answer/answer-shape.ts';
import { createEitherReader } from '../../read-answer/either-reader.ts';
import { StreamReader, type StreamShape } from '../../read-answer/stream-reader.ts';
import { OtherModelReader } from '../../read-request/other-models.ts';
import type { ReportPart, UsageCollector } from '../../usage-collector.ts';
import { MODEL, readImageUsage, readSvgUsage } from './image-usage.ts';

const PICTURES = ['image', 'images', 'mask', 'markup'] as const;
const NAMES = [
  ...PICTURES,
  ...(['model', 'prompt', 'n', 'size', 'quality', 'partial_images', 'stream'] as const),
  ...(['output_format', 'complexity', 'user', 'safety_identifier', 'svg', 'svg[model]'] as const),
];
type Name = (typeof NAMES)[number];

/** An input image takes up to 1,536 tokens, and up to 6,240 more at high fidelity. */
const PICTURE_TOKENS = { expected: 1_000, most: 8_000 };
const PARTIAL_IMAGE_TOKENS = 100;
/** Allowance for the text that some models write while they plan an image, and for the framing of the prompt. */
const PLAN_TOKENS = 1_000;
const FRAME_TOKENS = 100;
const BYTES_PER_TOKEN = 4;

const OPEN_ENDED =
  'No field bounds the tokens of a GIF, an SVG or a chosen `complexity`, and the limit is strict: leave that out, or give the limit `reserve: Learned`.';

const ANSWER = shapeOf({ data: 'result', usage: 'usage', svg_usage: 'tools', error: 'error' });
const EVENT = shapeOf({ type: 'type', usage: 'usage', error: 'error' });
const STREAM: StreamShape = {
  event: EVENT,
  longEvent: EVENT,
  report: new KeySearch('usage'),
  repeatsText: false,
};

/** The field `svg` has only a few short settings. */
const MAX_SVG_BYTES = 4_096;

/** In a stream each finished image has its own report. An SVG is written by a second model, which is billed too. */
class ImageUsage implements UsageCollector {
  private drawn: Usage | undefined = undefined;
  private written: Usage | undefined = undefined;

  get usage(): Usage | undefined {
    const [drawn, written] = [this.drawn, this.written];
    return drawn && written ? { ...addUsage(drawn, written), parts: [drawn, written] } : drawn;
  }

  read(scan: JsonScan, part: ReportPart): (() => void) | undefined {
    const usage = part === 'tools' ? readSvgUsage(scan) : readImageUsage(scan);
    if (usage === undefined) return undefined;
    if (part === 'tools') {
      return () => {
        this.written = usage;
      };
    }
    return () => {
      this.drawn = this.drawn === undefined ? usage : addUsage(this.drawn, usage);
    };
  }
}

export const images = mediaEndpoint<Name>({
  names: NAMES,
  lists: ['image', 'images'],
  read,
  createUsageReader,
});

/** GPT Image 1 and 1.5, at the largest size. */
const FIRST_MODELS = /^(?:gpt-image-1|chatgpt-image)/;
const FIRST_TOKENS: ReadonlyMap<string, number> = new Map([
  ['low', 408],
  ['medium', 1_584],
]);
const FIRST_HIGH_TOKENS = 6_240;

/**
 * Later models generate on a grid. Each quality level sets the number of cells on the longer side, and a token
 * multiplier.
 */
type Grid = readonly [cells: number, factor: number];
const FINEST: Grid = [96, 1];
const SECOND_MODEL = /^gpt-image-2(?:-\d|$)/;
const SECOND_GRIDS: ReadonlyMap<string, Grid> = new Map([
  ['low', [16, 1]],
  ['medium', [48, 1]],
]);
/** The factors are for version 2.6; in 2.5 they are 1. */
const LATER_GRIDS: ReadonlyMap<string, Grid> = new Map([
  ['low', [16, 4.2]],
  ['medium', [24, 3.3]],
  ['high', [48, 1]],
  ['xhigh', [64, 1]],
]);
const KNOWN_MODELS = /^gpt-image-2(?:\.[56])?(?:-|$)/;

type Size = readonly [width: number, height: number];
const USUAL: Size = [1_024, 1_024];
/** The largest image that the API generates, in the aspect ratio that uses the most tokens. */
const LARGEST: Size = [2_880, 2_880];

function read(fields: MediaFields<Name>): MediaRequest | undefined {
  const word = (name: Name, absent = ''): string => wordOf(fields.get(name), absent);
  const count = Math.max(1, countOf(fields.get('n'), 1));
  const partialTokens = PARTIAL_IMAGE_TOKENS * countOf(fields.get('partial_images'), 0);
  if (Number.isNaN(count + partialTokens)) return undefined;
  const [model, quality, size] = [word('model'), word('quality', 'auto'), word('size', 'auto')];
  const each = imageTokens(model, quality, size);
  const pictures = PICTURES.reduce((sum, name) => sum + (fields.get(name)?.items ?? 0), 0);
  const promptBytes = fields.get('prompt')?.bytes.length ?? 0;
  const isOpenEnded = fields.has('complexity') || ['gif', 'svg'].includes(word('output_format'));
  const tokens = {
    expected: toUsage(
      promptBytes / BYTES_PER_TOKEN,
      pictures * PICTURE_TOKENS.expected,
      count * each.expected,
    ),
    // Each image may read the input again.
    most: toUsage(
      count * (promptBytes + FRAME_TOKENS),
      count * pictures * PICTURE_TOKENS.most,
      count * (each.most + partialTokens + PLAN_TOKENS),
    ),
    whyUnbounded: isOpenEnded ? OPEN_ENDED : each.whyUnbounded,
  };
  return {
    model,
    otherModels: svgAuthorOf(fields),
    quote: {
      tokens,
      hasSeveralReports: count > 1,
      sold: exactly({ unit: 'image', count, variant: `${quality} ${size}` }),
    },
    stream: word('stream') === 'true',
    user: word('safety_identifier') || word('user'),
  };
}

/** The model that writes an SVG. A form names it in `svg[model]`, or has `svg` as JSON. */
function svgAuthorOf(fields: MediaFields<Name>): MediaRequest['otherModels'] {
  const reader = new OtherModelReader();
  reader.add(wordOf(fields.get('svg[model]'), ''), 'helper');
  const svg = fields.get('svg');
  if (svg === undefined) return reader.models;
  const scan = svg.bytes.length > MAX_SVG_BYTES ? undefined : new JsonScan(svg.bytes);
  if (scan !== undefined) atOnce(reader.readPath(scan, [MODEL], 'helper'));
  if (scan?.atEnd() !== true) reader.add(UNREADABLE_MODEL, 'helper');
  return reader.models;
}

function toUsage(textTokens: number, pictureTokens: number, outputTokens: number): Usage {
  return {
    ...NO_TOKENS,
    inputTokens: Math.ceil(textTokens) + pictureTokens,
    outputTokens,
    media: { image: { inputTokens: pictureTokens, cacheReadTokens: 0, outputTokens } },
  };
}

/** If the model chooses the quality or the size, `most` assumes the highest. */
function imageTokens(model: string, quality: string, size: string): Quoted<number> {
  const usualQuality = quality === 'auto' ? 'medium' : quality;
  if (FIRST_MODELS.test(model)) {
    const tokensAt = (level: string): number => FIRST_TOKENS.get(level) ?? FIRST_HIGH_TOKENS;
    return { expected: tokensAt(usualQuality), most: tokensAt(quality) };
  }
  const grids = SECOND_MODEL.test(model) ? SECOND_GRIDS : LATER_GRIDS;
  const [, width, height] = /^([1-9]\d{1,4})x([1-9]\d{1,4})$/.exec(size) ?? [];
  const given: Size | undefined = width === undefined ? undefined : [Number(width), Number(height)];
  return {
    expected: gridTokens(grids.get(usualQuality) ?? FINEST, given ?? USUAL),
    most: gridTokens(grids.get(quality) ?? FINEST, given ?? LARGEST),
    whyUnbounded: KNOWN_MODELS.test(model)
      ? undefined
      : 'Flyball does not know how many tokens an image of this model takes, and the limit is strict: give the limit `reserve: Learned`.',
  };
}

function gridTokens([cells, factor]: Grid, [width, height]: Size): number {
  const across = Math.ceil((cells * Math.min(width, height)) / Math.max(width, height));
  return Math.ceil(factor * Math.ceil((cells * across * (2_000_000 + width * height)) / 4_000_000));
}

/** Creates a usage reader for one response, streamed or not. */
function createUsageReader(asked: Asked, head: AnswerHead): UsageReader {
  const report = new ImageUsage();
  return createEitherReader(asked, head, (isStream) =>
    isStream ? new StreamReader(STREAM, report) : new AnswerReader(ANSWER, report),
  );
}

/** The sum of the token counts, and of the image tokens among them. */
function addUsage(a: Usage, b: Usage): Usage {
  return {
    ...addTokens(a, b),
    cacheWriteTokens: a.cacheWriteTokens + b.cacheWriteTokens,
    media: { image: addTokens(a.media?.image ?? NO_TOKENS, b.media?.image ?? NO_TOKENS) },
  };
}

function addTokens(a: MediaTokens, b: MediaTokens): MediaTokens {
  return {
    inputTokens: a.inputTokens + b.inputTokens,
    cacheReadTokens: a.cacheReadTokens + b.cacheReadTokens,
    outputTokens: a.outputTokens + b.outputTokens,
  };
}
