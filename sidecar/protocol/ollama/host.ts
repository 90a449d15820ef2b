// Reads OLLAMA_HOST as Ollama's clients do.

const DEFAULT_PORT = 11_434;

/** Matches the OLLAMA_HOST values that make the server listen on all interfaces. */
const ANY_HOST = /^(?:\w+:\/\/)?(?:0\.0\.0\.0|\[::\]|::|(?=:\d))(?::\d+)?\/*$/;

/**
 * Adds the default scheme and port if OLLAMA_HOST omits them. Returns undefined if the value is a wildcard listen
 * address.
 */
export function completeHost(value: string): string | undefined {
  if (ANY_HOST.test(value)) return undefined;
  if (value.includes('://')) return value;
  const [host = ''] = value.split('/');
  return `http://${host}${/:\d+$/.test(host) ? '' : `:${DEFAULT_PORT}`}${value.slice(host.length)}`;
}
