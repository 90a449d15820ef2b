// Growing and edited conversations, parsed with and without the cache of earlier requests.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../../../lib/runtime/slices.ts';
import { runsOf, scanOf } from '../../../../sidecar/protocol/json/json-outline.ts';
import { KnownRuns } from '../../../../sidecar/protocol/json/known-runs.ts';
import { hasText } from '../../../../sidecar/protocol/json/text-search.ts';
import type { Endpoint } from '../../../../sidecar/protocol/protocol.ts';
import { readOpenClawCall } from '../../../../sidecar/protocol/tool-calls/openclaw-request.ts';
import { RequestDocument } from '../../../../sidecar/protocol/tool-calls/request-document.ts';
import type { Offer, WithheldCalls } from '../../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import { readTurnInSteps } from '../../../../sidecar/protocol/turns/turn-reader.ts';
import { item, message, text, tool } from '../chat-content.ts';
import { withLastNote } from '../last-note.ts';
import { ENDPOINTS } from '../outlined.ts';

const APIS = [
  { endpoint: ENDPOINTS.messages, history: 'messages', system: 'system' },
  { endpoint: ENDPOINTS.responses, history: 'input', system: 'instructions' },
  { endpoint: ENDPOINTS.chat, history: 'messages', system: 'other' },
  { endpoint: ENDPOINTS.generate, history: 'contents', system: 'systemInstruction' },
];

/** Pads the request, because at most one item is indexed per 128 bytes. */
const PADDING = 'x'.repeat(2_000);
const NOTICE = `[The tool x was not run. (flyball ${'0'.repeat(24)})]`;
const RUNTIME = 'Runtime: agent=main | session=a | sessionId=b | host=c';
const WITHHELD: WithheldCalls = {
  messages: [],
  findByNotice: () => ({ part: { type: 'tool_use', id: 'a' }, result: { tool_use_id: 'a' }, callsBefore: 0 }),
  findAfterThinking: () => [],
  hasUnmarked: false,
};

/** Some strings are longer than one parsing step. */
const longText = fc
  .tuple(text, fc.constantFrom(1, 5, 20, 20, 100, 600), fc.constantFrom('', '', NOTICE, RUNTIME))
  .map(([unit, times, end]) => unit.repeat(times) + end);
const anyTool = fc.oneof(
  tool,
  fc.record({ type: fc.constantFrom('function', 'web_search'), name: text, description: longText }),
);
const anyItem = fc.oneof(
  message,
  item,
  fc.record({ role: fc.constantFrom('user', 'assistant'), content: longText }),
  fc.record({ role: fc.constant('model'), parts: fc.array(fc.record({ text: longText }), { maxLength: 2 }) }),
  fc.record({ type: fc.constant('additional_tools'), tools: fc.array(anyTool, { maxLength: 2 }) }),
  fc.constantFrom<unknown>('text', 7, null, [{}]),
);

/** Each turn adds items. It may also replace earlier ones, drop a tool, and damage this one request. */
const turn = fc.record({
  added: fc.array(anyItem, { maxLength: 3 }),
  edit: fc.option(fc.tuple(fc.nat(), fc.nat(4), fc.array(anyItem, { maxLength: 1 })), { freq: 2 }),
  droppedTool: fc.nat(20),
  marks: fc.subarray([1, 3]),
  damage: fc.option(fc.tuple(fc.nat(), fc.constantFrom(...'x1",]}\\ ', '', 'end')), { freq: 2 }),
});

const conversations = fc.record({
  api: fc.constantFrom(...APIS),
  order: fc.shuffledSubarray([0, 1, 2, 3], { minLength: 4 }),
  indent: fc.constantFrom('', '', ' '),
  system: fc.oneof(longText, fc.array(fc.record({ text: longText }), { maxLength: 3 })),
  tools: fc.array(anyTool, { maxLength: 5 }),
  turns: fc.array(turn, { minLength: 4, maxLength: 8 }),
  maxWeight: fc.constantFrom(40, 10_000, 10_000),
});
type Conversation = typeof conversations extends fc.Arbitrary<infer Value> ? Value : never;

function* requestsOf({ api, order, indent, system, tools, turns }: Conversation): Generator<string> {
  const history: unknown[] = [];
  for (const { added, edit, droppedTool, marks, damage } of turns) {
    if (edit !== null) history.splice(edit[0] % (history.length + 1), edit[1], ...edit[2]);
    history.push(...added);
    const marked = history.map((each, at) =>
      marks.includes(history.length - at) ? { ...Object(each), cache_control: {} } : each,
    );
    const fields = [
      [api.history, marked],
      [api.system, system],
      ['tools', tools.toSpliced(droppedTool, 1)],
      ['padding', PADDING],
    ];
    const request = JSON.stringify(Object.fromEntries(order.map((at) => fields[at] ?? [])), null, indent);
    if (damage !== null) {
      const at = damage[0] % request.length;
      yield request.slice(0, at) + (damage[1] === 'end' ? '' : damage[1] + request.slice(at + 1));
    }
    yield request;
  }
}

/** Everything that decisions and estimates read from a request, and every form in which it is forwarded. */
function read(body: Buffer, { parseInSteps, turns, tools }: Endpoint, known?: KnownRuns): unknown {
  if (!parseInSteps || !turns || !tools) throw new Error('the endpoint has no conversations');
  const scan = runToCompletion(scanOf(body, known && (() => known.within('')), 0));
  const parsed = runToCompletion(parseInSteps(scan));
  if (parsed.kind === 'invalid') return parsed;
  const { output, ...facts } = parsed.facts;
  const turn = runToCompletion(readTurnInSteps(scan, turns, facts.itemBounds ?? []));
  const offers: Offer[] = [];
  const document = new RequestDocument(body);
  tools.restore(document, WITHHELD);
  tools.filterOffers(document, (offer) => offers.push(offer) % 3 > 0);
  return {
    facts: { ...facts, body: facts.body === body },
    values: scan.values,
    cap: output?.toSplices(7),
    turn: { ...turn, notes: String(withLastNote(turn, 'note')) },
    openClaw: readOpenClawCall('node', facts),
    texts: ['flyball', '},{"role"', '"}],"', 'web_search'].map((each) => hasText(body, each)),
    offers,
    rewritten: String(document.toBytes()),
  };
}

describe('with cached byte ranges', () => {
  it('a request yields the same parsed fields, conversation turn, edits or error as without the cache', async () => {
    let [bytes, foundBytes] = [0, 0];
    await fc.assert(
      fc.property(conversations, (conversation) => {
        const { endpoint } = conversation.api;
        const known = new KnownRuns(32, conversation.maxWeight);
        for (const request of requestsOf(conversation)) {
          const body = Buffer.from(request);
          expect(read(body, endpoint, known)).toEqual(read(Buffer.from(request), endpoint));
          bytes += body.length;
          for (const { run } of runsOf(body)) foundBytes += run.bytes;
        }
      }),
    );
    expect(foundBytes / bytes).toBeGreaterThan(0.4);
  });
});
