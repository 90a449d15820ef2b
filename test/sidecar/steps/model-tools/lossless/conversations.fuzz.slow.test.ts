// Generated conversations through a real sidecar, in each API. Each API has a file in this folder and a row below.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Fields } from '../../../../../examples/provider/fields.ts';
import { sendCall } from '../../../../send-call.ts';
import { type Governed, startGoverned } from '../../../governed.ts';
import { cutAt } from '../../../protocol/cuts.ts';
import { HEADERS, noDeletes } from '../forms.ts';
import { anthropic } from './anthropic.ts';
import {
  type ApiRow,
  type AssembledAnswer,
  type HistoryPiece,
  PROMPT,
  RESULT_PREFIX,
  toBody,
} from './api-row.ts';
import { chat, mistral, openRouter } from './chat.ts';
import {
  callsOf,
  conversations,
  type GeneratedConversation,
  type GivenAnswer,
  LOOP,
  MESSAGE,
  PLAIN_STREAM,
  SECRET,
  toTurns,
  unknown,
} from './conversation.ts';
import { converse } from './converse.ts';
import { gemini } from './gemini.ts';
import { ollama } from './ollama.ts';
import { responses } from './responses.ts';
import {
  checkFrame,
  checkHistory,
  checkNothingLost,
  ofKind,
  piecesIn,
  takeNotices,
  textIn,
  withoutNotes,
} from './rules.ts';
import { vercel } from './vercel.ts';

const ROWS = [chat, openRouter, mistral, responses, anthropic, gemini, converse, ollama, vercel];

/** Half as many as other properties, because a conversation is several requests. */
const RUNS = Math.ceil((fc.readConfigureGlobal().numRuns ?? 0) / 2);

const BY_ARGUMENTS = `  restrictedCalls: [{tools: [write_file], when: 'call.args.path.startsWith("${SECRET}")'}]\n`;
const AGENT_TEXTS = new RegExp(`${PROMPT}|${RESULT_PREFIX}`, 'g');
const RUNAWAYS = '  anomaly: {action: Throttle}\n';
const OWN_MESSAGE = `  denialMessage: ${JSON.stringify(MESSAGE)}\n`;
const HIDING = '  hideRestrictedTools: true\n  allowedTools: ["*_file"]\n  governAgentTools: All\n';

/** The model continues writing after a denied call, and is then asked again. */
const TEXT_AFTER_CALL: GeneratedConversation = {
  ...PLAIN_STREAM,
  turns: toTurns([[['delete_file', 'text'], ['text']]]),
};

/** Both notes follow the same result, and the model then thinks and makes a denied call. */
const BOTH_NOTES: GeneratedConversation = {
  ...PLAIN_STREAM,
  turns: toTurns([
    [
      ['thinking', 'delete_file'],
      ['thinking', 'read_file'],
    ],
  ]),
  loops: true,
  poorFrom: 0,
};

/** The provider's next responses, and the requests that it received. */
const script = { type: '', answers: [] as (readonly Buffer[])[], requests: [] as string[] };

const provider = createServer(async (request, response) => {
  script.requests.push(await text(request));
  response.writeHead(200, { 'content-type': script.type });
  for (const piece of script.answers.shift() ?? []) {
    await new Promise((sent) => response.write(piece, sent));
    // The sidecar shares this event loop, so yield to keep it from reading several chunks as one.
    await setImmediate();
  }
  response.end();
});

let governed: Governed;
let dialogues = 0;

beforeAll(async () => {
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(provider.address() as AddressInfo).port}`;
  const at = (api: string, path = '') => [api, Object.assign(new URL(url + path), { api })] as const;
  const upstreams = new Map([
    at('openai', '/v1'),
    at('anthropic'),
    at('vertex'),
    at('bedrock'),
    at('ollama'),
    at('vercel'),
  ]);
  governed = await startGoverned({ policies: noDeletes(), settings: { upstreams } });
});

afterAll(async () => {
  await governed.close();
  await once(provider.close(), 'close');
});

/** An agent and a provider that both validate everything they receive. */
class Dialogue {
  readonly #row: ApiRow;
  readonly #conversation: GeneratedConversation;
  /** The agent's history. */
  readonly #messages: Fields[];
  /** All model output so far. */
  readonly #given: HistoryPiece[];
  /** The history that the provider has cached. */
  #cached: readonly HistoryPiece[] = [];
  #hasDenied = false;
  /** Phrases of the notes that every further request must contain. */
  readonly #notes = new Set<string>();
  readonly #number = dialogues++;

  constructor(row: ApiRow, conversation: GeneratedConversation) {
    this.#row = row;
    this.#conversation = conversation;
    this.#messages = row.toReply([], conversation);
    this.#given = ofKind(piecesIn(row, row.read(this.#toRequest()).messages), 'call');
  }

  async run(): Promise<void> {
    const { turns, loops, poorFrom } = this.#conversation;
    this.#setPolicy(99);
    for (const answers of loops ? LOOP : []) await this.#takeTurn(answers);
    if (loops) this.#notes.add('calls returned nothing new');
    for (const [at, answers] of turns.entries()) {
      if (at === poorFrom) this.#setPolicy(1);
      if (poorFrom !== undefined && at >= poorFrom && (loops || at > 0)) this.#notes.add('nearly spent');
      await this.#takeTurn(answers);
    }
  }

  /** Each dialogue has a budget of its own, of which each request spends 1 %. */
  #setPolicy(tellModelAtPercent: number): void {
    const budget = { limit: 100, period: 'Total', tellModelAtPercent };
    const limit = JSON.stringify({ name: `run-${this.#number}`, unit: 'Requests', budget });
    const { hides, hasMessage } = this.#conversation;
    const options = (hides ? HIDING : '') + (hasMessage ? OWN_MESSAGE : '');
    governed.change(noDeletes([limit], BY_ARGUMENTS + RUNAWAYS + options));
  }

  async #takeTurn(answers: readonly GivenAnswer[]): Promise<void> {
    const [row, conversation] = [this.#row, this.#conversation];
    // Dialogues reuse ids and signatures, so without texts of its own each would look like a retry of an earlier one.
    const sent = String(toBody(this.#toRequest())).replaceAll(AGENT_TEXTS, `$& (task ${this.#number})`);
    const bodies = answers.map((answer) => row.write(answer, conversation));
    script.type = this.#type;
    script.answers = bodies.map((body) => toPieces(body, conversation));
    script.requests = [];
    const url = governed.url + row.pathOf(conversation);
    const response = await sendCall(url, sent, { ...HEADERS, ...row.headersOf?.(conversation) });
    const bytes = Buffer.from(await response.arrayBuffer());
    expect(response.status, String(bytes)).toBe(200);
    if (!this.#hasDenied && !conversation.hides && this.#notes.size === 0)
      expect(script.requests[0], 'the request is the same').toBe(sent);
    const isAnyDenied = answers.some(({ parts }) => callsOf(parts).some(({ isDenied }) => isDenied));
    this.#hasDenied ||= isAnyDenied;
    if (!isAnyDenied)
      expect(bytes.toString('latin1'), 'the answer is the same').toBe(bodies[0]?.toString('latin1'));
    expect(String(bytes), 'no piece of denied arguments arrives').not.toContain(SECRET);
    expect(script.requests, 'the model is asked again only if no call is left').toHaveLength(answers.length);
    for (const [at, answer] of answers.entries()) {
      this.#checkRequest(JSON.parse(sent), JSON.parse(script.requests[at] ?? ''), at > 0);
      this.#given.push(...piecesIn(row, (await this.#assembleUsual(answer)).messages));
    }
    this.#keep(await (isAnyDenied ? this.#checkEdited(bytes, answers) : this.#assembleUsual(toOne(answers))));
  }

  get #type(): string {
    return this.#conversation.isStream ? (this.#row.streamType ?? 'text/event-stream') : 'application/json';
  }

  #toRequest(): Fields {
    const [{ mark }, messages] = [this.#row, this.#messages];
    const lastAnswer = messages.findLastIndex(({ role }) => role === 'assistant');
    const isMarked = (at: number): boolean =>
      this.#conversation.markedTool !== undefined && (at === lastAnswer || at === messages.length - 1);
    const marked = messages.map((message, at) => (mark && isMarked(at) ? mark(message) : message));
    return { ...this.#row.toRequest(marked, this.#conversation), ...unknown(this.#conversation, 'request') };
  }

  #checkRequest(sent: Fields, got: Fields, isFollowUp: boolean): void {
    const [row, conversation] = [this.#row, this.#conversation];
    const pieces = piecesIn(row, row.read(got).messages);
    checkFrame(row, sent, got, conversation);
    checkHistory(pieces);
    row.checkOwnRules?.(row.read(got).messages);
    for (const note of this.#notes) expect(JSON.stringify(got), 'the notes arrive').toContain(note);
    checkNothingLost(withoutNotes(pieces), piecesIn(row, row.read(sent).messages), this.#given, conversation);
    expect(pieces.slice(0, this.#cached.length), 'the cached prefix stays').toEqual(this.#cached);
    // An agent that merges responses into one text alters the history of a follow-up itself.
    if (!isFollowUp || conversation.keeps === 'as it is') this.#cached = pieces;
  }

  /** Apart from the notices, the SDK reads the same as if the model had never made the denied calls. */
  async #checkEdited(bytes: Buffer, answers: readonly GivenAnswer[]): Promise<AssembledAnswer> {
    const row = this.#row;
    const { id, parts } = toOne(answers);
    const denied = callsOf(parts).filter(({ isDenied }) => isDenied);
    const wanted = { id, parts: parts.filter((part) => part.kind !== 'call' || !part.isDenied) };
    const [got, expected] = [await this.#assemble(bytes), await this.#assembleUsual(wanted)];
    const { named, rest } = takeNotices(piecesIn(row, got.messages), this.#conversation);
    expect(named, 'each denied call has its notice').toEqual(
      denied.map(({ tool }) => (this.#conversation.hasMessage ? MESSAGE : tool)),
    );
    expect(rest, 'the other parts arrive').toEqual(piecesIn(row, expected.messages));
    expect(got.rest, 'the other fields arrive').toEqual(expected.rest);
    const unknowns = String(row.write(wanted, this.#conversation)).match(/novel-\w+-/g) ?? [];
    expect(
      unknowns.filter((each) => !bytes.includes(each)),
      'fields that the SDK drops arrive too',
    ).toEqual([]);
    return got;
  }

  #assemble(bytes: Buffer): Promise<AssembledAnswer> {
    const response = new Response(new Uint8Array(bytes), { headers: { 'content-type': this.#type } });
    return this.#row.assemble(response, this.#conversation);
  }

  /** Assembles a response that did not pass through a sidecar. */
  #assembleUsual(answer: GivenAnswer): Promise<AssembledAnswer> {
    const { quirk = '' } = this.#conversation;
    const isMisread = this.#row.quirksBeyondSdk?.includes(quirk);
    return this.#assemble(
      this.#row.write(answer, { ...this.#conversation, quirk: isMisread ? undefined : quirk }),
    );
  }

  #keep({ messages }: AssembledAnswer): void {
    const [row, conversation] = [this.#row, this.#conversation];
    const pieces = piecesIn(row, messages);
    const calls = ofKind(pieces, 'call');
    const asOneText = row.asOneText(
      textIn(pieces),
      calls.map(({ fields }) => fields),
    );
    this.#messages.push(
      ...(conversation.keeps === 'as it is' ? messages : asOneText),
      ...row.toReply(calls, conversation),
    );
  }
}

function toPieces(body: Buffer, { cuts, lineEnd }: GeneratedConversation): readonly Buffer[] {
  const eventEnd = body.includes('data: ') ? lineEnd.repeat(2) : '\n';
  const offsets = cuts.map(([place, isAtEnd]) => {
    const offset = Math.floor((body.length * place) / 1_000);
    const end = body.indexOf(eventEnd, offset);
    return isAtEnd && end >= 0 ? end + eventEnd.length : offset;
  });
  return cutAt(
    body,
    offsets.toSorted((a, b) => a - b),
  );
}

function toOne(answers: readonly GivenAnswer[]): GivenAnswer {
  return { id: answers[0]?.id ?? '', parts: answers.flatMap(({ parts }) => parts) };
}

describe('a conversation under tool rules', () => {
  it.each(ROWS)('loses its denied calls, gains its notes, and is otherwise unchanged: $name', async (row) => {
    await fc.assert(
      fc.property(conversations(row.quirks), (conversation) => new Dialogue(row, conversation).run()),
      {
        numRuns: RUNS,
        examples: [TEXT_AFTER_CALL, BOTH_NOTES].flatMap((each) => [[each], [{ ...each, hasMessage: true }]]),
      },
    );
  });
});
