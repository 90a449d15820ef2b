// Compares incremental parsing with an outline against single-pass parsing without one.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../../../lib/runtime/slices.ts';
import { readJson, readJsonInSteps } from '../../../../sidecar/protocol/http/json-body.ts';
import { parseJson } from '../../../../sidecar/protocol/json/json.ts';
import type { ParsedRequest } from '../../../../sidecar/protocol/protocol.ts';
import { readTurnInSteps } from '../../../../sidecar/protocol/turns/turn-reader.ts';
import { damaged } from '../../../damaged-text.ts';
import { item, message, text, tool } from '../chat-content.ts';
import { jsonText } from '../json-text.ts';
import { withLastNote } from '../last-note.ts';
import { ENDPOINTS, outlined, parseOutlined } from '../outlined.ts';
import { readTurn } from '../turn-of.ts';

const stepBytes = fc.integer({ min: 1, max: 60 });

const INNER_KEYS = [
  ...['type', 'id', 'content', 'edits', 'user_id', 'include_usage', 'budget_tokens', 'previous_message_id'],
  ...['maxOutputTokens', 'thinkingConfig', 'thinkingBudget', 'responseSchema', 'functionDeclarations'],
];
const LISTS = ['messages', 'input', 'contents', 'prompt', 'tools', 'requests'];
const KEYS = [
  ...['model', 'stream', 'stream_options', 'max_tokens', 'user', 'system', 'metadata', 'thinking', 'thread'],
  ...['mcp_servers', 'context_management', 'conversation', 'text', 'generationConfig', 'content', 'other'],
];

const { value } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(
      text,
      fc.nat(),
      fc.double({ noNaN: true }),
      fc.constantFrom(null, true, false, 'compact', 'custom'),
    ),
    fc.array(fc.oneof(fc.nat(), tie('value')), { maxLength: 6 }),
    fc.dictionary(fc.constantFrom(...INNER_KEYS), tie('value'), { maxKeys: 3 }),
  ),
}));

const requests = fc
  .tuple(
    fc.dictionary(fc.constantFrom(...KEYS), value, { maxKeys: 5 }),
    fc.dictionary(
      fc.constantFrom(...LISTS),
      fc.array(fc.oneof(message, item, tool, value), { maxLength: 5 }),
    ),
    fc.constantFrom('', ' ', '\t \t  \r\n  '),
    fc.constantFrom('', '\ufeff', '   '),
  )
  .map(([fields, lists, indent, before]) => before + JSON.stringify({ ...fields, ...lists }, null, indent));

/** The parse result, without the scan that the cap retains. */
function plain(parsed: ParsedRequest): unknown {
  if (parsed.kind === 'invalid') return parsed;
  const { output, ...facts } = parsed.facts;
  return { ...facts, body: undefined, cap: [output?.answers, output?.least, output?.toSplices(7)] };
}

describe('incremental parsing with any step size', () => {
  it('yields the same request fields, conversation turn or error as a single pass', async () => {
    await fc.assert(
      fc.property(fc.oneof(requests, damaged(requests)), stepBytes, (request, bytes) => {
        const body = Buffer.from(request);
        for (const endpoint of Object.values(ENDPOINTS)) {
          const whole = endpoint.parseRequest(body);
          expect(plain(runToCompletion(parseOutlined(endpoint, body, bytes)))).toEqual(plain(whole));
          if (whole.kind === 'invalid' || endpoint.turns === undefined) continue;
          const turns = [
            runToCompletion(
              readTurnInSteps(outlined(body, bytes), endpoint.turns, whole.facts.itemBounds ?? []),
            ),
            readTurn(body, endpoint.turns),
          ];
          const [sliced, expected] = turns.map((turn) => ({
            ...turn,
            notes: String(withLastNote(turn, 'note')),
          }));
          expect(sliced).toEqual(expected);
        }
      }),
      { examples: [['{"prompt":[1,22,333,4444,"a"],"max_tokens":5}', 3]] },
    );
  });

  it('ends at the same offset and value count as a single pass', async () => {
    const examples: [string, number][] = [
      '[-0.125e+100,01]',
      '[1000.]',
      '["a\\\\\\"b\\\\"]',
      '[    \0]',
      '[[1}]',
    ].map((each) => [each, 2]);
    await fc.assert(
      fc.property(damaged(jsonText()), stepBytes, (document, bytes) => {
        const body = Buffer.from(document);
        const [sliced, whole] = [outlined(body, bytes), outlined(body, undefined)].map((scan) => [
          ...[scan.skip(), scan.pos, scan.values, scan.atEnd(), scan.problem],
        ]);
        expect(sliced).toEqual(whole);
      }),
      { examples },
    );
  });

  it('parses a tool call body exactly as JSON.parse does', async () => {
    const units = fc.constantFrom(
      'a',
      'é',
      '蒸',
      '🚂',
      '\\\\',
      '\\"',
      '\\n',
      '\\u4e2d',
      '\\ud83d',
      '\\ude82',
    );
    const strings = fc
      .string({ unit: units, size: 'medium' })
      .map((each) => `{"__proto__":["${each}"],"a":1,"a":2}`);
    await fc.assert(
      fc.property(damaged(fc.oneof(jsonText(), strings)), stepBytes, (document, bytes) => {
        const body = Buffer.from(document);
        const read = runToCompletion(readJsonInSteps(outlined(body, bytes)));
        expect(JSON.stringify(read?.value)).toBe(JSON.stringify(parseJson(body)));
        expect(read?.repeatDepth).toBe(readJson(body)?.repeatDepth);
      }),
    );
  });
});
