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
  body,
  stream: true,
  background: false,
  calls: calls.map((call) => ({ ...call, isUnbounded: true })),
}));

const NO_MODEL =
  'The usage of this kind of session is not read: open /realtime?model=NAME, or limit this agent only in Requests.';
const NO_AUDIO_PRICE = 'The model has no price for audio: use a realtime model, or add the price (--prices).';

let count = 0;

export class RealtimeCall {
  readonly reader = new RealtimeUsage();
  /** Stands for the request, whose input is at the provider. Each differs, so that none counts as a repeated call. */
  readonly body: Buffer;
  /** Undefined if the cost cannot be read. */
  readonly endpoint: Endpoint | undefined;
  readonly #whyUnread: string;

  constructor(socket: KnownSocket, known: KnownCall) {
    const { model, previous } = known;
    count += 1;
    this.#whyUnread = model === undefined ? NO_MODEL : NO_AUDIO_PRICE;
    this.body = Buffer.from(JSON.stringify({ count, model, previous_response_id: previous, input: '' }));
    this.endpoint = isReadable(socket, known)
      ? { parseRequest: REQUESTS.parseRequest, createUsageReader: () => this.reader }
      : undefined;
  }

  /** The call as the governor would see it. */
  toRequest({ caller }: Pick<Handshake, 'caller'>): CallRequest {
    const parsed = this.endpoint?.parseRequest(this.body);
    const facts = parsed?.kind === 'parsed' ? parsed.facts : NOT_READ;
    const isUnreadable = facts === NOT_READ;
    const { request } = caller.meter(facts.calls[0] ?? NO_FACTS, { facts, isUnreadable });
    return isUnreadable ? { ...request, why: request.why ?? this.#whyUnread } : request;
  }
}

/** False if audio would be charged at the price of text, which is a fraction of the bill. */
function isReadable({ context, request }: KnownSocket, { model, served }: KnownCall): boolean {
  if (model === undefined) return false;
  const { seller } = request.upstream;
  // The model behind a deployment is known once the session has opened.
  if (seller?.billing === 'time' || (seller?.billing === 'deployment' && served === undefined)) return true;
  const price = context.prices.of(model, { served, seller });
  return price === undefined || price.isWithoutTokens === true || price.media?.audio !== undefined;
}
