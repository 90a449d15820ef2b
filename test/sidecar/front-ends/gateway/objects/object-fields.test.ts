import { expect, it } from 'vitest';
import { obsoleteMsOf } from '../../../../../sidecar/front-ends/gateway/objects/object-fields.ts';

const DAY_AFTER = Date.parse('2027-01-07T12:00:00.123Z');

it.each([
  [
    "Gemini's file",
    { file: { name: 'files/a', expirationTime: '2027-01-06T12:00:00.123456789Z' } },
    DAY_AFTER,
  ],
  ["OpenAI's file", { id: 'file-a', expires_at: 1_799_236_800 }, DAY_AFTER - 123],
  ["Gemini's cache", { name: 'cachedContents/a', expireTime: '2027-01-06T12:00:00.123456Z' }, DAY_AFTER],
  ['a file without an expiry', { id: 'file-a', expires_at: null }, undefined],
  [
    'the file of an upload that expires',
    { id: 'upload_a', expires_at: 1, file: { id: 'file-a' } },
    undefined,
  ],
  ['a file with an absurd expiry', { id: 'file-a', expires_at: 1e300 }, undefined],
])('the record of %s is obsolete a day after the file expires, if ever', (_, response, expected) => {
  expect(obsoleteMsOf(response)).toBe(expected);
});
