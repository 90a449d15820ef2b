// Uses the URL path to recognize a model call to an unknown host.

/**
 * Endpoint path patterns for each API, relative to the base URL. They must also be valid Python regular expressions.
 */
const ENDPOINTS = {
  openai: /(?:\/chat\/completions|(?<=\/v\d)\/(?:completions|responses|embeddings))$/,
  anthropic: /\/v1\/messages$/,
  gemini: /\/v\d\w*\/models\/[^/]+:(?:streamG|g)enerateContent$/,
} as const;

/** Matches a path that ends in an endpoint of any of these APIs. */
export const MODEL_PATH = Object.values(ENDPOINTS)
  .map(({ source }) => source)
  .join('|');

/** Matches a path made only of plain words and version numbers. Other paths may contain a secret token. */
const PLAIN_PATH = /^(?:\/(?:[a-z][a-z_-]{0,19}|v\d[a-z\d]{0,6})){0,6}$/;

/**
 * Returns the `API+URL` value for `--upstream`, or undefined if the URL does not look like a model call. A path that
 * may contain a secret is redacted to `/PATH`.
 */
export function toModelUpstream({ origin, pathname }: URL): string | undefined {
  const [api, endpoint] = Object.entries(ENDPOINTS).find(([, pattern]) => pattern.test(pathname)) ?? [];
  if (endpoint === undefined) return undefined;
  const base = pathname.replace(endpoint, '');
  return `${api}+${origin}${PLAIN_PATH.test(base) ? base : '/PATH'}`;
}
