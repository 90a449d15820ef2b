// Computes the usage of Google's grounding tools. Google bills each Search or Maps query, but not the tokens that the
// query retrieves. Input from all other tools is billed. Responses report a single token count for both kinds, so that
// count is free only if no other tool contributed to it.

import { MEDIA, type Usage } from '../../../core/call/usage.ts';

/** The usage of provider tools in one call. */
export type ProviderToolUsage = {
  /** The input tokens that the tools added. */
  readonly input: Pick<Usage, 'inputTokens' | 'media'>;
  readonly webSearches: number;
  readonly mapsSearches: number;
  /** Whether the call ran a tool whose input is billed. Such tools read a URL, read a file or run code. */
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
