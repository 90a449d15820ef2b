// Reads the usage of a model that draws, in the images API and in the tool of a response.

import type { Usage } from '../../../../core/call/usage.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { readTokenUsage } from '../token-usage.ts';

/** Like `readTokenUsage`. If the report has no details of its output, all output is image. */
export function readImageUsage(scan: JsonScan): Usage | undefined {
  const usage = readTokenUsage(scan);
  if (usage === undefined || usage.media?.image?.outputTokens) return usage;
  const image = {
    inputTokens: 0,
    cacheReadTokens: 0,
    ...usage.media?.image,
    outputTokens: usage.outputTokens,
  };
  return { ...usage, media: { image } };
}
