// The soak test's traffic: each kind of call, its frequency, and its expected result.

import { setTimeout as pause } from 'node:timers/promises';
import { chatRequest, turnsRequest } from '../prompt.ts';
import { isComplete } from '../raw-client.ts';
import type { Caller } from './caller.ts';
import type { Behaviour, MeteredUpstream } from './metered-upstream.ts';

/** Groq keeps generating after the client disconnects, so the sidecar reads the stream to its end. */
const AT_GROQ = { model: 'llama-3.3-70b-versatile', path: '/groq/openai/v1/chat/completions' };

/** The models whose calls all end with reported usage. The tokens of other calls are estimates, which no meter can check. */
export const METERED_MODELS = ['gpt-4o-mini', 'gpt-4o', AT_GROQ.model];

/** The upstream for calls that may be aborted before they arrive. */
export const UNCERTAIN_UPSTREAM = 'anthropic';

/**
 * The number of calls per user. User names are never reused, so the sidecar's bounded tables fill up during warm-up.
 */
const CALLS_OF_A_USER = 100;
const CALLS_OF_A_SESSION = 10;

/** The context for making one call. */
export type Scene = {
  readonly caller: Caller;
  readonly upstream: MeteredUpstream;
  /** The sequence number of the call within the run. */
  readonly number: number;
  /** The path of the sidecar URL, which includes the agent name. */
  readonly basePath: string;
};

export type CallKind = {
  /** The relative frequency of this kind of call. */
  readonly weight: number;
  /** The expected result of `play`: a status from `Caller.answer`, "left" or "ended". */
  readonly expected: string;
  play(scene: Scene): Promise<string>;
};

type Message = (scene: Scene) => string;

const SMALL = chatRequest(1_024, false);
const STREAM = chatRequest(1_024, true);
const asking = (model: string, body = SMALL): string => body.replace('gpt-4o-mini', model);
const FAULTY = asking('gpt-4.1');
const FAULTY_STREAM = asking('gpt-4.1', STREAM);
const UNCERTAIN = { path: `/${UNCERTAIN_UPSTREAM}/v1/messages` };

/** Returns a builder for a raw HTTP request. `ending` overrides the final headers and the body. */
function message(
  behaviour: Behaviour,
  body: string,
  other: { path?: string; ending?: string } = {},
): Message {
  const { path = '/openai/v1/chat/completions', ending = withLength(body) } = other;
  return ({ basePath, number }) =>
    `POST ${basePath}${path} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/json\r\nauthorization: Bearer sk-soak\r\n` +
    `flyball-user: user-${Math.floor(number / CALLS_OF_A_USER)}\r\nflyball-session: session-${Math.floor(number / CALLS_OF_A_SESSION)}\r\n` +
    `x-call: ${number}\r\nx-answer: ${behaviour}\r\n${ending}`;
}

function withLength(body: string): string {
  return `content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
}

function inChunks(body: string): string {
  const chunks = [body.slice(0, 100), body.slice(100), ''].map(
    (text) => `${text.length.toString(16)}\r\n${text}\r\n`,
  );
  return `transfer-encoding: chunked\r\n\r\n${chunks.join('')}`;
}

function answered(weight: number, expected: string, toText: Message): CallKind {
  const play = async (scene: Scene): Promise<string> => {
    await scene.caller.send(toText(scene));
    return scene.caller.answer();
  };
  return { weight, expected, play };
}

/** A call whose caller disconnects when `until` resolves. */
function left(weight: number, until: (scene: Scene) => Promise<unknown>): CallKind {
  const play = async (scene: Scene): Promise<string> => {
    await until(scene);
    scene.caller.leave();
    return 'left';
  };
  return { weight, expected: 'left', play };
}

function sending(toText: Message, end?: number): (scene: Scene) => Promise<unknown> {
  return (scene) => scene.caller.send(toText(scene).slice(0, end));
}

/** Resolves when the upstream has the call, and rejects if the caller gets a response instead. */
function arriving(toText: Message): (scene: Scene) => Promise<unknown> {
  return async (scene) => {
    const arrival = scene.upstream.arrival(scene.number);
    await scene.caller.send(toText(scene));
    const status = await Promise.race([arrival, scene.caller.answer()]);
    if (status !== undefined) throw new Error(`a call that should reach the upstream got ${status}`);
  };
}

const LONG_HOLD = message('silent', asking('long-hold'), UNCERTAIN);
const STALLED = sending(message('stalled-stream', FAULTY_STREAM));
const ENDLESS = sending(message('endless-stream', asking('endless', STREAM)));
const FINISHED = sending(message('late-usage', STREAM));
const CONTINUED = sending(message('slow-stream', asking(AT_GROQ.model, STREAM), AT_GROQ));

/** Calls that occupy the only slot of `short-hold` and of `long-hold` until their callers disconnect. */
export const SLOT_TAKERS = [arriving(message('silent', asking('short-hold'))), arriving(LONG_HOLD)];

export const CALL_KINDS = {
  plain: answered(3_400, '200', message('complete', SMALL)),
  stream: answered(700, '200', message('stream', STREAM)),
  'turns of 10 KB': answered(150, '200', message('complete', turnsRequest(10_000))),
  'turns of 100 KB': answered(20, '200', message('complete', turnsRequest(100_000))),
  'turns of 1 MB': answered(1, '200', message('complete', turnsRequest(1_000_000))),
  'in chunks': answered(100, '200', message('complete', SMALL, { ending: inChunks(SMALL) })),
  'last of its connection': answered(
    100,
    '200',
    message('complete', SMALL, { ending: `connection: close\r\n${withLength(SMALL)}` }),
  ),
  queued: answered(50, '200', message('late', asking('gpt-4o'))),
  forbidden: answered(50, '403', message('complete', asking('forbidden'))),
  'held, then denied': answered(50, '429', message('complete', asking('short-hold'))),
  'upstream says 429': answered(50, '429', message('429', FAULTY)),
  'upstream says 500': answered(50, '500', message('500', FAULTY)),
  'upstream resets': answered(25, '502', message('reset', FAULTY)),
  'upstream speaks no HTTP': answered(10, '502', message('not-http', FAULTY)),
  'upstream breaks its stream': answered(25, '200 broken', message('broken-stream', FAULTY_STREAM)),
  'ended by its budget': {
    weight: 2,
    expected: 'ended',
    play: async (scene) => {
      await ENDLESS(scene);
      const status = await scene.caller.answer((seen) => seen.includes('BUDGET_OVERRUN') && isComplete(seen));
      return status === '200' ? 'ended' : status;
    },
  },
  'malformed head': answered(20, '400', message('complete', SMALL, { ending: 'content-length: -1\r\n\r\n' })),
  'malformed chunk': answered(
    20,
    '400',
    message('complete', SMALL, { ending: 'transfer-encoding: chunked\r\n\r\nx\r\n' }),
  ),
  'malformed JSON': answered(20, '400', message('complete', SMALL.slice(0, -9))),
  'unknown route': answered(20, '400', message('complete', SMALL, { path: '/nowhere' })),
  'left in the head': left(20, sending(message('silent', FAULTY), 60)),
  'left in the body': left(20, sending(message('silent', FAULTY), -100)),
  'left at once': left(25, sending(message('silent', FAULTY, UNCERTAIN))),
  'left while held': left(25, (scene) => sending(LONG_HOLD)(scene).then(() => pause(5))),
  'left before the answer': left(25, arriving(message('silent', FAULTY))),
  'left in the stream': left(25, (scene) =>
    STALLED(scene).then(() => scene.caller.answer((seen) => seen.includes('data: '))),
  ),
  'left in a stream that continues': left(25, (scene) =>
    CONTINUED(scene).then(() => scene.caller.answer((seen) => seen.includes('data: '))),
  ),
  'left before the usage': left(25, (scene) =>
    FINISHED(scene).then(() => scene.caller.answer((seen) => seen.includes('finish_reason'))),
  ),
} as const satisfies Record<string, CallKind>;

export type KindName = keyof typeof CALL_KINDS;
