// How Google bills grounding: per query to Search or Maps, but not for the tokens that they retrieve. The input from
// all other tools is billed. Responses report one count for both, so that count is free only if no other tool
// contributed to it.

import { MEDIA, type Usage } from '../../../core/call/usage.ts';

/** The usage of provider tools in one call. */
export type ProviderToolUsage = {
  /** The input tokens that the tools added. */
  readonly input: Pick<Usage, 'inputTokens' | 'media'>;
  readonly webSearches: number;
  readonly mapsSearches: number;
  /** Whether a tool ran whose input is billed: it read a URL or a file, or ran code. */
  readonly hasBilledInput: boolean;
};

/** Adds tool usage to a `Usage` that does not yet include the tools' input. */
export function withToolUsage(
  own: Usage,
  { input, webSearches, mapsSearches, hasBilledInput }: ProviderToolUsage,
): Usage {
  const isGrounded = webSearches + mapsSearches > 0;
  if (!isGrounded && input.inputTokens === 0) return own;
  const media = { ...own.media };
  for (const medium of MEDIA) {
    const added = input.media?.[medium];
    const known = media[medium];
    if (added)
      media[medium] = known ? { ...known, inputTokens: known.inputTokens + added.inputTokens } : added;
  }
  return {
    ...own,
    inputTokens: own.inputTokens + input.inputTokens,
    media: input.media === undefined ? own.media : media,
    webSearches,
    mapsSearches,
    parts: isGrounded && !hasBilledInput && input.inputTokens > 0 ? [own] : undefined,
  };
}
