import { expect, it, onTestFinished } from 'vitest';
import { EtcdClient } from '../../../operator/store/etcd-client.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';

const clock = useVirtualTime();

it.each([
  { stalledMs: 1_000, attempts: 2 },
  { stalledMs: 4_990, attempts: 1 },
  { stalledMs: 9_000, attempts: 1 },
])('a call is retried only if time is left after a stall of $stalledMs ms', async ({
  stalledMs,
  attempts,
}) => {
  // A connection opens at its first request, and this test sends none.
  const client = new EtcdClient({ urls: [new URL('http://127.0.0.1:1')] }, clock);
  onTestFinished(() => client.close());
  let made = 0;
  const call = client.call({ deadlineMs: 5_000, isRepeatable: true }, () => {
    made += 1;
    if (made === 1) clock.after(1, () => clock.skip(stalledMs));
    else clock.skip(9_000);
    return Promise.reject(new Error(`failure ${made}`));
  });
  await expect(call).rejects.toMatchObject({
    code: 'UNAVAILABLE',
    cause: { message: `failure ${attempts}` },
  });
});
