import { describe, expect, it } from 'vitest';
import { MINUTE_MS } from '../../../../core/common/time-units.ts';
import { idleTimeoutMs } from '../../../../sidecar/front-ends/http/caller.ts';
import { OTHER_SERVICE, PROVIDERS } from '../../../../sidecar/protocol/providers.ts';

describe('the upstream idle timeout', () => {
  it.each([
    ['20 minutes by default', {}, 20],
    ["20 minutes if the client's timeout is shorter", { 'x-stainless-timeout': '60' }, 20],
    ["the client's timeout if that is longer", { 'x-stainless-timeout': '3600' }, 60],
    ["the client's read timeout if that is longer", { 'x-stainless-read-timeout': '2400' }, 40],
    ["20 minutes if the client's timeout is invalid", { 'x-stainless-timeout': 'never' }, 20],
    ['at most a day', { 'x-stainless-timeout': '1e12' }, 24 * 60],
  ])('is %s', (_what, headers, minutes) => {
    expect(idleTimeoutMs(OTHER_SERVICE, new Map(Object.entries(headers)))).toBe(minutes * MINUTE_MS);
  });

  it("follows the timeout header of Google's SDKs", () => {
    const gemini = PROVIDERS.find(({ name }) => name === 'gemini') ?? OTHER_SERVICE;
    expect(idleTimeoutMs(gemini, new Map([['x-server-timeout', '3600']]))).toBe(60 * MINUTE_MS);
  });
});
