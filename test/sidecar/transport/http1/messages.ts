// Randomly corrupted messages, parsed with our parsers and with Node's.

import { createServer, get, type IncomingMessage } from 'node:http';
import { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { createBodyDecoder } from '../../../../sidecar/transport/http1/body-decoder.ts';
import type { Fields } from '../../../../sidecar/transport/http1/fields.ts';
import {
  type BodyFraming,
  parseRequestHead,
  parseResponseHead,
} from '../../../../sidecar/transport/http1/head.ts';
import { HeadReader } from '../../../../sidecar/transport/http1/head-reader.ts';

/** The first message parsed from the input. */
export type Reading = {
  /** The method and target of a request, or the status of a response. */
  readonly line: string;
  readonly fields: Fields;
  readonly body: string;
  readonly trailers: Fields;
};

/** Final headers and the bodies that they frame. */
export const ENDINGS = [
  'Content-Length: 0\r\n\r\n',
  'content-length:5\r\nX-Empty:\r\n\r\nhello',
  'Connection: keep-alive, X-A\r\nX-A: \t a  b\xa0 \r\nContent-Length: 02\r\n\r\nab',
  'Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0A\r\n012\r\n\r\n789\r\n0\r\n\r\n',
  'transfer-encoding: Chunked\r\n\r\n2;a=b;c="d\\"e";f\r\nab\r\n0;g\r\nX-Sum: 1\r\n\r\n',
];

const damage = fc.record({
  at: fc.noBias(fc.nat(10_000)),
  removed: fc.constantFrom(0, 0, 1, 1, 2),
  inserted: fc.oneof(
    fc.noBias(fc.nat(255)).map((code) => String.fromCharCode(code)),
    fc.constantFrom('', '\r\n', ...'\r\n \t\0\v:;,="\\+-01f'),
    fc.constantFrom('\r\nContent-Length: 1', '\r\nTransfer-Encoding: chunked', ', chunked'),
  ),
});

/**
 * RFC 9110, 5.5 allows a tab after a value. Node then misses the chunked encoding, but we decode it, and re-frame every
 * message.
 */
export function isComparableWithNode(text: string): boolean {
  return !/chunked *\t/i.test(text);
}

/** Generates one of these strings with up to three small mutations. */
export function damaged(texts: readonly string[]): fc.Arbitrary<string> {
  return fc
    .tuple(fc.constantFrom(...texts), fc.array(damage, { minLength: 1, maxLength: 3 }))
    .map(([whole, changes]) =>
      changes.reduce((text, { at, removed, inserted }) => {
        const from = at % text.length;
        return text.slice(0, from) + inserted + text.slice(from + removed);
      }, whole),
    );
}

type Head = Pick<Reading, 'line' | 'fields'> & { readonly framing: BodyFraming };

/** Parses a request with our parser. Returns undefined if it is malformed or incomplete. */
export function readOurRequest(text: string, pieceBytes = text.length): Reading | undefined {
  return readOurs(text, pieceBytes, (headText) => {
    const head = parseRequestHead(headText);
    // `parseTarget` denies all other targets.
    return head?.target.startsWith('/') ? { ...head, line: `${head.method} ${head.target}` } : undefined;
  });
}

/** Like `readOurRequest`, for a final response to GET. */
export function readOurResponse(text: string, pieceBytes = text.length): Reading | undefined {
  return readOurs(text, pieceBytes, (headText) => {
    const head = parseResponseHead(headText, 'GET');
    return head !== undefined && head.status >= 200 ? { ...head, line: String(head.status) } : undefined;
  });
}

function readOurs(
  text: string,
  pieceBytes: number,
  parse: (text: string) => Head | undefined,
): Reading | undefined {
  const pieces = Array.from({ length: Math.ceil(text.length / pieceBytes) }, (_, at) =>
    Buffer.from(text.slice(at * pieceBytes, (at + 1) * pieceBytes), 'latin1'),
  );
  const reader = new HeadReader(1_024);
  for (const [at, piece] of pieces.entries()) {
    const read = reader.read(piece);
    if (read.kind === 'incomplete') continue;
    if (read.kind !== 'complete') break;
    const head = parse(read.text);
    return head && withBody(head, [read.rest, ...pieces.slice(at + 1)]);
  }
  return undefined;
}

function withBody({ line, fields, framing }: Head, pieces: readonly Buffer[]): Reading | undefined {
  const decoder = createBodyDecoder(framing);
  let body = '';
  for (const bytes of pieces) {
    const piece = decoder.read(bytes);
    body += piece.data.toString('latin1');
    if (piece.kind === 'last') return { line, fields, body, trailers: piece.trailers };
    if (piece.kind === 'malformed') break;
  }
  return undefined;
}

/** Parses a request with a node:http server. */
export function readNodesRequest(text: string): Promise<Reading | undefined> {
  return readNodes(text, (socket, onMessage) =>
    createServer({ requireHostHeader: false }, onMessage)
      .on('clientError', ignore)
      .emit('connection', socket),
  );
}

/** Parses a response with a node:http client. */
export function readNodesResponse(text: string): Promise<Reading | undefined> {
  return readNodes(text, (socket, onMessage) =>
    get({ createConnection: () => socket }, onMessage).on('error', ignore),
  );
}

async function readNodes(
  text: string,
  attach: (socket: Duplex, onMessage: (message: IncomingMessage) => void) => void,
): Promise<Reading | undefined> {
  const socket = new Duplex({ read: ignore, write: (_bytes, _encoding, done) => done() });
  const messages: IncomingMessage[] = [];
  attach(socket, (message) => messages.push(message.on('error', ignore)));
  socket.push(text, 'latin1');
  await nextTurn();
  const [first] = messages;
  const reading = first?.complete ? toReading(first) : undefined;
  socket.destroy();
  return reading;
}

function toReading(message: IncomingMessage): Reading {
  const { method, url, statusCode, rawHeaders: fields, rawTrailers: trailers } = message;
  const body: Buffer | null = message.read(message.readableLength);
  return {
    line: String(statusCode ?? `${method} ${url}`),
    fields,
    body: body?.toString('latin1') ?? '',
    trailers,
  };
}

function ignore(): void {
  // Malformed input never produces a complete message.
}
