// Follows the event stream of an MCP request, to tell whether its server may still be working when the client leaves.

import type { ToolHead, ToolProgress } from '../front-ends/http/tool-protocol.ts';
import { fieldValue } from '../transport/http1/fields.ts';
import type { McpBody } from './message.ts';
import { CANCELLED_EVENT } from './stdio/cancellation.ts';

/** From this revision on, a client cancels a request by closing its stream. Revisions are dates, so they compare as strings. */
const CLOSE_CANCELS_REVISION = '2026-07-28';

/** Every JSON-RPC response has one of these keys at its top level. */
const RESPONSE_KEYS: ReadonlySet<string> = new Set(['result', 'error']);

/** The start of a data line, in Latin-1. The first line of a stream may have a byte order mark. */
const DATA_FIELD = /^(?:\xef\xbb\xbf)?data:$/;

/** How much of a field name or a string is kept. It is enough to recognize those above. */
const MAX_NAME_LENGTH = 8;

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

/**
 * Counts responses, because some clients disconnect as soon as they have theirs, before the stream ends. A result may be
 * very large, so no event is buffered, and a response counts as soon as its key has arrived.
 */
export class StreamProgress implements ToolProgress {
  readonly isCancelledByClose: boolean;
  #pending: number;
  #previous = '';
  /** The start of the current line. */
  #field = '';
  #isInData = false;
  #token: 'string' | 'escape' | 'other' = 'other';
  #lastString = '';
  /** The number of open objects. Arrays do not count, so the messages of a batch are at depth 1 too. */
  #depth = 0;

  constructor(requests: number, isCancelledByClose: boolean) {
    this.#pending = requests;
    this.isCancelledByClose = isCancelledByClose;
  }

  get isRunning(): boolean {
    return this.#pending > 0;
  }

  push(data: Buffer): void {
    if (!this.isRunning) return;
    for (const char of data.toString('latin1')) {
      if (char === '\r' || char === '\n') this.#endLine(char);
      else if (!this.#isInData) this.#readField(char);
      else if (this.#token === 'other') this.#readStructure(char);
      else this.#readString(char);
      if (this.#pending === 0) return;
      this.#previous = char;
    }
  }

  #endLine(char: string): void {
    const endsEvent = this.#field === '' && this.#previous + char !== '\r\n';
    if (endsEvent) this.#depth = 0;
    this.#field = '';
    this.#isInData = false;
    this.#token = 'other';
  }

  #readField(char: string): void {
    if (this.#field.length === MAX_NAME_LENGTH) return;
    this.#field += char;
    this.#isInData = DATA_FIELD.test(this.#field);
  }

  #readStructure(char: string): void {
    if (char === '"') {
      this.#token = 'string';
      this.#lastString = '';
    } else if (char === '{') this.#depth += 1;
    else if (char === '}') this.#depth -= 1;
    else if (char === ':' && this.#depth === 1 && RESPONSE_KEYS.has(this.#lastString)) this.#pending -= 1;
  }

  #readString(char: string): void {
    if (this.#token === 'escape') this.#token = 'string';
    else if (char === '\\') this.#token = 'escape';
    else if (char === '"') this.#token = 'other';
    if (this.#token !== 'other' && this.#lastString.length < MAX_NAME_LENGTH) this.#lastString += char;
  }
}
