// Bodies that are read and sent in slices.

import { randomBytes } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { readParsedBody } from '../../../../sidecar/front-ends/http/parsed-body.ts';
import { readToolBody } from '../../../../sidecar/front-ends/http/tool-servers.ts';
import { chat } from '../../../../sidecar/protocol/openai/chat/endpoint.ts';
import { IncomingBody } from '../../../../sidecar/transport/http1/incoming-body.ts';
import type { Messages } from '../../../../sidecar/transport/http1/request-handler.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { until } from '../../until.ts';
import { createRawClients, requestOf } from './raw-client.ts';
import { createScriptedUpstream, everyUpstream, type ScriptedUpstream } from './scripted-upstream.ts';

const TOKENS = policyOf(['{name: t, unit: TotalTokens, rates: [{limit: 1G, window: 1h}]}']);
const CHAT = 'POST /openai/v1/chat/completions';
const MIB = 2 ** 20;
const READING = {
  clock: createClock(),
  endpoint: chat,
  maxBytes: 32 * MIB,
  readsTurn: () => true,
  mayBeDuplex: false,
};

let upstream: ScriptedUpstream;
let governed: Governed;

beforeEach(async () => {
  upstream = await createScriptedUpstream();
  governed = await startGoverned({
    policies: TOKENS,
    settings: { upstreams: everyUpstream(upstream), grace: 0 },
  });
});

afterEach(async () => {
  await governed.close();
  await upstream.close();
});

const connect = createRawClients();

/** A chat request whose text never repeats. */
function chatOf(fields: string, words: number): string {
  const content = Array.from({ length: words }, (_, at) => `\\"${at}\\"`).join('é');
  return `{"model":"gpt-5-mini","messages":[{"role":"user","content":"${content}"}]${fields}}`;
}

it('a body parsed in several slices is forwarded intact, with the usage option appended', async () => {
  await connect(governed.sidecar.port).send(requestOf(CHAT, chatOf(',"stream":true', 200_000)));
  const asking = chatOf(',"stream":true,"stream_options":{"include_usage":true}', 200_000);
  expect((await (await upstream.next()).body).equals(Buffer.from(asking))).toBe(true);
});

it.each([
  ['a model call', (messages: Messages, done: () => void) => readParsedBody(messages, READING, done)],
  ['a tool call', (messages: Messages, done: () => void) => readToolBody(messages, READING, done)],
])('parsing the large body of %s yields to other requests', async (_, read) => {
  const bytes = Buffer.from(chatOf('', 1_000_000));
  const body = incoming(bytes.length);
  body.push(bytes, true);
  let isDone = false;
  // The cast is safe because no other request fields are read.
  read({ request: { fields: [] } as unknown, body, connection: { id: 1, isOpen: true } } as Messages, () => {
    isDone = true;
  });
  await nextTurn();
  expect(isDone).toBe(false);
  await until(() => isDone, Boolean);
});

it('the buffers of large bodies are freed before they can trigger a full garbage collection', async () => {
  let mostBytes = 0;
  const before = process.memoryUsage().arrayBuffers;
  for (let count = 0; count < 48; count += 1) {
    incoming(MIB).push(Buffer.allocUnsafeSlow(MIB), true);
    await nextTurn();
    mostBytes = Math.max(mostBytes, process.memoryUsage().arrayBuffers - before);
  }
  expect(mostBytes).toBeLessThan(24 * MIB);
});

it.each([0, 1, 2])(
  'a body of known length is read into one buffer, even if %i chunks arrived before reading began',
  (early) => {
    const sent = randomBytes(MIB);
    const body = incoming(MIB);
    for (let at = 0; at < early; at += 1) body.push(sent.subarray(10 * at, 10 * at + 10), false);
    body.watch(() => undefined, MIB);
    body.push(sent.subarray(10 * early, 100), false);
    const room = body.room ?? Buffer.alloc(0);
    sent.copy(room, 0, 100);
    body.push(room, true);
    expect(body.room).toBeUndefined();
    const taken = body.take();
    expect(taken.buffer).toBe(room.buffer);
    expect(taken.equals(sent)).toBe(true);
  },
);

it('a body marked for buffering can still be streamed', () => {
  const body = incoming(MIB);
  body.watch(() => undefined, MIB);
  body.push(Buffer.from('first'), false);
  const first = [String(body.peek()), String(body.take())];
  body.watch(() => undefined, MIB);
  body.push(Buffer.from('second'), false);
  expect([...first, String(body.take())]).toEqual(['first', 'first', 'second']);
});

it('the body of a denied request is not forwarded when the upload pauses while the body is being discarded', () => {
  const clock = new VirtualClock();
  const body = incoming('chunked');
  body.gate = { reserve: () => body.unwatch(), allocate: Buffer.alloc, release() {}, during: (work) => work };
  const reads: unknown[] = [];
  const messages = { request: { fields: [] } as unknown, body } as Messages;
  readToolBody(messages, { ...READING, clock, mayBeDuplex: true }, (read) => reads.push(read));
  body.push(Buffer.from('{'.padEnd(100_000)), false);
  body.watch(() => body.take());
  clock.advance(3_600_000);
  expect(reads).toEqual([]);
});

function incoming(framing: IncomingBody['framing']): IncomingBody {
  return new IncomingBody({ framing, expectation: undefined }, { sendContinue() {}, adjustFlow() {} });
}
