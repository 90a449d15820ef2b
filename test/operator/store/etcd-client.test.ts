import { expect, it, onTestFinished, vi } from 'vitest';
import { sleep } from '../../../lib/runtime/wait.ts';
import { EtcdClient } from '../../../operator/store/etcd-client.ts';
import type { EtcdConnection } from '../../../operator/store/etcd-connection.ts';
import { startSilentServer } from '../../lib/runtime/silent-server.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';

const clock = useVirtualTime();

const ONCE = { deadlineMs: 2_000, isRepeatable: false };
const TIMED_OUT = { code: 'UNAVAILABLE', message: 'etcd is unavailable: no response within 2000 ms' };

function open(): EtcdClient {
  // A connection opens at its first request, and these tests send none.
  const client = new EtcdClient({ urls: [new URL('http://127.0.0.1:1')] }, clock);
  onTestFinished(() => client.close());
  return client;
}

const never = (): Promise<never> => new Promise(() => undefined);
const connectionOf = (client: EtcdClient): Promise<EtcdConnection> => client.call(ONCE, async (etcd) => etcd);

it('a call without a response is retried until its deadline', async () => {
  const [make, startMs] = [vi.fn(never), clock.nowMs()];
  await expect(open().call({ deadlineMs: 4_000, isRepeatable: true }, make)).rejects.toMatchObject({
    code: 'UNAVAILABLE',
  });
  expect([make.mock.calls.length, clock.nowMs() - startMs]).toEqual([2, 4_000]);
});

it('a stall of this process does not count towards the deadline', async () => {
  const response = open().call(ONCE, async () => {
    await sleep(clock, 1);
    clock.skip(7_000);
    await sleep(clock, 1_000);
    return 'response';
  });
  expect(await response).toBe('response');
});

it('after a timeout, new calls use a new connection, and the old one is closed once its calls have ended', async () => {
  const client = open();
  const first = await connectionOf(client);
  const close = vi.spyOn(first, 'close');
  const slow = client.call({ ...ONCE, deadlineMs: 5_000 }, () => sleep(clock, 3_000));
  await expect(client.call(ONCE, never)).rejects.toMatchObject(TIMED_OUT);
  expect(await connectionOf(client)).not.toBe(first);
  expect(close).not.toHaveBeenCalled();
  await slow;
  expect(close).toHaveBeenCalled();
});

it('a timeout does not replace a connection that has served other calls meanwhile', async () => {
  const client = open();
  const lost = client.call(ONCE, never);
  const first = await connectionOf(client);
  await expect(lost).rejects.toMatchObject(TIMED_OUT);
  expect(await connectionOf(client)).toBe(first);
});

it('a timeout closes the connection to a member that is still starting', async () => {
  const member = await startSilentServer();
  const client = new EtcdClient({ urls: [new URL(`http://127.0.0.1:${member.port}`)] }, clock);
  onTestFinished(() => client.close());
  await expect(client.call(ONCE, (etcd, call) => etcd.status(call))).rejects.toMatchObject(TIMED_OUT);
  await member.disconnected;
});
