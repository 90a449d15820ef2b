// Usage that 0.7 saved under a tool's own spelling counts under its name in lower case.

import { expect, it } from 'vitest';
import { withUsageFile } from '../../../sidecar/state/usage/usage-list.ts';
import { sendCall } from '../../send-call.ts';
import { createMachine, limitOf } from './machine.ts';

const BUDGET = 'budget: {limit: 10, period: Total}';
const RATE = 'rates: [{limit: 10, window: 744h, burst: 10}]';
const LOG = 'rates: [{limit: 10, window: 744h}]';

it.each([
  [BUDGET, ['sendEmail'], 7],
  [BUDGET, ['sendEmail', 'sendemail', 'SENDEMAIL'], 1],
  [RATE, ['sendEmail'], 7],
  [RATE, ['sendEmail', 'sendemail'], 4],
  [LOG, ['sendEmail', 'SendEmail'], 4],
])('under %s, three calls each of %j leave %i', async (bound, spellings, left) => {
  const { start, userFolder } = createMachine();
  const spend = async (tools: readonly string[]): Promise<number> => {
    const limits = [limitOf(`per: [tool], match: {tools: ['*']}, ${bound}`)];
    const governed = await start('a', limits, { upstreams: { mail: '/tools' } });
    let allowed = 0;
    for (const tool of tools)
      allowed += Number((await sendCall(`${governed.url}/upstream/mail/${tool}`, {})).ok);
    await governed.close();
    return allowed;
  };
  await spend(spellings.flatMap((_, at) => Array(3).fill(`tool${at}`)));
  withUsageFile(userFolder, 'write', (file) => {
    for (const table of ['bucket_use', 'rate_state'])
      for (const [at, spelling] of spellings.entries())
        file.run(`UPDATE ${table} SET key = replace(key, ?, ?)`, `tool${at}`, spelling);
  });
  // A second start must not add the usage again.
  await spend([]);
  expect(await spend(Array(10).fill('sendEmail'))).toBe(left);
});
