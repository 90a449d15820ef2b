// Governs a session of OpenAI's realtime API. Each response is a call, and so is each transcription of the agent's
// audio.
//
// A `response.create` is decided before it is sent. The provider also starts responses by itself when it detects the
// end of speech. Such a response is decided when the provider announces it. Its events wait for that decision, and a
// denial ends the session.

import type { MissingFacts } from '../../../../core/decide/missing-facts.ts';
import { malformed } from '../../../call/denials.ts';
import { type JsonObject, mapOf, parseJson, textOf } from '../../../protocol/json/json.ts';
import { END_TYPES } from '../../../protocol/openai/responses/endpoint.ts';
import type { HttpResponse } from '../../../protocol/protocol.ts';
import { NO_BYTES } from '../../../transport/http1/body-piece.ts';
import { NO_FIELDS } from '../../../transport/http1/fields.ts';
import { EventFields, responseIdOf, typeOf } from '../event-fields.ts';
import type { ProxiedSocket, Session } from '../proxied-socket.ts';
import type { Message } from '../server-frames.ts';
import type { SocketCall } from '../socket-call.ts';
import { CLOSE } from '../socket-peer.ts';
import { RealtimeCall } from './realtime-call.ts';
import { MAY_HAVE_CALL, ToolGate } from './tool-gate.ts';
import { closeDenied, closeIfForbidden, closeIfNeeded, toRealtimeError } from './voice-denials.ts';

const REMOTE_TOOLS: MissingFacts = {
  facts: ['providerTools'],
  why: "The session's MCP calls cannot be withheld: use function tools only.",
};

/** Reading from the agent pauses when this many responses have been requested but not yet announced by the provider. */
const MAX_UNANNOUNCED = 64;
const MAX_ENDED = 16;

const CREATE: Message = { data: Buffer.from('{"type":"response.create"}'), isBinary: false };
const AUDIO_DELTA = /^response\.(?:output_)?audio\.delta$/;
const RESPONSE_ID = /"response_id": ?"([^"]*)"/;

type OpenResponse = { readonly call: SocketCall; readonly metered: RealtimeCall; readonly eventId: string };

export class RealtimeSession implements Session {
  readonly #socket: ProxiedSocket;
  readonly #model: string;
  readonly #tools: ToolGate;
  /**
   * The model name reported by the provider. It determines the price, whereas rules match the name that the agent
   * requested.
   */
  #servedModel: string | undefined;
  #transcriptionModel: string | undefined;
  /** The ids of recently finished responses, newest first. */
  #ended: readonly string[] = [];
  /** Responses requested but not yet announced by the provider, oldest first. */
  readonly #unannounced: OpenResponse[] = [];
  readonly #running = new Map<string, OpenResponse>();

  constructor(socket: ProxiedSocket, model: string) {
    this.#socket = socket;
    this.#model = model;
    this.#tools = new ToolGate(socket, model, () => this.#create(CREATE, ''));
  }

  fromAgent(message: Message): void {
    const socket = this.#socket;
    const event = EventFields.of(message.data);
    if (event === undefined) {
      const denial = socket.record(
        malformed('An event must be a single JSON object without duplicate fields.'),
      );
      socket.reply(Buffer.from(toRealtimeError(denial)));
    } else if (event.text('type') === 'response.create') this.#create(message, event.text('event_id'));
    else socket.toUpstream(message);
  }

  deny(_message: Message, response: HttpResponse): void {
    closeDenied(this.#socket, response);
  }

  fromUpstream(message: Message): void {
    const socket = this.#socket;
    const { data } = message;
    const type = typeOf(data);
    // The provider runs MCP tools itself, so they cannot be withheld. Check at the first MCP event, because the
    // provider lists the tools before it calls any.
    if (type.includes('mcp_') && closeIfNeeded(socket, REMOTE_TOOLS)) return;
    if (type === 'response.created') this.#announce(message);
    // Skip events of a finished response, because its calls have already been decided and its usage counted.
    else if (!MAY_HAVE_CALL.test(type) || !this.#hasEnded(responseIdOf(EventFields.of(data)))) {
      if (socket.agent.isOpen) this.#tools.pass(type, message);
      if (type.startsWith('response.') && type.endsWith('.delta')) this.#readDelta(type, data);
      else this.#read(type, mapOf(parseJson(data)), data);
    }
  }

  closed(): void {
    this.#tools.close();
    this.#socket.upstream.resumeDelivery(this.#tools);
  }

  tick(): void {
    // Check only idle sessions, because a stop already interrupts running responses.
    if (this.#running.size === 0) closeIfForbidden(this.#socket, this.#toCall());
  }

  #hasEnded(id: string): boolean {
    return !this.#running.has(id) && this.#ended.includes(id);
  }

  #toCall(): RealtimeCall {
    return new RealtimeCall(this.#socket, {
      model: this.#model,
      served: this.#servedModel,
      previous: this.#ended[0],
    });
  }

  #toTranscription(): RealtimeCall {
    return new RealtimeCall(this.#socket, {
      model: this.#transcriptionModel,
      served: this.#transcriptionModel,
    });
  }

  /** Decides a `response.create`. Later events from the agent wait for the decision, to preserve their order. */
  #create(message: Message, eventId: string): void {
    const socket = this.#socket;
    const metered = this.#toCall();
    const call = socket.createCall({
      send: () => {
        socket.toUpstream(message);
        if (this.#unannounced.push(response) < MAX_UNANNOUNCED) socket.agent.resumeDelivery(call);
      },
      deliver: () => undefined,
      deny: (denial) => {
        if (call.wasSent) closeDenied(socket, denial);
        else socket.reply(Buffer.from(toRealtimeError(denial, eventId)));
      },
      ended: () => socket.agent.resumeDelivery(call),
    });
    const response = { call, metered, eventId };
    socket.agent.pauseDelivery(call);
    call.start(metered.endpoint, metered.body);
  }

  #announce(message: Message): void {
    const socket = this.#socket;
    const id = textOf(mapOf(mapOf(parseJson(message.data)).response).id);
    const begin = (response: OpenResponse): void => {
      this.#running.set(id, response);
      this.#tools.pass('response.created', message);
      // From here on the provider bills the response, even if it is aborted. Mark it as started in a microtask, because
      // the send may still be in progress.
      queueMicrotask(() => response.call.receive(NO_BYTES, false));
    };
    const requested = this.#unannounced.shift();
    if (requested !== undefined) {
      begin(requested);
      return;
    }
    const metered = this.#toCall();
    socket.upstream.pauseDelivery(metered);
    this.#adopt(metered, (call) => {
      begin({ call, metered, eventId: '' });
      socket.upstream.resumeDelivery(metered);
    });
  }

  /** Decides a call that the provider has already started. */
  #adopt(metered: RealtimeCall, allowed: (call: SocketCall) => void): void {
    const socket = this.#socket;
    if (!socket.agent.isOpen) {
      // The agent has left, and nothing new may keep the upstream open.
      socket.context.governor.charge(metered.toRequest(socket));
      socket.close(CLOSE.goingAway, '');
      return;
    }
    const deny = (denial: HttpResponse): void => {
      // Charge the call even if it was not allowed, because the provider bills it regardless.
      if (!call.wasSent) socket.context.governor.charge(metered.toRequest(socket));
      closeDenied(socket, denial);
    };
    const call = socket.createCall({
      send: () => allowed(call),
      deliver: () => undefined,
      deny,
      ended: () => undefined,
    });
    call.start(metered.endpoint, metered.body);
  }

  #readDelta(type: string, event: Buffer): void {
    const [, id = ''] = RESPONSE_ID.exec(event.toString('latin1', 0, 512)) ?? [];
    if (this.#hasEnded(id)) return;
    const response = this.#running.get(id) ?? this.#running.values().next().value;
    if (AUDIO_DELTA.test(type)) response?.metered.reader.addAudio(event.length);
    else response?.metered.reader.addText(textOf(mapOf(parseJson(event)).delta));
    response?.call.receive(NO_BYTES, false);
  }

  #read(type: string, event: JsonObject, bytes: Buffer): void {
    if (type === 'response.done') this.#finish(mapOf(event.response));
    else if (type === 'session.created' || type === 'session.updated')
      this.#readSession(mapOf(event.session));
    else if (type === 'conversation.item.input_audio_transcription.completed') this.#transcribed(event);
    else if (type === 'error') this.#reject(mapOf(event.error), bytes);
    else if (END_TYPES.test(type)) {
      const reader = this.#running.get(textOf(event.response_id))?.metered.reader;
      if (reader !== undefined) reader.possibleEndBytes = reader.outputBytes;
    }
  }

  #finish(response: JsonObject): void {
    const id = textOf(response.id);
    const open = this.#running.get(id);
    this.#running.delete(id);
    if (id !== '') this.#ended = [id, ...this.#ended.slice(0, MAX_ENDED - 1)];
    open?.metered.reader.finish(response, this.#servedModel);
    open?.call.receive(NO_BYTES, true);
  }

  /**
   * Reads two models from the provider's session object: the one behind the deployment name, and the transcription
   * model.
   */
  #readSession({ model, audio, input_audio_transcription: earlierForm }: JsonObject): void {
    const transcription = mapOf(mapOf(mapOf(audio).input).transcription ?? earlierForm);
    this.#servedModel = textOf(model) || this.#servedModel || this.#model;
    this.#transcriptionModel = textOf(transcription.model) || undefined;
    if (this.#transcriptionModel !== undefined) closeIfForbidden(this.#socket, this.#toTranscription());
  }

  #transcribed(event: JsonObject): void {
    const metered = this.#toTranscription();
    metered.reader.finish(event);
    this.#adopt(metered, (call) => queueMicrotask(() => call.receive(NO_BYTES, true)));
  }

  /**
   * Handles an error event by failing the matching response, which the provider has not announced yet. If the provider
   * starts that response anyway, it is decided again when it is announced.
   */
  #reject(error: JsonObject, event: Buffer): void {
    const at = this.#unannounced.findIndex(({ eventId }) => eventId === textOf(error.event_id));
    if (at >= 0) this.#unannounced.splice(at, 1)[0]?.call.reject(400, NO_FIELDS, event);
  }
}
