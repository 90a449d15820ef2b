// Sends a reply as its behaviour specifies: delayed, slowly, encoded, or with an injected fault.

import type { Behaviour } from './behaviour.ts';
import type { Fault } from './fault.ts';
import type { OpenCall } from './meter.ts';
import { type Reply, type ReplyBody, type SseEvent, toBytes, toFrame, toItem } from './reply.ts';
import { createEncodingSink, createPlainSink, type Exchange, encodeBody, pause, type Sink } from './sink.ts';

/** The faults that cut a response short. */
type Cut = Extract<Fault, { readonly kind: 'abort' | 'reset' | 'stall' }>;

/** Bytes that are written together, and the output tokens that are generated with them. */
type Piece = { readonly bytes: Buffer; readonly outputTokens: number };

/** Four malformed frames: truncated JSON, a line without a colon, invalid UTF-8, and an event without data. */
export const MALFORMED_FRAMES = Buffer.concat([
  Buffer.from('data: {"choices":[{"delta":\n\nneither field nor comment\n\n: '),
  Buffer.from([0xff, 0xfe, 0xc0]),
  Buffer.from('\n\ndata\n\n'),
]);

/** A response ready to be sent. */
type Delivery = {
  readonly headers: Readonly<Record<string, string>>;
  readonly pieces: Iterable<Piece>;
  readonly delayMs: number;
  readonly sink: Sink;
};

const FLOOD_HEADER_BYTES = 1_024;
const TRAILER = 'x-provider-trailer';

/**
 * Sends `reply` over `exchange`. Resolves when it has been sent, its fault has been injected, or the caller has
 * disconnected. Input is billed when the headers are sent, and output as it is generated. A stalled call stays open
 * until the caller disconnects.
 */
export async function transmit(
  reply: Reply,
  behaviour: Behaviour,
  exchange: Exchange,
  call: OpenCall,
): Promise<void> {
  const { response } = exchange;
  const cut = findCut(behaviour.fault);
  if (behaviour.heldUntil !== undefined) await behaviour.heldUntil;
  if (!(await pause(behaviour.thinkMs, exchange))) return;
  if (cut !== undefined && cut.afterEvents === undefined) return playCut(cut.kind, response);

  const delivery =
    reply.body.kind === 'plain'
      ? planPlain(reply.body, behaviour, exchange)
      : planStream(reply.body, behaviour, exchange);
  if (behaviour.earlyHints) response.writeEarlyHints({ link: '</>; rel=preconnect' });
  response.writeHead(reply.status, {
    ...reply.headers,
    ...delivery.headers,
    ...toFaultHeaders(behaviour),
    ...behaviour.headers,
  });
  if (behaviour.trailers) response.addTrailers({ [TRAILER]: 'done' });
  call.answer(reply.status);
  if (reply.charge !== undefined) call.bill(reply.charge);

  const sent = await sendPieces(
    delivery,
    cut?.afterEvents ?? Number.POSITIVE_INFINITY,
    exchange,
    (output) => {
      if (reply.charge === undefined || output === 0) return;
      call.bill({ model: reply.charge.model, tokens: { input: 0, cacheRead: 0, cacheWrite: 0, output } });
    },
  );
  if (!sent) return;
  if (cut === undefined) return delivery.sink.end();
  response.flushHeaders();
  playCut(cut.kind, response);
}

/** Sends all chunks, or only the first `most`. Resolves to false if the caller has disconnected. */
async function sendPieces(
  { pieces, delayMs, sink }: Delivery,
  most: number,
  exchange: Exchange,
  onGenerated: (outputTokens: number) => void,
): Promise<boolean> {
  let sent = 0;
  for (const { bytes, outputTokens } of pieces) {
    if (sent >= most) return true;
    if (sent > 0 && !(await pause(delayMs, exchange))) return false;
    onGenerated(outputTokens);
    if (!(await sink.write(bytes))) return false;
    sent += 1;
  }
  return true;
}

function findCut(fault: Fault): Cut | undefined {
  return fault.kind === 'abort' || fault.kind === 'reset' || fault.kind === 'stall' ? fault : undefined;
}

/**
 * Injects a connection fault. Data that was already written still reaches the caller, because `destroySoon` and the
 * empty write are queued behind it.
 */
function playCut(kind: Cut['kind'], { socket }: Exchange['response']): void {
  switch (kind) {
    case 'abort':
      socket?.destroySoon();
      return;
    case 'reset':
      socket?.write('', () => socket.resetAndDestroy());
      return;
    case 'stall':
      return;
  }
}

function planPlain(
  body: Extract<ReplyBody, { kind: 'plain' }>,
  behaviour: Behaviour,
  exchange: Exchange,
): Delivery {
  const { fault, encoding, trailers } = behaviour;
  const bytes = encodeBody(toBytes(body), encoding);
  const surplusBytes = fault.kind === 'length' ? fault.surplusBytes : 0;
  const half = Math.ceil(bytes.length / 2);
  return {
    headers: {
      'content-type': 'application/json',
      ...(trailers ? {} : { 'content-length': String(Math.max(0, bytes.length + surplusBytes)) }),
      // Close the connection, or the caller of a truncated body would wait for the keep-alive timeout.
      ...(surplusBytes > 0 ? { connection: 'close' } : {}),
    },
    pieces:
      findCut(fault) === undefined
        ? [{ bytes, outputTokens: body.outputTokens }]
        : [
            { bytes: bytes.subarray(0, half), outputTokens: body.outputTokens },
            { bytes: bytes.subarray(half), outputTokens: 0 },
          ],
    delayMs: 0,
    sink: createSink(fault, exchange),
  };
}

function planStream(
  body: Exclude<ReplyBody, { kind: 'plain' }>,
  { fault, encoding, eventDelayMs }: Behaviour,
  exchange: Exchange,
): Delivery {
  const sink = createSink(fault, exchange);
  return {
    headers:
      body.kind === 'list'
        ? { 'content-type': 'application/json; charset=UTF-8' }
        : { 'content-type': 'text/event-stream; charset=utf-8', 'cache-control': 'no-cache' },
    pieces: toPieces(body, fault),
    delayMs: eventDelayMs,
    sink: encoding === 'identity' ? sink : createEncodingSink(sink, encoding, exchange.gone),
  };
}

function createSink(fault: Fault, exchange: Exchange): Sink {
  return createPlainSink(exchange, fault.kind === 'drip' ? fault.gapMs : undefined);
}

function* toPieces(
  { kind, events }: { readonly kind: ReplyBody['kind']; readonly events: Iterable<SseEvent> },
  fault: Fault,
): Generator<Piece> {
  let index = 0;
  for (const event of events) {
    if (fault.kind === 'error' && index === (fault.afterEvents ?? 0)) {
      yield { bytes: toFrame(toOverload(event)), outputTokens: 0 };
      return;
    }
    const padding = index === 1 && fault.kind === 'long-line' ? 'a'.repeat(fault.paddingBytes) : undefined;
    const frame = kind === 'list' ? toItem(event, index, padding) : toFrame(event, padding);
    yield { bytes: withFault(frame, index, fault), outputTokens: event.outputTokens };
    index += 1;
  }
  if (kind === 'list') yield { bytes: Buffer.from(']'), outputTokens: 0 };
}

/** Applies the fault to a frame: the `malformed` fault appends its frames after the second one. */
function withFault(frame: Buffer, index: number, { kind }: Fault): Buffer {
  return index === 1 && kind === 'malformed' ? Buffer.concat([frame, MALFORMED_FRAMES]) : frame;
}

/** A provider's overload error in the middle of a stream, in the API format of the event that it replaces. */
function toOverload({ name }: SseEvent): SseEvent {
  const message = 'The provider is overloaded.';
  const data =
    name === undefined
      ? { error: { message, type: 'server_error', param: null, code: null } }
      : name.startsWith('response.')
        ? { type: 'error', code: 'server_error', message, param: null }
        : { type: 'error', error: { type: 'overloaded_error', message } };
  return { name: name === undefined ? undefined : 'error', data, outputTokens: 0 };
}

function toFaultHeaders({ encoding, trailers, fault }: Behaviour): Readonly<Record<string, string>> {
  return {
    ...(encoding === 'identity' ? {} : { 'content-encoding': encoding }),
    ...(trailers ? { trailer: TRAILER } : {}),
    ...(fault.kind === 'header-flood' ? toFlood(fault.headerBytes) : {}),
  };
}

function toFlood(headerBytes: number): Readonly<Record<string, string>> {
  const count = Math.ceil(headerBytes / FLOOD_HEADER_BYTES);
  return Object.fromEntries(
    Array.from({ length: count }, (_, index) => [`x-flood-${index}`, 'f'.repeat(FLOOD_HEADER_BYTES)]),
  );
}
