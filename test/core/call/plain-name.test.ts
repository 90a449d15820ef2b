import { hash } from 'node:crypto';
import { expect, it } from 'vitest';
import { abbreviateTokens, isPlainName } from '../../../core/call/plain-name.ts';

it.each([
  ...[
    'search',
    'send_email',
    'getcustomerorderhistorybyaccount',
    'chat.postmessage',
    'documents:batchupdate',
  ],
  ...['s3', 'oauth2', 'base64_encode', 'sha256', 'gpt-4o', 'tool_12', '2010-04-01', '42', '.well-known'],
  ...['$metadata', 'app.git', 'html-to-pdf', 'query_knowledge_base', 'übersetzen', '検索'],
])('%s is a name', (name) => expect(isPlainName(name)).toBe(true));

it.each([
  'bot1234567890:aahdqtcvch1vgwjxfseofsas0k5paldsaw',
  '9f2c4e7a1b8d40c6',
  '3f2a9c1e-77b0-4d1e-9a55-0c6e1f2b8d47',
  'xxxxxxxxxxxxxxxxxxxxxxxx',
  'key=opensesame',
  '123456789',
])('%s is not a name', (token) => expect(isPlainName(token)).toBe(false));

it.each([
  ['hex', 16, 0],
  ['base64url', 24, 0.005],
  ['base64url', 32, 0.001],
] as const)(
  'a random token in %s of %i characters passes for a name at a rate of at most %d',
  (form, length, rate) => {
    const tokens = Array.from({ length: 5_000 }, (_, at) => hash('sha256', `${at}`, form).slice(0, length));
    expect(
      tokens.filter((token) => isPlainName(token.toLowerCase())).length / tokens.length,
    ).toBeLessThanOrEqual(rate);
  },
);

it('a reviewer sees ids, dates and addresses in a path, but only the start of a token', () => {
  const ids =
    '/orders/3f2a9c1e-77b0-4d1e-9a55-0c6e1f2b8d47/1234567/report-2024-01-15-final-v2.pdf?to=ann@example.com';
  expect(abbreviateTokens(ids)).toBe(ids);
  expect(abbreviateTokens('/bot12:AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw/send?key=9f2c4e7a1b8d40c6a3e5')).toBe(
    '/bot12:AAHd[redacted]/send?key=9f2c[redacted]',
  );
});
