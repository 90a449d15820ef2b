// Compares events that are counted or forwarded unparsed with the results of a full parse.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import * as anthropic from '../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import type { JsonObject } from '../../../../sidecar/protocol/json/json.ts';
import * as chat from '../../../../sidecar/protocol/openai/chat/endpoint.ts';
import * as responses from '../../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { Endpoint } from '../../../../sidecar/protocol/protocol.ts';
import { parseEvent } from '../../../../sidecar/protocol/tool-calls/framing.ts';
import {
  type ToolDialect,
  UnreadableResponse,
} from '../../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import { IncomingResponse } from '../../../../sidecar/steps/model-tools/incoming-response.ts';
import { bytewise, cutsOf } from '../cuts.ts';

const CHUNK = '"id":"chatcmpl-1","object":"chat.completion.chunk","created":1795449600,"model":"gpt-5.4"';
const FUNCTION = '{"name":"Bash","arguments":"{}"}';

/**
 * `forms` are text events as providers send them, with `$` as a placeholder for the text. Adding one of `members` turns
 * an event into a non-text event.
 */
const APIS = [
  {
    name: 'messages',
    endpoint: anthropic.messages,
    texts: anthropic.texts,
    forms: [
      '{"type":"content_block_delta","index":0,"delta":{"type":"text_delta","text":$}}',
      '{"type":"content_block_delta","index":12,"delta":{"type":"text_delta","text":$}       }',
      '{"type":"content_block_delta","index":0,"delta":{"type":"thinking_delta","thinking":$} }  ',
    ],
    members: [
      '"partial_json":"{}"',
      '"delta":{"type":"input_json_delta","partial_json":"{}"}',
      '"type":"content_block_start","content_block":{"type":"tool_use","id":"t","name":"Bash","input":{}}',
      '"type":"message","content":[{"type":"tool_use","id":"t","name":"Bash","input":{}}]',
      '"usage":{"input_tokens":3,"output_tokens":7}',
    ],
  },
  {
    name: 'responses',
    endpoint: responses.responses,
    texts: responses.texts,
    forms: [
      '{"type":"response.output_text.delta","sequence_number":5,"item_id":"msg_1","output_index":1,"content_index":0,"delta":$,"logprobs":[],"obfuscation":"8ZwYab"}',
      '{"type":"response.output_text.delta","content_index":0,"delta":$,"item_id":"msg_1","logprobs":[],"obfuscation":"","output_index":1,"sequence_number":379}',
      '{"type":"response.reasoning_summary_text.delta","delta":$,"item_id":"rs_1","obfuscation":"aQ3","output_index":0,"sequence_number":72,"summary_index":0}',
    ],
    members: [
      '"type":"response.function_call_arguments.delta"',
      '"item":{"type":"function_call","call_id":"c","name":"Bash","arguments":"{}"}',
      '"output":[{"type":"custom_tool_call","call_id":"c","name":"Bash","input":"ls"}]',
      '"response":{"id":"r","status":"completed","usage":{"input_tokens":3,"output_tokens":7}}',
      '"logprobs":[{"token":"Bash"}]',
    ],
  },
  {
    name: 'chat',
    endpoint: chat.chat,
    texts: chat.texts,
    forms: [
      `{${CHUNK},"service_tier":"default","system_fingerprint":null,"choices":[{"index":0,"delta":{"content":$},"logprobs":null,"finish_reason":null}],"usage":null,"obfuscation":"kq8ZwY"}`,
      `{${CHUNK},"choices":[{"index":0,"delta":{"role":"assistant","content":$},"finish_reason":null}]}`,
      `{"choices":[{"delta":{"content":null,"reasoning_content":$,"tool_calls":null},"index":0}],${CHUNK}}`,
    ],
    members: [
      `"tool_calls":[{"index":0,"id":"c","function":${FUNCTION}}]`,
      `"function_call":${FUNCTION}`,
      `"delta":{"function_call":${FUNCTION}}`,
      `"choices":[{"message":{"tool_calls":[{"id":"c","function":${FUNCTION}}]}}]`,
      '"usage":{"prompt_tokens":3,"completion_tokens":7}',
      '"content":"more"',
    ],
  },
];

const SEED = { seed: 43 };
const HEAD = { status: 200, contentType: 'text/event-stream', contentEncoding: '' };

function toFrame(data: string): string {
  return Buffer.from(`event: any\ndata: ${data}\n\n`).toString('latin1');
}

/** Replaces the match of `pattern` that `place` selects. */
function edit(json: string, pattern: RegExp, place: number, replace: (match: string) => string): string {
  const matches = [...json.matchAll(pattern)];
  const { index = 0, 0: match = '' } = matches[place % matches.length] ?? {};
  return json.slice(0, index) + replace(match) + json.slice(index + match.length);
}

function toEvent(data: string): JsonObject | undefined {
  return parseEvent(Buffer.from(data).toString('latin1'));
}

function escaped(letter: string): string {
  return `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

/** Whether a client that parses this JSON finds any piece of a tool call in it. */
function hasCall(dialect: ToolDialect | undefined, data: string): boolean {
  const reader = dialect?.createReader();
  const calls = reader?.read(toEvent(data) ?? {}) ?? [];
  return calls.length > 0 || reader?.isInCall === true;
}

function read(endpoint: Endpoint, chunks: readonly Buffer[], usageSpliced: boolean): unknown {
  const reader = endpoint.createUsageReader({ stream: true, usageSpliced }, HEAD);
  const passed = Buffer.concat([...chunks.map((chunk) => reader.push(chunk)), reader.end()]);
  return [
    passed.toString('latin1'),
    reader.outputBytes,
    reader.leastTokens,
    reader.usage(),
    reader.ending,
    reader.job,
  ];
}

describe.each(APIS)('a $name stream', ({ endpoint, texts, forms, members }) => {
  const member = fc.constantFrom(...members, '"error":{"message":"no"}');
  const words = fc.constantFrom(
    '"',
    '\\',
    '\n\ndata: ',
    '"}}',
    '蒸気',
    '\u2028',
    '\0',
    'delta',
    '"usage',
    ' so',
  );
  const text = fc.array(fc.oneof(words, member), { minLength: 1, maxLength: 4 }).map((each) => each.join(''));
  const textEvent = fc
    .tuple(fc.constantFrom(...forms), text)
    .map(([form, each]) => ({ data: form.replace('$', () => JSON.stringify(each)), text: each }));
  const change = fc.tuple(fc.nat(1_000), member).chain(([at, added]) =>
    fc.constantFrom<(json: string) => string>(
      (json) => edit(json, /[{,]/g, at, (mark) => `${mark}${added},`),
      (json) => edit(json, /\}/g, at, () => `,${added}}`),
      (json) => edit(json, /"(?=[,}])/g, at, () => `",${added},"id":""`),
      (json) => edit(json, /[a-z_]/g, at, escaped),
      (json) => json.replace(/(?<=tool|function|partial)_/g, escaped),
      (json) => edit(json, /["\\]/g, at, () => ''),
      (json) => edit(json, /"/g, at, () => '\\"'),
      (json) => edit(json, /,/g, at, () => (at % 2 === 0 ? ',\ndata: ' : ',\r')),
    ),
  );
  const anyEvent = fc
    .tuple(textEvent, fc.array(change, { maxLength: 3 }))
    .map(([{ data }, changes]) => changes.reduce((json, each) => each(json), data));

  it('has every text event counted without full parsing, whatever the text contains', async () => {
    await fc.assert(
      fc.property(fc.array(textEvent, { maxLength: 4 }), (events) => {
        const piece = events.map(({ data }) => toFrame(data)).join('');
        const written = events.map((each) => JSON.stringify(each.text).slice(1, -1)).join('');
        expect([texts.count(piece, 0), texts.end]).toEqual([Buffer.byteLength(written), piece.length]);
      }),
      SEED,
    );
  });

  it('never has a tool call fragment counted as text or forwarded without a tool rule check', async () => {
    const events = await fc.sample(anyEvent, { ...SEED, numRuns: 3_000 });
    const isCounted = (data: string): boolean => texts.count(toFrame(data), 0) > 0;
    const lastHead = {};
    const isCountedAfter = (form: string, data: string): boolean => {
      texts.count(toFrame(form.replace('$', '"so"')), 0, lastHead);
      return texts.count(toFrame(data), 0, lastHead) > 0;
    };
    const passes = (data: string): boolean => {
      const answer = endpoint.tools && new IncomingResponse(endpoint.tools, 2 ** 20);
      answer?.push(toFrame('{}'));
      try {
        const [first] = answer?.push(toFrame(data)) ?? [];
        return first?.text === toFrame(data) && first.events.length === 0;
      } catch (error) {
        if (error instanceof UnreadableResponse) return false;
        throw error;
      }
    };
    const calls = events.filter((data) => hasCall(endpoint.tools, data));
    expect(calls.length).toBeGreaterThan(50);
    expect(calls.filter((data) => isCounted(data) || passes(data))).toEqual([]);
    expect(events.filter((data) => isCounted(data) && toEvent(data) === undefined)).toEqual([]);
    for (const form of forms)
      expect(events.filter((data) => isCountedAfter(form, data) !== isCounted(data))).toEqual([]);
  });

  // No pattern matches a single byte, so reading byte by byte bypasses the patterns.
  it('yields the same counts, usage and output as a byte-by-byte read', async () => {
    const valid = anyEvent.filter((data) => toEvent(data.replaceAll('\ndata:', '')) !== undefined);
    const chunks = fc
      .array(valid, { minLength: 2, maxLength: 6 })
      .chain((events) => cutsOf(Buffer.from(events.map(toFrame).join(''), 'latin1')));
    await fc.assert(
      fc.property(chunks, fc.boolean(), (cut, usageSpliced) => {
        const whole = Buffer.concat(cut);
        const expected = read(endpoint, bytewise(whole), usageSpliced);
        expect(read(endpoint, cut, usageSpliced)).toEqual(expected);
        expect(read(endpoint, [whole], usageSpliced)).toEqual(expected);
      }),
      { ...SEED, numRuns: 200 },
    );
  });
});
