// How a tool call is displayed to an approver.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { MAX_SHOWN } from '../../../core/approvals/approval.ts';
import { showCall } from '../../../core/approvals/shown-call.ts';

it('shows a small call in full, regardless of field order', () => {
  expect(showCall('POST /pay?x=1', { to: { b: 1, a: [2] }, amount: 500 })).toBe(
    'POST /pay?x=1 {"amount":500,"to":{"a":[2],"b":1}}',
  );
});

it('truncates a long argument with a marker and puts short ones first', () => {
  expect(showCall('', { memo: 'x'.repeat(5_000), to: 'eve' })).toMatch(
    /^{"to":"eve","memo":"x{600,}\[CUT: \d+ characters]}$/,
  );
});

it('a long string in an argument does not hide sibling fields', () => {
  expect(showCall('', { payment: { memo: 'x'.repeat(5_000), sum: 500, to: ['eve'] } })).toMatch(
    /^{"payment":{"memo":"x{400,}\[CUT: \d+ characters]","sum":500,"to":\["eve"]}}$/,
  );
});

it('marks a number that may have lost precision', () => {
  expect(showCall('', JSON.parse('{"sum":1e999,"to":[12345678901234567891,9007199254740991]}'))).toBe(
    '{"sum":"[ROUNDED: Infinity]","to":["[ROUNDED: 12345678901234567000]",9007199254740991]}',
  );
});

it('always shows the arguments that the rule reads', () => {
  const others = Object.fromEntries(Array.from({ length: 500 }, (_, at) => [`a${at}`, at]));
  expect(showCall('', { ...others, sum: 500 }, 'call.args.sum > 100')).toMatch(
    /^{"sum":500,.*\[CUT: \d+ characters]}$/,
  );
});

it('escapes invisible and control characters', () => {
  expect(showCall('', { to: 'ann\u202e\u009b\u001b' })).toBe('{"to":"ann\\u{202e}\\u{9b}\\u001b"}');
  expect(showCall('', { to: 'ann\u3164\u{e0100}' })).toBe('{"to":"ann\\u{3164}\\u{e0100}"}');
});

it('bounds the output size for any call', async () => {
  const text = fc
    .tuple(fc.constantFrom('x', '\u{1f600}', '\u202e'), fc.nat(600))
    .map(([unit, count]) => unit.repeat(count));
  await fc.assert(
    fc.property(text, fc.dictionary(text, text), (line, args) => {
      expect(showCall(line, args)?.length).toBeLessThanOrEqual(MAX_SHOWN);
    }),
  );
});

it('omits values that are nested too deeply', () => {
  expect(showCall('', JSON.parse(`{"a":${'['.repeat(100_000)}${']'.repeat(100_000)}}`))).toBeUndefined();
});
