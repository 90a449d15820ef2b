// Parses Gemini's token breakdown by modality: audio, image and video.

import { MEDIA, type MediaTokens, type Medium, type Usage } from '../../../core/call/usage.ts';
import { readFieldsIfObject } from '../json/json-fields.ts';
import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan } from '../json/json-scan.ts';
import { MAX_WORD_BYTES } from '../read-response/response-shape.ts';
import { readTokens } from '../token-count.ts';

const OPEN_ARRAY = 0x5b;
/** generateContent and interactions have different names for the count. */
const KEYS = new JsonKeyTable(['modality', 'tokenCount', 'tokens']);

/** The counts of one report by modality. The input includes cache reads. */
export type ModalityCounts = { [Name in Medium]?: { -readonly [Count in keyof MediaTokens]: number } };

/** Consumes a list of `{modality, tokenCount}`, and adds it to `counts`. */
export function readModalities(scan: JsonScan, counts: ModalityCounts, count: keyof MediaTokens): void {
  if (scan.peek() !== OPEN_ARRAY) {
    scan.skip();
    return;
  }
  scan.enterArray();
  while (scan.nextItem()) {
    let modality: string | undefined;
    let tokens = 0;
    readFieldsIfObject(scan, KEYS, (name) => {
      if (name === 'modality') modality = scan.readString(MAX_WORD_BYTES)?.toLowerCase();
      else tokens = readTokens(scan) ?? 0;
    });
    // Google bills the pages of a document as images.
    const medium = modality === 'document' ? 'image' : MEDIA.find((each) => each === modality);
    if (medium === undefined) continue;
    counts[medium] ??= { inputTokens: 0, cacheReadTokens: 0, outputTokens: 0 };
    counts[medium][count] += tokens;
  }
}

/** Adds the modality counts to `usage`. Returns it unchanged if all tokens are text. */
export function withModalities(usage: Usage, counts: ModalityCounts): Usage {
  const media = Object.entries(counts).map(([medium, tokens]) => [
    medium,
    { ...tokens, inputTokens: Math.max(0, tokens.inputTokens - tokens.cacheReadTokens) },
  ]);
  return media.length === 0 ? usage : { ...usage, media: Object.fromEntries(media) };
}
