// What is known about a realtime call before it runs: its model, and the response that it follows.

import type { CallRequest } from '../../call/call-request.ts';
import { NO_FACTS } from '../../http-proxy/caller.ts';
import { NOT_READ } from '../../http-proxy/read-request.ts';
import { responses } from '../../protocol/openai/responses/endpoint.ts';
import type { Endpoint, ParsedRequest } from '../../protocol/protocol.ts';
import type { Handshake } from '../proxied-socket.ts';
import { RealtimeUsage } from './realtime-usage.ts';

let count = 0;

export class RealtimeCall {
  readonly reader = new RealtimeUsage();
  /** Stands for the request, whose input is at the provider. Each differs, so that none counts as a repeated call. */
  readonly body: Buffer;
  /** Undefined if the cost cannot be read. */
  readonly endpoint: Endpoint | undefined;

  /** `model` is undefined if it is not known. */
  constructor({ priceOf }: Handshake['context'], model: string | undefined, previous?: string) {
    const price = model === undefined ? undefined : priceOf(model);
    // Audio at the price of text would cost a fraction of the bill.
    const isMispriced = price !== undefined && !price.isWithoutTokens && price.media?.audio === undefined;
    count += 1;
    this.body = Buffer.from(JSON.stringify({ count, model, previous_response_id: previous, input: '' }));
    this.endpoint =
      model === undefined || isMispriced ? undefined : { parseRequest, createUsageReader: () => this.reader };
  }

  /** The call as the governor would see it. */
  toRequest({ caller }: Pick<Handshake, 'caller'>): CallRequest {
    const parsed = this.endpoint?.parseRequest(this.body);
    const facts = parsed?.kind === 'parsed' ? parsed.facts : NOT_READ;
    return caller.meter(facts.calls[0] ?? NO_FACTS, { facts, isUnreadable: facts === NOT_READ }).request;
  }
}

/** No cap bounds the audio that the provider has buffered, so strict limits deny these calls. */
function parseRequest(body: Buffer): ParsedRequest {
  const parsed = responses.parseRequest(body);
  if (parsed.kind === 'invalid') return parsed;
  const calls = parsed.facts.calls.map((call) => ({ ...call, isUnbounded: true }));
  return { kind: 'parsed', facts: { calls, stream: true, background: false, body } };
}
