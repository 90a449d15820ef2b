import { expect, it } from 'vitest';
import { leastTokensIn } from '../../../../sidecar/protocol/read-response/least-tokens.ts';

const BASE64 = 'iVBORw0KGgo+/9j4'.repeat(8);

it.each([
  ['no text', '', 0],
  ['a short text', 'a b c', 1],
  ['a long word', ' implementation', 1],
  ['words', 'one two three', 3],
  ['lines', String.raw`one\ntwo\n\nthree`, 3],
  ['indentation', ' '.repeat(64), 1],
  ['a line of dashes', '-'.repeat(80), 1],
  ['a number', '1'.repeat(300), 100],
  ['JSON without spaces', String.raw`{\"name\":\"value\"},`.repeat(8), 17],
  ['a Russian word', ' государства', 1],
  ['a Russian word in escapes', String.raw` \u044d\u0442\u043e\u0433\u043e`, 1],
  ['Chinese', '蒸気機関'.repeat(3), 4],
  ['Chinese in escapes', String.raw`\u84b8\u6c17`.repeat(30), 20],
  ['Base64', BASE64, 0],
  ['Base64 with escaped slashes', BASE64.replaceAll('/', String.raw`\/`), 0],
  ['words around a data URL', `see data:image/png;base64,${BASE64} here`, 2],
  ['words, the last of which is cut in an escape', String.raw`one two \u04`, 3],
])('the lower bound of the tokens in %s', (_what, text, tokens) => {
  const bytes = Buffer.from(text);
  expect(leastTokensIn(bytes, 0, bytes.length)).toBe(tokens);
});
