// Checks the headers of a request before routing, so that only programs on this machine can call.

/**
 * Returns a sentence that explains why the request is rejected, or undefined if it is accepted. `rawHeaders` alternates
 * names and values.
 */
export function requestProblem(rawHeaders: readonly string[]): string | undefined {
  const hosts = valuesOf('host', rawHeaders);
  if (!isOwnHost(hosts[0])) return 'The Host header must be localhost or 127.0.0.1.';
  if (!valuesOf('origin', rawHeaders).every(isOwnOrigin))
    return 'Cross-origin requests are not allowed: the Origin header names another host.';
  if (valuesOf('sec-fetch-site', rawHeaders).includes('cross-site'))
    return 'Cross-site requests are not allowed: a browser sent this request from another site.';
  if (hosts.length > 1) return 'The request must have exactly one Host header.';
  return undefined;
}

/** Whether the host names this machine. Any other name means DNS rebinding in a browser, or a misconfiguration. */
export function isOwnHost(host: string | undefined): boolean {
  return host !== undefined && /^(?:localhost|127\.0\.0\.1|\[::1\])(?::\d{1,5})?$/i.test(host);
}

/**
 * Whether the origin is on this machine. A browser sends the calling page's origin; other programs send no Origin
 * header.
 */
function isOwnOrigin(origin: string): boolean {
  return isOwnHost(origin.replace(/^https?:\/\//i, ''));
}

/** Returns all values of a header. `name` must be in lower case. */
function valuesOf(name: string, rawHeaders: readonly string[]): string[] {
  const values: string[] = [];
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const one = rawHeaders[i];
    if (one?.length === name.length && one.toLowerCase() === name) values.push(rawHeaders[i + 1] ?? '');
  }
  return values;
}

/**
 * Whether a browser sent the request for a page from another port of this machine, which `requestProblem` accepts.
 * Some WebSocket clients send the request's own host as its origin.
 */
export function isFromOtherPage(rawHeaders: readonly string[]): boolean {
  const [host] = valuesOf('host', rawHeaders);
  return (
    valuesOf('origin', rawHeaders).some(
      (origin) => isOwnOrigin(origin) && URL.parse(origin)?.host !== host,
    ) || valuesOf('sec-fetch-site', rawHeaders).includes('same-site')
  );
}
