// Responses over WebSocket. Each `response.create` is a call. Calls with the same `stream_id` form a lane, and run one
// after the other, as they do at the provider.

import type { MissingFacts } from '../../../../core/decide/missing-facts.ts';
import { CODEX } from '../../../../lib/agent-env/clients.ts';
import { malformed } from '../../../call/denials.ts';
import { CLIENT_HEADER } from '../../../identity/header-roles.ts';
import { changeFacts } from '../../../protocol/changed-endpoint.ts';
import { offersProviderTool } from '../../../protocol/openai/responses/tools/offers.ts';
import type { Endpoint, HttpResponse } from '../../../protocol/protocol.ts';
import { routeOf } from '../../../protocol/route.ts';
import { READING_EVENT, readPlanEvent } from '../../../protocol/subscriptions/readings.ts';
import { EventFields, TEXT_DELTA, typeOf } from '../event-fields.ts';
import { type Handshake, type ProxiedSocket, recordPlan, type Session } from '../proxied-socket.ts';
import type { Message } from '../server-frames.ts';
import { CLOSE } from '../socket-peer.ts';
import type { Conversations } from './conversations.ts';
import { CreateEvent } from './create-event.ts';
import { toErrorEvent, toSteerFailure } from './error-events.ts';
import { LaneCall } from './lane-call.ts';
import { ERROR_TYPE, LaneTurns } from './lane-turns.ts';

const MAX_LANES = 64;

/** Reading from the agent pauses when the queued events exceed this count or `--max-body` bytes. */
const MAX_WAITING = 64;

const INJECTED_TOOL: MissingFacts = {
  facts: ['providerTools'],
  why: 'An injected provider tool cannot be checked: add it with response.create.',
  fault: { class: 'INVALID', reason: 'MALFORMED_REQUEST' },
};

/** Client events that do not start a response. */
const CONTROLS: ReadonlySet<string> = new Set(['response.interrupt', 'response.inject', 'response.cancel']);

/**
 * Matches upstream events that belong to a response, and events with an unreadable type. Other events, such as the
 * replies to `CONTROLS`, are forwarded immediately.
 */
const RESPONSE_EVENT = /^(?:$|error$|response\.(?!interrupt\.|inject\.|steer\.))/;

type Lane = {
  readonly name: string;
  readonly waiting: EventFields[];
  readonly turns: LaneTurns;
  call: LaneCall | undefined;
};

/**
 * The response to a skipped warm-up request. Codex displays nothing for it, and sends its real call on a new socket.
 */
const WARM_UP_SKIPPED = JSON.stringify({
  type: 'error',
  status: 400,
  error: {
    type: 'invalid_request_error',
    code: 'warm_up_skipped',
    message: 'Flyball skipped the warm-up request.',
  },
});

export class ResponsesSession implements Session {
  readonly #socket: ProxiedSocket;
  readonly #conversations: Conversations;
  readonly #endpoint: Endpoint;
  /** Keyed by `stream_id`. Events without a `stream_id` use the key ''. */
  readonly #lanes = new Map<string, Lane>();
  /** Totals of the queued events across all lanes. */
  readonly #waiting = { events: 0, bytes: 0 };
  #hasNamedLanes = false;
  /** The wall-clock time at which the last call was sent. */
  #sentMs = 0;
  /**
   * One call's text events from a single socket read. They are passed to the call's `Exchange` together, as they would
   * be over HTTP.
   */
  #text: { readonly call: LaneCall; readonly events: Buffer[] } | undefined;

  constructor(socket: ProxiedSocket, conversations: Conversations) {
    const { upstream, target } = socket.request;
    const route = routeOf(upstream.service, 'POST', target.path);
    if (route.kind !== 'metered') throw new Error('a Responses WebSocket was opened at an unexpected path');
    this.#socket = socket;
    this.#conversations = conversations;
    // On a socket every response is streamed, regardless of the request.
    this.#endpoint = changeFacts(route.endpoint, (facts) => ({ ...facts, stream: true }));
  }

  get waitingBytes(): number {
    return this.#waiting.bytes;
  }

  deny({ data }: Message, response: HttpResponse): void {
    this.#deny(laneOf(data), response);
  }

  fromAgent(message: Message): void {
    const event = EventFields.of(message.data);
    const type = event?.text('type') ?? '';
    if (event === undefined)
      this.#reject('', 'An event must be a single JSON object without duplicate fields.');
    else if (type === 'response.create') this.#enqueue(event);
    else if (type === 'response.steer') this.#socket.reply(Buffer.from(toSteerFailure(event)));
    else if (CONTROLS.has(type)) this.#control(type, message);
    else
      this.#reject('', 'The event type is unknown, so the event cannot be governed: send response.create.');
  }

  fromUpstream(message: Message): void {
    const { data } = message;
    const type = typeOf(data);
    const lane = this.#lanes.get(this.#hasNamedLanes ? laneOf(data) : '');
    const call = lane?.call;
    if (type === READING_EVENT) recordPlan(this.#socket, readPlanEvent(data, call?.model), this.#sentMs);
    // Drop late events, because the agent would mistake them for part of its next turn.
    const isResponseEvent = type === TEXT_DELTA || RESPONSE_EVENT.test(type);
    if (!isResponseEvent || !lane?.turns.isLate(type, data, call?.isRunning === true))
      this.#pass(type, message, call);
  }

  closed(): void {
    this.#passText();
    for (const lane of this.#lanes.values()) this.#conversations.forget(lane);
  }

  #pass(type: string, message: Message, call: LaneCall | undefined): void {
    const { data } = message;
    if (type !== TEXT_DELTA || call !== this.#text?.call) this.#passText();
    if (type === TEXT_DELTA && call?.isRunning) this.#collectText(call, data);
    else if (!RESPONSE_EVENT.test(type)) this.#socket.toAgent(message);
    else if (call?.isRunning) call.receive(type, data);
    else if (ERROR_TYPE.test(type)) this.#socket.toAgent(message);
    // Close the socket, because this output and its tool calls were never submitted for a decision.
    else this.#socket.close(CLOSE.failed, 'The upstream sent an unsolicited response.');
  }

  #collectText(call: LaneCall, event: Buffer): void {
    if (this.#text === undefined) queueMicrotask(() => this.#passText());
    this.#text ??= { call, events: [] };
    this.#text.events.push(event);
  }

  #passText(): void {
    const text = this.#text;
    this.#text = undefined;
    text?.call.receiveText(text.events);
  }

  #enqueue(event: EventFields): void {
    if (isCostlyWarmUp(this.#socket, this.#endpoint, event)) {
      this.#socket.reply(Buffer.from(WARM_UP_SKIPPED));
      return;
    }
    const name = event.text('stream_id');
    const lane = this.#lanes.get(name) ?? { name, waiting: [], turns: new LaneTurns(), call: undefined };
    if (!this.#lanes.has(name) && this.#lanes.size >= MAX_LANES) {
      this.#reject(
        name,
        `A socket may use at most ${MAX_LANES} stream_id values: reuse one, or open another socket.`,
      );
      return;
    }
    this.#lanes.set(name, lane);
    this.#hasNamedLanes ||= name !== '';
    lane.waiting.push(event);
    this.#waiting.events += 1;
    this.#waiting.bytes += event.bytes.length;
    this.#advance(lane);
  }

  /** Starts the next queued call of an idle lane. */
  #advance(lane: Lane): void {
    const socket = this.#socket;
    const event = lane.call === undefined && !socket.isClosing ? lane.waiting.shift() : undefined;
    const waiting = this.#waiting;
    waiting.events -= event === undefined ? 0 : 1;
    waiting.bytes -= event?.bytes.length ?? 0;
    if (waiting.events >= MAX_WAITING || waiting.bytes >= socket.context.maxBodyBytes)
      socket.agent.pauseDelivery(this);
    else socket.agent.resumeDelivery(this);
    socket.countMessages();
    if (event === undefined) return;
    lane.call = new LaneCall(socket, this.#toCreateEvent(event), {
      sending: () => {
        this.#sentMs = socket.context.clock.wallMs();
        lane.turns.begin();
      },
      deliver: (delivered) => socket.toAgent({ data: withLane(delivered, lane.name), isBinary: false }),
      deny: (denial) => this.#deny(lane.name, denial),
      ended: (conversation) => {
        lane.call = undefined;
        if (conversation !== undefined && !socket.isClosing)
          this.#conversations.store(lane, conversation, socket.subject);
        this.#advance(lane);
      },
    });
    lane.call.start(this.#endpoint);
  }

  /** Builds the event with its history. A call may continue a response from a different lane. */
  #toCreateEvent(event: EventFields): CreateEvent {
    const conversations = this.#conversations;
    const previous = event.text('previous_response_id');
    const earlier = [...this.#lanes.values()]
      .map((lane) => conversations.of(lane))
      .find((kept) => kept?.id === previous);
    return new CreateEvent(event, earlier, conversations.maxBytes);
  }

  /** Forwards an event that acts on a running response. */
  #control(type: string, message: Message): void {
    const socket = this.#socket;
    const { active } = socket.context.governor;
    const found =
      type === 'response.inject' ? active.factDenialOf(socket.caller.identify(), INJECTED_TOOL) : undefined;
    if (found?.isShadow === false && offersProviderTool(message.data)) {
      this.#deny('', socket.record(found.denial));
      return;
    }
    for (const { call } of this.#lanes.values()) call?.forgetOutput();
    socket.toUpstream(message);
  }

  #reject(lane: string, problem: string): void {
    this.#deny(lane, this.#socket.record(malformed(problem)));
  }

  #deny(lane: string, denial: HttpResponse): void {
    const event = toErrorEvent(denial, this.#socket.caller.headers.single.get(CLIENT_HEADER));
    this.#socket.reply(withLane(Buffer.from(event), lane));
  }
}

/** Adds the lane's `stream_id`, which events generated by the sidecar lack. */
function withLane(event: Buffer, lane: string): Buffer {
  if (lane === '' || laneOf(event) !== '') return event;
  const field = Buffer.from(`,"stream_id":${JSON.stringify(lane)}}`);
  return Buffer.concat([event.subarray(0, event.lastIndexOf('}')), field]);
}

function laneOf(event: Buffer): string {
  return EventFields.of(event)?.text('stream_id') ?? '';
}

// Codex opens each socket with a warm-up: a `response.create` that generates nothing. Codex works equally well if it is
// skipped.

/** Whether this is a Codex warm-up that would use up request quota, or a queue position, that the next call needs. */
function isCostlyWarmUp(
  { context, caller }: Pick<Handshake, 'context' | 'caller'>,
  endpoint: Endpoint,
  event: EventFields,
): boolean {
  const isWarmUp = event.value('generate').toString('latin1', 0, 8) === 'false';
  if (!isWarmUp || !CODEX.userAgent.test(caller.headers.single.get(CLIENT_HEADER) ?? '')) return false;
  const parsed = endpoint.parseRequest(event.bytes);
  const [call] = parsed.kind === 'parsed' ? parsed.facts.calls : [];
  if (parsed.kind === 'invalid' || call === undefined) return false;
  const { request } = caller.meter(call, { facts: parsed.facts });
  const preview = context.admissions.preview(request);
  if (preview.kind !== 'allow') return true;
  return (preview.chain.whole ?? preview.chain).rules.some(({ unit }) => unit === 'Requests');
}
