import { describe, expect, it } from 'vitest';
import { HeldBodies } from '../../../../sidecar/front-ends/http/held-bodies.ts';
import { policyOf } from '../../governed.ts';
import { PLAIN, post, start } from '../../steps/model-tools/forms.ts';
import { startRecorder } from '../../tasks/world.ts';
import { until } from '../../until.ts';
import { everyUpstream } from './scripted-upstream.ts';

describe('beyond a bound of 10 bytes', () => {
  /** Each request is party, user, session and bytes. Returns the positions of those that are denied. */
  async function shedOf(requests: readonly string[], left: readonly number[] = []): Promise<number[]> {
    const bodies = new HeldBodies(10);
    const shed: number[] = [];
    const removes = requests.map(([party = '', user = '', session = '', bytes], at) =>
      bodies.add({ party, user, session }, Number(bytes), () => shed.push(at)),
    );
    for (const at of left) removes[at]?.();
    await Promise.resolve();
    return shed;
  }

  it.each<[string, string[], number[]]>([
    ['nobody gives way at the bound', ['aus5', 'aus5'], []],
    ['the newest of equal requests gives way', ['aus4', 'aus4', 'aus4'], [2]],
    ['the party that keeps the most does, however many users it names', ['aus3', 'avs3', 'bus5'], [1]],
    ['within it the user, and within that the session', ['aus2', 'aus2', 'aut3', 'avs5'], [1]],
    ['as many do as it takes', ['aus6', 'bus7', 'cus5'], [1, 0]],
  ])('%s', async (_, requests, expected) => {
    expect(await shedOf(requests)).toEqual(expected);
  });

  it('a request that has left counts no more, however often that is said', async () => {
    expect(await shedOf(['aus9', 'bus6', 'cus5'], [0, 0])).toEqual([1]);
  });
});

it('of held requests beyond 128 MiB one is denied with a wait, and those that go on make room', async () => {
  const server = await startRecorder(() => undefined);
  const limit = '{name: calls, per: [pod], unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}';
  const upstreams = everyUpstream({ url: server.url.origin });
  const governed = await start({ policies: policyOf([limit]), settings: { upstreams, grace: 0 } });
  const send = (padding: string, user: string) => {
    const response = post(governed, PLAIN.chat, { padding }, { headers: { 'flyball-user': user } });
    // The end of the test breaks those that are open.
    response.catch(() => undefined);
    return response;
  };
  const untilHeld = (calls: number) =>
    until(governed.metrics, (all) => all.includes(`flyball_held_calls ${calls}\n`));
  const large = 'x'.repeat(26 * 2 ** 20);
  void send('', 'ann');
  const first = await server.call();
  const flood = Array.from({ length: 4 }, () => send(large, 'bob'));
  await untilHeld(4);
  void send(large, 'ann');
  const { status, headers } = await Promise.race(flood);
  expect([status, headers.get('flyball-reason'), headers.has('retry-after')]).toEqual([
    503,
    'TOO_MUCH_HELD',
    true,
  ]);
  await untilHeld(4);
  first.response.end();
  await untilHeld(3);
  void send(large, 'bob');
  await untilHeld(4);
});
