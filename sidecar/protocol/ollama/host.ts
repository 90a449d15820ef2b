// Reads OLLAMA_HOST as Ollama's clients do.

const DEFAULT_PORT = 11_434;

/** With these hosts, the variable tells the server to listen on all interfaces. */
const ANY_HOST = /^(?:\w+:\/\/)?(?:0\.0\.0\.0|\[::\]|::|(?=:\d))(?::\d+)?\/*$/;

/** Adds the scheme and the port, which the variable may omit. Undefined if the value is a server listen address. */
export function completeHost(value: string): string | undefined {
  if (ANY_HOST.test(value)) return undefined;
  if (value.includes('://')) return value;
  const [host = ''] = value.split('/');
  return `http://${host}${/:\d+$/.test(host) ? '' : `:${DEFAULT_PORT}`}${value.slice(host.length)}`;
}
