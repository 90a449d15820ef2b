import { describe, expect, it } from 'vitest';
import { idleTimeoutMs } from '../../../../sidecar/front-ends/http/caller.ts';
import { OTHER_SERVICE, PROVIDERS } from '../../../../sidecar/protocol/providers.ts';

const MINUTE_MS = 60_000;

describe('an upstream may be idle', () => {
  it.each([
    ['20 minutes where nobody says more', {}, 20],
    ['20 minutes where the client leaves earlier', { 'x-stainless-timeout': '60' }, 20],
    ['as long as the client waits', { 'x-stainless-timeout': '3600' }, 60],
    ['as long as the client waits for more', { 'x-stainless-read-timeout': '2400' }, 40],
    ['20 minutes where the client says nothing of use', { 'x-stainless-timeout': 'never' }, 20],
    ['a day at most', { 'x-stainless-timeout': '1e12' }, 24 * 60],
  ])('%s', (_what, headers, minutes) => {
    expect(idleTimeoutMs(OTHER_SERVICE, new Map(Object.entries(headers)))).toBe(minutes * MINUTE_MS);
  });

  it("as long as Google's SDKs wait", () => {
    const gemini = PROVIDERS.find(({ name }) => name === 'gemini') ?? OTHER_SERVICE;
    expect(idleTimeoutMs(gemini, new Map([['x-server-timeout', '3600']]))).toBe(60 * MINUTE_MS);
  });
});
