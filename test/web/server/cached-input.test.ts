// The percentage of cached input in the web UI.

import { expect, it } from 'vitest';
import type { AgentReply } from '../../../core/page/page-api.ts';
import { NOW } from '../../core/page/samples.ts';
import { startPage, sumOf } from './page-world.ts';

it('an agent and each of its models show the cached input percentage, unless it is unknown', async () => {
  const sums = [
    sumOf('coder', 900, NOW, { model: 'new', inputTokens: 1_000, cacheReadTokens: 839, cacheLostMicros: 70 }),
    sumOf('coder', 100, NOW, { model: 'old', inputTokens: 500, cacheUnknownTokens: 500 }),
  ];
  const page = (await startPage({}, sums)).as('root');
  expect(await page.send<AgentReply>('agents/coder?namespace=a')).toMatchObject({
    cache: { share: '~83 %', lost: 70 },
    models: [{ cached: '83 %' }, { cached: 'unknown' }],
  });
});
