// The output tokens of one image, by the table and the calculator in OpenAI's guide to image generation.

import type { Quoted } from '../../../../core/price/quote.ts';

/** GPT Image 1 and 1.5, at the largest size. */
const FIRST_MODELS = /^(?:gpt-image-1|chatgpt-image)/;
const FIRST_TOKENS: ReadonlyMap<string, number> = new Map([
  ['low', 408],
  ['medium', 1_584],
]);
const FIRST_HIGH_TOKENS = 6_240;

/** Later models draw on a grid. A quality sets its cells along the longer side, and what they count for. */
type Grid = readonly [cells: number, factor: number];
const FINEST: Grid = [96, 1];
const SECOND_MODEL = /^gpt-image-2(?:-\d|$)/;
const SECOND_GRIDS: ReadonlyMap<string, Grid> = new Map([
  ['low', [16, 1]],
  ['medium', [48, 1]],
]);
/** The factors are those of 2.6; in 2.5 they are 1. */
const LATER_GRIDS: ReadonlyMap<string, Grid> = new Map([
  ['low', [16, 4.2]],
  ['medium', [24, 3.3]],
  ['high', [48, 1]],
  ['xhigh', [64, 1]],
]);
const KNOWN_MODELS = /^gpt-image-2(?:\.[56])?(?:-|$)/;

type Size = readonly [width: number, height: number];
const USUAL: Size = [1_024, 1_024];
/** The most pixels that the API draws, in the shape that takes the most tokens. */
const LARGEST: Size = [2_880, 2_880];

/** If the model chooses the quality or the size, `most` assumes the highest. */
export function imageTokens(model: string, quality: string, size: string): Quoted<number> {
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
