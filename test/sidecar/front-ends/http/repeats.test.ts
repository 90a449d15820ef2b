import { Agent, request } from 'node:http';
import { afterEach, describe, expect, it } from 'vitest';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';

let governed: Governed;
afterEach(() => governed.close());

/** Exhausts a limit of three calls per ten minutes, so that the next call fits after 200 s. */
async function startUsedUp(): Promise<void> {
  governed = await startGoverned({
    policies: policyOf(['{name: calls, unit: Requests, rates: [{limit: 3, window: 10m}]}']),
  });
  for (const text of ['a', 'b', 'c']) await ask(text, false);
}

/** The announced wait in seconds, or 0 if the call is allowed. */
function ask(text: string, agent: Agent | false, headers: Record<string, string> = {}): Promise<number> {
  const body = JSON.stringify({ model: 'gpt-5-mini', messages: [{ role: 'user', content: text }] });
  return new Promise((resolve, reject) => {
    const sent = request(`${governed.openaiBaseUrl}/chat/completions`, {
      agent,
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
    });
    sent.on('error', reject).on('response', (answer) => {
      answer.resume().on('end', () => resolve(Number(answer.headers['retry-after'] ?? 0)));
    });
    sent.end(body);
  });
}

describe('a denied call that is retried too early', () => {
  it.each([
    ['without a retry count', {}],
    ['with a retry count that stays 0', { 'x-stainless-retry-count': '0' }],
  ])('gets the same retry delay on each new connection: %s', async (_, headers) => {
    await startUsedUp();
    const waits: number[] = [];
    for (let repeat = 0; repeat < 5; repeat += 1) waits.push(await ask('again', false, headers));
    expect(Math.min(...waits)).toBeGreaterThan(150);
    expect(Math.max(...waits)).toBeLessThanOrEqual(206);
  });

  it('is distinguished from identical concurrent calls', async () => {
    await startUsedUp();
    const agent = new Agent({ keepAlive: true });
    const waits = await Promise.all([1, 2, 3].map(() => ask('together', agent)));
    agent.destroy();
    expect(new Set(waits).size).toBe(3);
  });
});
