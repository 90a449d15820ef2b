// A mock of OpenAI's Realtime API with its own meter. It runs one response at a time, and its voice detection starts
// responses.

import type { WebSocket } from 'ws';
import { type Fields, fieldsOf, parseFields, stringOf } from '../../../../examples/provider/fields.ts';

/** The usage of every response, in the shape of the API reference. */
const USAGE = {
  total_tokens: 1_500,
  input_tokens: 1_000,
  output_tokens: 500,
  input_token_details: {
    text_tokens: 300,
    audio_tokens: 700,
    image_tokens: 0,
    cached_tokens: 300,
    cached_tokens_details: { text_tokens: 100, audio_tokens: 200, image_tokens: 0 },
  },
  output_token_details: { text_tokens: 100, audio_tokens: 400 },
};

/**
 * The cost of `USAGE` at gpt-realtime's published prices per million input, cached and output tokens: $4, $0.40 and $16
 * for text, and $32, $0.40 and $64 for audio.
 */
export const RESPONSE_MICROS = 200 * 4 + 100 * 0.4 + 100 * 16 + 500 * 32 + 200 * 0.4 + 400 * 64;

const TRANSCRIPTION_USAGE = {
  type: 'tokens',
  total_tokens: 60,
  input_tokens: 50,
  output_tokens: 10,
  input_token_details: { text_tokens: 0, audio_tokens: 50 },
};

/** Audio that ends an utterance. */
export const END_OF_SPEECH = 'ZW5k';

/** With these instructions a response continues until it is cancelled. */
export const ENDLESS = 'talk for ever';

export class RealtimeSocket {
  readonly #socket: WebSocket;
  readonly #meter: { responses: number };
  #session: Fields;
  #active: string | undefined;
  /** The calls that have no result yet. */
  readonly #owed = new Set<unknown>();

  constructor(socket: WebSocket, model: string | null, meter: { responses: number }) {
    this.#socket = socket;
    this.#meter = meter;
    this.#session = { type: 'realtime', model };
    socket.on('message', (message: Buffer) => this.#serve(parseFields(message) ?? {}));
    this.#send({ type: 'session.created', session: this.#session });
  }

  #serve({ type, event_id, session, audio, response, item }: Fields): void {
    if (type === 'session.update') {
      this.#session = { ...this.#session, ...fieldsOf(session) };
      this.#send({ type: 'session.updated', session: this.#session });
    } else if (type === 'input_audio_buffer.append') {
      if (audio === END_OF_SPEECH) this.#hear();
    } else if (type === 'response.cancel') this.#finish('cancelled');
    else if (type === 'conversation.item.create') this.#owed.delete(fieldsOf(item).call_id);
    else if (this.#owed.size > 0) this.#fail('missing_tool_output', event_id);
    else if (type !== 'response.create') this.#fail('invalid_event', event_id);
    else if (this.#active !== undefined) this.#fail('conversation_already_has_active_response', event_id);
    else this.#respond(stringOf(fieldsOf(response).instructions));
  }

  #hear(): void {
    this.#send({ type: 'input_audio_buffer.speech_stopped' });
    if (fieldsOf(fieldsOf(this.#session.audio).input).transcription !== undefined)
      this.#send({
        type: 'conversation.item.input_audio_transcription.completed',
        usage: TRANSCRIPTION_USAGE,
      });
    this.#respond('');
  }

  /** Instructions such as `call a b` make the model call these tools. */
  #respond(instructions: string): void {
    this.#meter.responses += 1;
    const id = `resp_${this.#meter.responses}`;
    this.#active = id;
    this.#send({ type: 'response.created', response: { id, status: 'in_progress', usage: null } });
    this.#send({ type: 'response.output_audio.delta', response_id: id, delta: 'A'.repeat(32_000) });
    this.#send({ type: 'response.output_audio_transcript.delta', response_id: id, delta: 'Hello.' });
    const tools = instructions.startsWith('call ') ? instructions.split(' ').slice(1) : [];
    const output = tools.map((name) => this.#call(name));
    if (instructions !== ENDLESS) this.#finish('completed', output);
  }

  #call(name: string): Fields {
    const [id, call_id, response_id] = [`item_${name}`, `call_${name}`, this.#active];
    const item = { type: 'function_call', id, call_id, name, arguments: '{"amount":500}' };
    const place = { response_id, item_id: id, call_id };
    this.#owed.add(call_id);
    this.#send({ type: 'response.output_item.added', response_id, item: { ...item, arguments: '' } });
    this.#send({ type: 'response.function_call_arguments.delta', ...place, delta: item.arguments });
    this.#send({ type: 'response.function_call_arguments.done', ...place, name, arguments: item.arguments });
    this.#send({ type: 'conversation.item.done', item });
    this.#send({ type: 'response.output_item.done', response_id, item });
    return item;
  }

  #finish(status: string, output: readonly Fields[] = []): void {
    this.#send({ type: 'response.done', response: { id: this.#active, status, output, usage: USAGE } });
    this.#active = undefined;
  }

  #fail(code: string, event_id: unknown = null): void {
    this.#send({ type: 'error', error: { type: 'invalid_request_error', code, message: code, event_id } });
  }

  #send(event: Fields): void {
    this.#socket.send(JSON.stringify({ ...event, event_id: 'event_mock' }));
  }
}
