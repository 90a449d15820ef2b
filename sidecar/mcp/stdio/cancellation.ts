// How the wrapper of a stdio server tells a sidecar that a running call was cancelled. See sidecar/mcp/stdio-route.ts.

/** What the wrapper posts before it closes the call's response. */
export const CANCELLED = Buffer.from('{"jsonrpc":"2.0","method":"notifications/cancelled"}');

/** What the sidecar then writes into that response, so that every sidecar on the way learns of it. */
export const CANCELLED_EVENT = ': cancelled\n\n';

/** What the wrapper posts if the server responds to a cancelled call after all, or exits. */
export const ENDED = Buffer.from('{"jsonrpc":"2.0","id":0,"result":{}}');
