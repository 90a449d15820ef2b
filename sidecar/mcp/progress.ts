// Follows the event stream of an MCP request, to tell whether its server may still be working when the client leaves.

import type { ToolHead, ToolProgress } from '../front-ends/http/tool-protocol.ts';
import { fieldValue } from '../transport/http1/fields.ts';
import type { McpBody } from './message.ts';
import { CANCELLED_EVENT } from './stdio/cancellation.ts';

/** From this revision on, a client cancels a request by closing its stream. Revisions are dates, so they compare as strings. */
const CLOSE_CANCELS_REVISION = '2026-07-28';

/** A key that every JSON-RPC response has. Messages are not parsed, because a result may be very large. */
const RESPONSE_KEY = /"(?:result|error)" ?:/;
const MAX_KEY_LENGTH = '"result" :'.length;

/** Returns the progress of the requests in a body. It does not retain the body. */
export function toProgress({ upstream, request }: ToolHead, { messages }: McpBody): ToolProgress {
  if (upstream.isStdio) return new StdioProgress();
  const requests = messages.filter(({ id, method }) => id !== undefined && method !== '');
  const revision = fieldValue(request.fields, 'mcp-protocol-version') ?? '';
  return new StreamProgress(requests.length, revision >= CLOSE_CANCELS_REVISION);
}

/** The wrapper of a stdio server also disconnects when a call has ended, so it announces a cancellation first. */
class StdioProgress implements ToolProgress {
  readonly isCancelledByClose = false;
  isRunning = false;

  push(data: Buffer): void {
    this.isRunning ||= data.includes(CANCELLED_EVENT);
  }
}

/** Counts responses, because some clients disconnect as soon as they have theirs, before the stream ends. */
class StreamProgress implements ToolProgress {
  readonly isCancelledByClose: boolean;
  #pending: number;
  #tail = '';

  constructor(requests: number, isCancelledByClose: boolean) {
    this.#pending = requests;
    this.isCancelledByClose = isCancelledByClose;
  }

  get isRunning(): boolean {
    return this.#pending > 0;
  }

  push(data: Buffer): void {
    if (!this.isRunning) return;
    const pieces = (this.#tail + data.toString('latin1')).split(RESPONSE_KEY);
    this.#pending -= pieces.length - 1;
    this.#tail = pieces.at(-1)?.slice(-MAX_KEY_LENGTH) ?? '';
  }
}
