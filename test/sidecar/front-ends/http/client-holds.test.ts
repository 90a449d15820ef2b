import { afterEach, describe, expect, it } from 'vitest';
import { longestWaitMs } from '../../../../core/chain/hold-policy.ts';
import { holdOf } from '../../../../sidecar/front-ends/http/caller.ts';
import { readStatus, sendCall } from '../../../send-call.ts';
import { testClock } from '../../../time/test-clock.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { PATIENT, pay, startAsking } from '../../steps/approvals/world.ts';
import { untilHeld } from './books.ts';

const service = { timeoutHeaders: ['x-stainless-timeout'] };

describe('the maximum hold time', () => {
  it.each([
    [
      "a quarter of the client's announced deadline, overriding the table of known clients",
      { 'x-stainless-timeout': '20' },
      5_000,
      true,
    ],
    ['the value in the table of known clients otherwise', {}, 60_000, true],
  ])('is %s', (_, headers, maxHoldMs, hasKnownTimeout) => {
    const given = new Map(Object.entries({ 'user-agent': 'codex_exec/0.177.3', ...headers }));
    expect(holdOf(service, given)).toMatchObject({ maxHoldMs, hasKnownTimeout });
  });

  it.each([
    ["the table's value if the limit sets none", { maxWaitMs: 2_000, maxEndWaitMs: 60_000 }, 20_000],
    ["the limit's value if it sets one", { maxWaitMs: 45_000, maxEndWaitMs: 45_000 }, 45_000],
    ['zero if the limit disables holds', { maxWaitMs: 0, maxEndWaitMs: 0 }, 0],
  ])('depends on the client library if the library is known: %s', (_, rule, waitMs) => {
    const library = holdOf(service, new Map([['user-agent', 'OpenAI/JS 7.79.0']]));
    expect(longestWaitMs(rule, library, true)).toBe(waitMs);
    expect(library.maxHoldMs).toBe(60_000);
  });

  it("is the limit's configured value if the client is unknown", () => {
    const unknown = new Map([['user-agent', 'curl/8']]);
    expect(holdOf(service, unknown)).toMatchObject({ maxHoldMs: 60_000, hasKnownTimeout: false });
  });
});

describe("the language in an SDK's headers", () => {
  useVirtualTime();

  it.each([
    ['python', 450_000],
    ['java', 450_000],
    ['js', 225_000],
  ])('decides how long a call waits for approval, whatever the User-Agent: %s', async (language, waitMs) => {
    const asking = await startAsking();
    const headers = { ...PATIENT, 'user-agent': 'pydantic-ai/2.85.0', 'x-stainless-lang': language };
    const startMs = testClock().nowMs();
    expect(await pay(asking, { amount: 500 }, { headers })).toBe('APPROVAL_PENDING');
    expect(testClock().nowMs() - startMs).toBe(waitMs);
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

  it('is held until the limit has capacity', async () => {
    governed = await startGoverned({ policies: limitOf(1) });
    expect(await ask(600)).toBe(200);
    const held = ask(600);
    await untilHeld(governed, 1);
    governed.change(limitOf(9));
    expect(await held).toBe(200);
  });

  it.each([
    ['the wait exceeds a quarter of that deadline', 20, ''],
    ['the policy sets a shorter maximum wait', 600, ', onLimit: {maxWait: 2s}'],
  ])('is denied immediately if %s', async (_, seconds, more) => {
    governed = await startGoverned({ policies: limitOf(1, more) });
    expect([await ask(seconds), await ask(seconds)]).toEqual([200, 429]);
  });
});

describe('a client that does not retry denials', () => {
  let governed: Governed;
  afterEach(() => governed.close());

  const ask = (client: string): Promise<number> =>
    readStatus(
      sendCall(
        `${governed.openaiBaseUrl}/chat/completions`,
        { model: 'gpt-5-mini', messages: [{ role: 'user', content: client }] },
        { 'user-agent': client },
      ),
    );

  it('is held until the limit has capacity, whereas other clients are denied with a retry delay', async () => {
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
