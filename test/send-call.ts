// Sends a call over HTTP, as an agent does.

/** Posts `body` to `url`. A string, bytes or a form is sent unchanged, and any other object as `application/json`. */
export function sendCall(
  url: string | URL,
  body: string | object | null = null,
  headers: Readonly<Record<string, string>> = {},
  signal: AbortSignal | null = null,
): Promise<Response> {
  if (body === null || typeof body === 'string' || body instanceof Uint8Array || body instanceof FormData) {
    return fetch(url, { method: 'POST', body, headers, signal });
  }
  return sendCall(url, JSON.stringify(body), { 'content-type': 'application/json', ...headers }, signal);
}

/** Reads a response to its end, so that the call has finished, and returns its status. */
export async function readStatus(pending: Promise<Response>): Promise<number> {
  const response = await pending;
  await response.arrayBuffer();
  return response.status;
}
