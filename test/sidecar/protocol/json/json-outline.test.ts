import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { runToCompletion, type Steps } from '../../../../lib/runtime/slices.ts';
import { findToolCall } from '../../../../sidecar/mcp/message.ts';
import { readJsonInSteps } from '../../../../sidecar/protocol/http/json-body.ts';
import { outlineOf, STEP_BYTES } from '../../../../sidecar/protocol/json/json-outline.ts';
import { parseValue } from '../../../../sidecar/protocol/json/json-value.ts';
import { ENDPOINTS, outlined, parseOutlined } from '../outlined.ts';

const STEPS = 12;
const many = (element: string): string => element.repeat(Math.ceil((STEPS * STEP_BYTES) / element.length));
const pausesOf = (steps: Steps<unknown>): number => Array.from(steps).length;

describe('parsing a large body', () => {
  it.each([
    ['a string', `"${many('word ')}"`],
    ['escapes', `"${many('\\"\\\\')}"`],
    ['a key', `{"${many('k')}":1}`],
    ['whitespace', `[${many(' ')}]`],
    ['a number', `0.${many('1')}`],
    ['small values', `[${many('{"a":[1]},')}0]`],
  ])('yields to the event loop while skipping %s', (_, document) => {
    expect(pausesOf(outlineOf(Buffer.from(document)))).toBeGreaterThanOrEqual(STEPS - 1);
  });

  it.each([
    ['chat', 'messages', `{"messages":[${many('{"role":"user","content":"a"},')}{}]}`],
    ['chat', 'parts', `{"messages":[{"content":[${many('{"text":"a"},')}{}]}]}`],
    ['chat', 'unknown fields', `{${many('"a":1,')}"b":1}`],
    ['chat', 'options', `{"stream_options":{${many('"a":1,')}"b":1}}`],
    ['chat', 'tools', `{"tools":[${many('{},')}{}]}`],
    ['embeddings', 'tokens', `{"input":[${many('1234,')}1]}`],
    ['embeddings', 'lists of tokens', `{"input":[${many('[1,2],')}[]]}`],
    ['messages', 'edits', `{"context_management":{"edits":[${many('1,')}1]}}`],
    ['responses', 'fields of a tool', `{"tools":[{${many('"a":1,')}"b":1}]}`],
    ['generate', 'functions', `{"tools":[{"functionDeclarations":[${many('{},')}{}]}]}`],
    ['generate', 'tools of the provider', `{"tools":[{${many('"a":1,')}"b":1}]}`],
    ['batch', 'requests', `{"requests":[${many('{},')}{}]}`],
  ] as const)('yields to the event loop when a %s request has many %s', (name, _, request) => {
    const steps = parseOutlined(ENDPOINTS[name], Buffer.from(request), STEP_BYTES);
    expect(pausesOf(steps)).toBeGreaterThanOrEqual(STEPS - 1);
  });

  it.each([
    ['a long string', `"${many('word ')}"`, 1],
    ['items', `[${many('[1],')}1]`, 2],
    ['fields', `{${many('"name":1,')}"b":1}`, 2],
  ])('yields to the event loop when a tool call has %s', (_, document, passes) => {
    const steps = readJsonInSteps(outlined(Buffer.from(document), STEP_BYTES));
    expect(pausesOf(steps)).toBeGreaterThanOrEqual(passes * (STEPS - 1));
  });
});

it.each([
  ['items', `[${many('{},')}1]`],
  ['fields', `{${many('"a":1,')}"b":1}`],
])('parses the short %s of a large array or object in batches', (_, document) => {
  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => parse.mockRestore());
  runToCompletion(parseValue(outlined(Buffer.from(document), STEP_BYTES)));
  expect(parse.mock.calls.length).toBeLessThan(2 * STEPS);
});

it('the search for a hidden tool call yields to the event loop, and finds a call split across steps', () => {
  expect(pausesOf(findToolCall(Buffer.from(many('x'))))).toBe(STEPS);
  const method = Array.from('"tools/call"', (letter) => `\\u00${letter.charCodeAt(0).toString(16)}`).join('');
  for (let before = 1; before < method.length; before += 1)
    expect(runToCompletion(findToolCall(Buffer.from('x'.repeat(STEP_BYTES - before) + method)))).toBe(true);
});

describe('scan limits', () => {
  const values = (count: number): string => '1,'.repeat(count);
  it.each([
    ['the last value allowed', `{"messages":[${values(249_998)}1]}`, undefined],
    ['one value more', `{"messages":[${values(249_999)}1]}`, /250000 values/],
    [
      'too many values in two fields',
      `{"a":[${values(150_000)}1],"messages":[${values(150_000)}1]}`,
      /250000 values/,
    ],
    ['a syntax error before too many values', `{"a":[${values(249_998)}x,1,1]}`, /well-formed/],
    ['a syntax error in place of the first excess value', `{"a":[${values(249_999)}x]}`, /250000 values/],
    ['too many numbers', `{"prompt":[${values(2_000_000)}1]}`, /2000000 numbers/],
    [
      'the deepest level allowed',
      `{"messages":${'['.repeat(63)}${values(9_000)}1${']'.repeat(63)}}`,
      undefined,
    ],
    ['one level more', `{"messages":${'['.repeat(64)}${values(9_000)}1${']'.repeat(64)}}`, /64 levels/],
  ])('are the same for incremental and single-pass parsing: %s', (_, request, problem) => {
    const body = Buffer.from(request);
    const expected = problem ? { problem: expect.stringMatching(problem) } : { kind: 'parsed' };
    for (const parsed of [
      ENDPOINTS.chat.parseRequest(body),
      runToCompletion(parseOutlined(ENDPOINTS.chat, body, STEP_BYTES)),
    ])
      expect(parsed.kind === 'invalid' ? { problem: parsed.problem } : { kind: parsed.kind }).toEqual(
        expected,
      );
  });
});

it.each([
  ['compact', '1,20,300,0', 4],
  ['spaced', '1, 20,  300 ,0', 4],
  ['mixed with other values', '1,2,"a",3,-4,5.5,6,[7,8],9', 9],
  ['malformed', '1,02,3', undefined],
  ['missing', '1,,3', undefined],
  ['unfinished', '1,2,', undefined],
])('counts token ids that are %s in the same way for any step size', (_, ids, tokens) => {
  const request = Buffer.from(`{"input":[[${ids}]]}`);
  const whole = ENDPOINTS.embeddings.parseRequest(request);
  expect(whole.kind === 'parsed' ? whole.facts.calls[0]?.features?.tokens : undefined).toBe(tokens);
  for (let stepBytes = 8; stepBytes < request.length; stepBytes++)
    expect(runToCompletion(parseOutlined(ENDPOINTS.embeddings, request, stepBytes))).toEqual(whole);
});
