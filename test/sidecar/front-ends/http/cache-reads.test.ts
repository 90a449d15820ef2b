import { expect, it } from 'vitest';
import { policyOf, startGoverned } from '../../governed.ts';
import { askChat, chatBody } from './chat.ts';

const messages = [{ role: 'user', content: 'Go on. '.repeat(480) }];

/**
 * How many of six sequential calls a limit of 3,000 per hour allows. Each reads 900 of about 1,000 input tokens from a
 * cache.
 */
async function passedOf(unit: string, cacheReads: string): Promise<number> {
  const limit = `{name: tokens, unit: ${unit}, rates: [{limit: 3k, window: 1h}], cacheReads: ${cacheReads}, onLimit: {action: Deny}}`;
  const governed = await startGoverned({
    policies: policyOf([limit]),
    provider: { behaviour: { cacheReadTokens: 900, outputTokens: 20 } },
  });
  try {
    const statuses: number[] = [];
    for (let call = 0; call < 6; call++)
      statuses.push((await askChat(governed, chatBody({ messages }))).status);
    return statuses.filter((status) => status === 200).length;
  } finally {
    await governed.close();
  }
}

it.each(['InputTokens', 'TotalTokens'])(
  'cache reads are included in %s only if a limit counts them',
  async (unit) => {
    expect([await passedOf(unit, 'Ignore'), await passedOf(unit, 'Count')]).toEqual([6, 3]);
  },
);
