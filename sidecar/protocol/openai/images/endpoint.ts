// The `Endpoint` for POST /images/generations, /images/edits and /images/variations.

import type { Usage } from '../../../../core/call/usage.ts';
import { exactly, NO_TOKENS } from '../../../../core/price/quote.ts';
import { type MediaRequest, mediaEndpoint } from '../../media/media-endpoint.ts';
import { countOf, type MediaFields, wordOf } from '../../media/media-fields.ts';
import { imageTokens } from './image-tokens.ts';
import { createUsageReader } from './usage.ts';

const PICTURES = ['image', 'images', 'mask', 'markup'] as const;
const NAMES = [
  ...PICTURES,
  ...(['model', 'prompt', 'n', 'size', 'quality', 'partial_images', 'stream'] as const),
  ...(['output_format', 'complexity', 'user', 'safety_identifier'] as const),
];
type Name = (typeof NAMES)[number];

/** An input image takes up to 1,536 tokens, and up to 6,240 more at high fidelity. */
const PICTURE_TOKENS = { expected: 1_000, most: 8_000 };
const PARTIAL_IMAGE_TOKENS = 100;
/** Room for the text that some models write while they plan an image, and for the framing of the prompt. */
const PLAN_TOKENS = 1_000;
const FRAME_TOKENS = 100;
const BYTES_PER_TOKEN = 4;

const OPEN_ENDED =
  'No field bounds the tokens of a GIF, an SVG or a chosen `complexity`, and the limit is strict: leave that out, or give the limit `reserve: Learned`.';

export const images = mediaEndpoint<Name>({
  names: NAMES,
  lists: ['image', 'images'],
  read,
  createUsageReader,
});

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
    quote: {
      tokens,
      hasSeveralReports: count > 1,
      sold: exactly({ unit: 'image', count, variant: `${quality} ${size}` }),
    },
    stream: word('stream') === 'true',
    user: word('safety_identifier') || word('user'),
  };
}

function toUsage(textTokens: number, pictureTokens: number, outputTokens: number): Usage {
  return {
    ...NO_TOKENS,
    inputTokens: Math.ceil(textTokens) + pictureTokens,
    outputTokens,
    media: { image: { inputTokens: pictureTokens, cacheReadTokens: 0, outputTokens } },
  };
}
