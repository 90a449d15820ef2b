// What is known about a realtime call before it runs: its model, and the response that it follows.

import type { CallRequest } from '../../call/call-request.ts';
import { NO_FACTS } from '../../http-proxy/caller.ts';
import { NOT_READ } from '../../http-proxy/read-request.ts';
import { changeFacts } from '../../protocol/changed-endpoint.ts';
import { responses } from '../../protocol/openai/responses/endpoint.ts';
import type { Endpoint } from '../../protocol/protocol.ts';
import type { Handshake } from '../proxied-socket.ts';
import { RealtimeUsage } from './realtime-usage.ts';

type KnownSocket = Pick<Handshake, 'context' | 'request'>;

/** The model as the agent and as the provider name it, and the id of the previous response. Each if it is known. */
type KnownCall = { readonly [Name in 'model' | 'served' | 'previous']?: string | undefined };

/** No cap bounds the audio that the provider has buffered, so strict limits deny these calls. */
const REQUESTS = changeFacts(responses, ({ calls, body }) => ({
  ...{ body, stream: true, background: false },
  calls: calls.map((call) => ({ ...call, isUnbounded: true })),
}));

let count = 0;

export class RealtimeCall {
  readonly reader = new RealtimeUsage();
  /** Stands for the request, whose input is at the provider. Each differs, so that none counts as a repeated call. */
  readonly body: Buffer;
  /** Undefined if the cost cannot be read. */
  readonly endpoint: Endpoint | undefined;

  constructor(socket: KnownSocket, known: KnownCall) {
    const { model, previous } = known;
    count += 1;
    this.body = Buffer.from(JSON.stringify({ count, model, previous_response_id: previous, input: '' }));
    this.endpoint = isReadable(socket, known)
      ? { parseRequest: REQUESTS.parseRequest, createUsageReader: () => this.reader }
      : undefined;
  }

  /** The call as the governor would see it. */
  toRequest({ caller }: Pick<Handshake, 'caller'>): CallRequest {
    const parsed = this.endpoint?.parseRequest(this.body);
    const facts = parsed?.kind === 'parsed' ? parsed.facts : NOT_READ;
    return caller.meter(facts.calls[0] ?? NO_FACTS, { facts, isUnreadable: facts === NOT_READ }).request;
  }
}

/** False if audio would be charged at the price of text, which is a fraction of the bill. */
function isReadable({ context, request }: KnownSocket, { model, served }: KnownCall): boolean {
  if (model === undefined) return false;
  const { seller } = request.upstream;
  // The model behind a deployment is known once the session has opened.
  if (seller?.billing === 'time' || (seller?.billing === 'deployment' && served === undefined)) return true;
  const price = context.priceOf(model, served, seller);
  return price === undefined || price.isWithoutTokens === true || price.media?.audio !== undefined;
}
