import { afterEach, describe, expect, it } from 'vitest';
import { createProvider } from '../../../../examples/provider/provider.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { askChat, type ChatOutcome, chatBody } from './chat.ts';

useVirtualTime();

const THINK_MS = 300;
const CALLS = 400;

let governed: Governed | undefined;
afterEach(async () => {
  await governed?.close();
  governed = undefined;
});

async function burst(target: Governed, count: number, body: Record<string, unknown>): Promise<ChatOutcome[]> {
  return Promise.all(Array.from({ length: count }, () => askChat(target, body)));
}

function countAllowed(outcomes: readonly ChatOutcome[]): number {
  return outcomes.filter(({ status }) => status === 200).length;
}

describe('400 concurrent calls', () => {
  it.each([
    ['plain', false],
    ['streamed', true],
  ])('exactly 100 are allowed under a limit of 100 requests (%s)', async (_name, stream) => {
    governed = await startGoverned({
      policies: policyOf([
        '{name: r, unit: Requests, rates: [{limit: 100, window: 744h}], onLimit: {action: Deny}}',
      ]),
      provider: { behaviour: { thinkMs: THINK_MS } },
    });
    const outcomes = await burst(governed, CALLS, chatBody({ stream }));
    expect(countAllowed(outcomes)).toBe(100);
    expect(outcomes.filter(({ status }) => status === 429)).toHaveLength(300);
    expect(governed.provider.meter.total().calls).toBe(100);
    expect(outcomes.every(({ complete }) => complete)).toBe(true);
  });

  it('at least 40 are allowed immediately under a token limit sized for 100 calls, and the rest are allowed as unused tokens are refunded', async () => {
    const cost = await costOfOneCall();
    const decided = Promise.withResolvers<void>();
    governed = await startGoverned({
      policies: policyOf([
        `{name: t, per: [user], unit: TotalTokens, rates: [{limit: ${100 * cost}, window: 744h}], onLimit: {action: Deny}}`,
      ]),
      // No measured call ends before the last one is decided.
      provider: {
        behaviour: ({ body }) => (body.includes('measured') ? { heldUntil: decided.promise } : {}),
      },
    });
    await learn(governed);
    governed.provider.meter.reset();
    const { sidecar } = governed;
    const countDecided = () =>
      sidecar.usage().reduce((sum, { admitted, refused }) => sum + admitted + refused, 0);
    const before = countDecided();
    const outcomes = burst(governed, CALLS, chatBody({ user: 'measured' }));
    await idle();
    expect(countDecided()).toBe(before + CALLS);
    decided.resolve();
    // Each call reserves its input plus twice the expected output.
    expect(countAllowed(await outcomes)).toBeGreaterThanOrEqual(40);
    const later = await askUntilDenied(governed, chatBody({ user: 'measured' }));
    const { inputTokens, outputTokens, calls } = governed.provider.meter.total();
    expect(inputTokens + outputTokens).toBeLessThanOrEqual(100 * cost);
    // The last calls need capacity for their reservation, not just their actual usage.
    expect(calls).toBeGreaterThanOrEqual(97);
    expect(calls).toBeLessThanOrEqual(100);
    expect(later.status).toBe(429);
  });
});

/** What the provider bills for one call, read from its own meter without a sidecar. */
async function costOfOneCall(): Promise<number> {
  const provider = await createProvider();
  await askChat(provider, chatBody({}));
  const { inputTokens, outputTokens } = provider.meter.total();
  await provider.close();
  return inputTokens + outputTokens;
}

/** Trains the sidecar's estimator on calls like these. */
async function learn(target: Governed): Promise<void> {
  for (let i = 0; i < 400; i++) await askChat(target, chatBody({ user: 'teacher' }));
}

async function askUntilDenied(target: Governed, body: Record<string, unknown>): Promise<ChatOutcome> {
  for (;;) {
    const outcome = await askChat(target, body);
    if (outcome.status !== 200) return outcome;
  }
}
