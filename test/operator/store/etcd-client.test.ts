import { expect, it, onTestFinished } from 'vitest';
import { EtcdClient } from '../../../operator/store/etcd-client.ts';
import { freezeClock } from '../../frozen-clock.ts';

it.each([
  { stalledMs: 1_000, attempts: 2 },
  { stalledMs: 4_990, attempts: 1 },
  { stalledMs: 9_000, attempts: 1 },
])('a call is retried only if time is left after a stall of $stalledMs ms', async ({
  stalledMs,
  attempts,
}) => {
  const setElapsed = freezeClock();
  // A connection opens at its first request, and this test sends none.
  const client = new EtcdClient({ urls: [new URL('http://127.0.0.1:1')] });
  onTestFinished(() => client.close());
  let made = 0;
  const call = client.call({ deadlineMs: 5_000, isRepeatable: true }, () => {
    made += 1;
    if (made === 1) setTimeout(() => setElapsed(stalledMs));
    else setElapsed(9_000);
    return Promise.reject(new Error(`failure ${made}`));
  });
  await expect(call).rejects.toMatchObject({
    code: 'UNAVAILABLE',
    cause: { message: `failure ${attempts}` },
  });
});
