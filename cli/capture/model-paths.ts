// Recognizes a model call to an unknown host by its path.

/** By API, what follows the base URL. The patterns must also be valid in Python. */
const ENDPOINTS = {
  openai: /(?:\/chat\/completions|(?<=\/v\d)\/(?:completions|responses|embeddings))$/,
  anthropic: /\/v1\/messages$/,
  gemini: /\/v\d\w*\/models\/[^/]+:(?:streamG|g)enerateContent$/,
} as const;

/** Matches the end of a path at any of these APIs. */
export const MODEL_PATH = Object.values(ENDPOINTS)
  .map(({ source }) => source)
  .join('|');

/** A path of ordinary words and versions. Any other may contain a token. */
const PLAIN_PATH = /^(?:\/(?:[a-z][a-z_-]{0,19}|v\d[a-z\d]{0,6})){0,6}$/;

/** `API+URL` for `--upstream`; undefined unless the URL looks like a model call. A path that may be secret is `/PATH`. */
export function toModelUpstream({ origin, pathname }: URL): string | undefined {
  const [api, endpoint] = Object.entries(ENDPOINTS).find(([, pattern]) => pattern.test(pathname)) ?? [];
  if (endpoint === undefined) return undefined;
  const base = pathname.replace(endpoint, '');
  return `${api}+${origin}${PLAIN_PATH.test(base) ? base : '/PATH'}`;
}
