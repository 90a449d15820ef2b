import { afterEach, describe, expect, it } from 'vitest';
import { longestWaitMs } from '../../../../core/chain/hold-policy.ts';
import { holdOf } from '../../../../sidecar/front-ends/http/caller.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { untilHeld } from './books.ts';

const service = { timeoutHeaders: ['x-stainless-timeout'] };

describe('the maximum hold time', () => {
  it.each([
    [
      'a quarter of the deadline that it announces, whatever the table says',
      { 'x-stainless-timeout': '20' },
      5_000,
      true,
    ],
    ['as long as the table of clients says', {}, 60_000, true],
  ])('is %s', (_, headers, maxHoldMs, hasKnownTimeout) => {
    const given = new Map(Object.entries({ 'user-agent': 'codex_exec/0.177.3', ...headers }));
    expect(holdOf(service, given)).toMatchObject({ maxHoldMs, hasKnownTimeout });
  });

  it.each([
    ['the table says, where the limit does not say', { maxWaitMs: 2_000, maxEndWaitMs: 60_000 }, 20_000],
    ['the limit says', { maxWaitMs: 45_000, maxEndWaitMs: 45_000 }, 45_000],
    ['the limit says, where that is not at all', { maxWaitMs: 0, maxEndWaitMs: 0 }, 0],
  ])('for a library is as long as %s', (_, rule, waitMs) => {
    const library = holdOf(service, new Map([['user-agent', 'OpenAI/JS 7.79.0']]));
    expect(longestWaitMs(rule, library, true)).toBe(waitMs);
    expect(library.maxHoldMs).toBe(60_000);
  });

  it("is the limit's setting for an unknown client", () => {
    const unknown = new Map([['user-agent', 'curl/8']]);
    expect(holdOf(service, unknown)).toMatchObject({ maxHoldMs: 60_000, hasKnownTimeout: false });
  });
});

describe('a client that announces a deadline', () => {
  let governed: Governed;
  afterEach(() => governed.close());

  const limitOf = (calls: number, more = ''): string =>
    policyOf([`{name: calls, unit: Requests, rates: [{limit: ${calls}, window: 55s}]${more}}`]);
  const ask = async (seconds: number): Promise<number> => {
    const answer = await fetch(`${governed.openaiBaseUrl}/models`, {
      headers: { 'x-stainless-timeout': `${seconds}` },
    });
    await answer.text();
    return answer.status;
  };

  it('is held until its limit has room', async () => {
    governed = await startGoverned({ policies: limitOf(1) });
    expect(await ask(600)).toBe(200);
    const held = ask(600);
    await untilHeld(governed, 1);
    governed.change(limitOf(9));
    expect(await held).toBe(200);
  });

  it.each([
    ['the wait is more than a quarter of it', 20, ''],
    ['the policy names a shorter wait', 600, ', onLimit: {maxWait: 2s}'],
  ])('is denied immediately if %s', async (_, seconds, more) => {
    governed = await startGoverned({ policies: limitOf(1, more) });
    expect([await ask(seconds), await ask(seconds)]).toEqual([200, 429]);
  });
});

describe('a client that does not retry denials', () => {
  let governed: Governed;
  afterEach(() => governed.close());

  const ask = async (client: string): Promise<number> => {
    const answer = await fetch(`${governed.openaiBaseUrl}/chat/completions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'user-agent': client },
      body: JSON.stringify({ model: 'gpt-5-mini', messages: [{ role: 'user', content: client }] }),
    });
    await answer.text();
    return answer.status;
  };

  it('is held until its limit has room, while others are denied with a wait', async () => {
    const limitOf = (calls: number): string =>
      policyOf([`{name: calls, unit: Requests, rates: [{limit: ${calls}, window: 40s}]}`]);
    governed = await startGoverned({ policies: limitOf(1) });
    expect(await ask('curl/8')).toBe(200);
    expect(await ask('curl/8')).toBe(429);
    const held = ask('google-genai-sdk/3.12.0 gl-python/3.11');
    await untilHeld(governed, 1);
    governed.change(limitOf(9));
    expect(await held).toBe(200);
  });

  it('is denied immediately if the policy requires it', async () => {
    const limits = [
      '{name: calls, unit: Requests, rates: [{limit: 1, window: 40s}], onLimit: {action: Deny}}',
    ];
    governed = await startGoverned({ policies: policyOf(limits) });
    expect(await ask('curl/8')).toBe(200);
    expect(await ask('google-genai-sdk/3.12.0 gl-python/3.11')).toBe(429);
  });
});
