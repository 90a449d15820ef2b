// What is wrong with a request before its path is looked at: only programs of this machine may call.

const MAX_HEADERS = 200;

/** One sentence for the caller; undefined where nothing is. `rawHeaders` are alternating names and values. */
export function requestProblem(rawHeaders: readonly string[]): string | undefined {
  const hosts = valuesOf('host', rawHeaders);
  if (!isOwnHost(hosts[0])) return 'The Host header must name this machine: localhost or 127.0.0.1.';
  if (!valuesOf('origin', rawHeaders).every(isOwnOrigin))
    return 'Pages of other sites must not call: the Origin header names another host.';
  if (valuesOf('sec-fetch-site', rawHeaders).includes('cross-site'))
    return 'Pages of other sites may not make calls: a browser sent this request for one.';
  if (hosts.length > 1) return 'The Host header must be sent once.';
  if (rawHeaders.length > 2 * MAX_HEADERS) return `There are more than ${MAX_HEADERS} headers.`;
  return undefined;
}

/** Names of this machine: anything else is a page in a browser that was rebound to us, or a mistake. */
function isOwnHost(host: string | undefined): boolean {
  return host !== undefined && /^(?:localhost|127\.0\.0\.1|\[::1\])(?::\d{1,5})?$/i.test(host);
}

/** A browser says which page calls. Programs say nothing. */
function isOwnOrigin(origin: string): boolean {
  return isOwnHost(origin.replace(/^https?:\/\//i, ''));
}

/** `name` is in lower case. */
function valuesOf(name: string, rawHeaders: readonly string[]): string[] {
  const values: string[] = [];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const one = rawHeaders[i];
    if (one?.length === name.length && one.toLowerCase() === name) values.push(rawHeaders[i + 1] ?? '');
  }
  return values;
}
