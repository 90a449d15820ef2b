// What is known about a realtime call before it runs: its model, and the preceding response.

import type { MediaTokens, Usage } from '../../../../core/call/usage.ts';
import { type MissingFacts, TOOL_FACTS } from '../../../../core/decide/missing-facts.ts';
import { AUDIO_BYTES_PER_TEXT_BYTE, AUDIO_BYTES_PER_TOKEN } from '../../../../core/estimate/seen-output.ts';
import type { CallRequest } from '../../../call/call-request.ts';
import { changeFacts } from '../../../protocol/changed-endpoint.ts';
import { isMap, type JsonObject, mapOf, numberOf } from '../../../protocol/json/json.ts';
import { responses } from '../../../protocol/openai/responses/endpoint.ts';
import type { Endpoint, ResponseEnding, UsageReader } from '../../../protocol/protocol.ts';
import { NO_BYTES } from '../../../transport/http1/body-piece.ts';
import { NO_FACTS } from '../../http/caller.ts';
import { NOT_READ } from '../../http/read-request.ts';
import type { Handshake } from '../proxied-socket.ts';

type KnownSocket = Pick<Handshake, 'context' | 'request'>;

/** The requested model, the served model and the previous response id, where known. */
type KnownCall = { readonly [Name in 'model' | 'served' | 'previous']?: string | undefined };

/**
 * The endpoint for realtime calls. These calls are marked as unbounded, because nothing caps the audio that the
 * provider has buffered. Strict limits therefore deny them.
 */
const REQUESTS = changeFacts(responses, ({ calls, body }) => ({
  body,
  stream: true,
  background: false,
  calls: calls.map((call) => ({ ...call, isUnbounded: true })),
}));

const NO_MODEL =
  'Flyball cannot meter this kind of session: open /realtime?model=NAME, or use only Requests limits for this agent.';
const NO_AUDIO_PRICE = 'The model has no price for audio: use a realtime model, or add the price (--prices).';

/** What a session lacks if Flyball forwards its messages unread. */
export const UNREAD_SESSION: MissingFacts = {
  facts: TOOL_FACTS,
  why: 'Flyball cannot read this kind of session: open /realtime?model=NAME.',
};

let count = 0;

export class RealtimeCall {
  readonly reader = new RealtimeUsage();
  /**
   * A placeholder body, because the provider stores the real input. Each placeholder is unique, so that calls are not
   * mistaken for repeats.
   */
  readonly body: Buffer;
  /** The endpoint that meters the call; undefined if its cost cannot be determined. */
  readonly endpoint: Endpoint | undefined;
  readonly #hasModel: boolean;

  constructor(socket: KnownSocket, known: KnownCall) {
    const { model, previous } = known;
    count += 1;
    this.#hasModel = model !== undefined;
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
    const missing = this.#hasModel ? undefined : UNREAD_SESSION;
    const { request } = caller.meter(facts.calls[0] ?? NO_FACTS, { facts, isUnreadable, missing });
    if (!isUnreadable) return request;
    return { ...request, why: request.why ?? (this.#hasModel ? NO_AUDIO_PRICE : NO_MODEL) };
  }
}

/**
 * Whether the call can be metered. Returns false if audio would be charged at the text price, because that would cover
 * only a fraction of the bill.
 */
function isReadable({ context, request }: KnownSocket, { model, served }: KnownCall): boolean {
  if (model === undefined) return false;
  const { seller } = request.upstream;
  // The model behind a deployment name is not known until the session has opened.
  if (seller?.billing === 'time' || (seller?.billing === 'deployment' && served === undefined)) return true;
  const price = context.prices.of(model, { served, seller });
  return price === undefined || price.isWithoutTokens === true || price.media?.audio !== undefined;
}

/** Collects realtime usage. The session forwards events itself, and reports them to this reader. */
export class RealtimeUsage implements UsageReader {
  outputBytes = 0;
  possibleEndBytes: number | undefined;
  ending: ResponseEnding = 'open';
  #usage: Usage | undefined;
  #audioBytes = 0;
  #textEvents = 0;

  get leastTokens(): number {
    return Math.max(this.#textEvents, Math.floor(this.#audioBytes / AUDIO_BYTES_PER_TOKEN));
  }

  /** Counts an event with audio that is `eventBytes` long. */
  addAudio(eventBytes: number): void {
    this.outputBytes += Math.ceil(eventBytes / AUDIO_BYTES_PER_TEXT_BYTE);
    this.#audioBytes += eventBytes;
  }

  addText(text: string): void {
    this.outputBytes += Buffer.byteLength(text);
    if (text !== '') this.#textEvents += 1;
  }

  /** Records the final `usage` from a response or a transcription event. */
  finish({ id, usage, status }: JsonObject, model?: string): void {
    const counted = toUsage(usage);
    this.#usage = counted && { ...counted, model, id: typeof id === 'string' ? id : undefined };
    this.ending = counted === undefined && status === 'failed' ? 'failed' : 'whole';
  }

  push(chunk: Buffer): Buffer {
    return chunk;
  }

  end(): Buffer {
    return NO_BYTES;
  }

  usage(): Usage | undefined {
    return this.#usage;
  }
}

/**
 * Converts a realtime usage report. Cached tokens are included both in `input_tokens` and in the count for their
 * modality.
 */
function toUsage(usage: unknown): Usage | undefined {
  if (!isMap(usage) || !hasCounts(usage)) return undefined;
  const input = mapOf(usage.input_token_details);
  const output = mapOf(usage.output_token_details);
  const cached = mapOf(input.cached_tokens_details);
  const ofMedium = (name: string): MediaTokens => toTokens(input[name], cached[name], output[name]);
  const audioMs = countOf(1_000 * numberOf(usage.seconds));
  return {
    ...toTokens(usage.input_tokens, input.cached_tokens, usage.output_tokens),
    cacheWriteTokens: 0,
    media: { audio: ofMedium('audio_tokens'), image: ofMedium('image_tokens') },
    sold: usage.type === 'duration' ? { unit: 'audioMs', count: audioMs } : undefined,
  };
}

/** Whether a usage report is plausible. If not, the estimate is charged, as over HTTP. */
function hasCounts({ type, seconds, input_tokens, output_tokens }: JsonObject): boolean {
  const given = (type === 'duration' ? [seconds] : [input_tokens, output_tokens]).filter(
    (each) => each !== undefined,
  );
  return (
    given.length > 0 && given.every((each) => typeof each === 'number' && each >= 0 && each <= MAX_COUNT)
  );
}

function toTokens(input: unknown, cached: unknown, output: unknown): MediaTokens {
  const cacheReadTokens = Math.min(countOf(cached), countOf(input));
  return { inputTokens: countOf(input) - cacheReadTokens, cacheReadTokens, outputTokens: countOf(output) };
}

/** Maximum plausible usage count. It exceeds any real call, and is small enough for exact sums. */
const MAX_COUNT = 2 ** 31;

function countOf(value: unknown): number {
  return Math.min(MAX_COUNT, Math.max(0, Math.ceil(numberOf(value))));
}
