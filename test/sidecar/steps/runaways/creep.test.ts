// Slowly creeping usage, tested through a real sidecar whose clock is advanced by days.

import { request } from 'node:http';
import { expect, it } from 'vitest';
import { DAY_MS } from '../../../../core/runaways/creep-watch.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { start } from '../model-tools/forms.ts';
import { watching } from './loops.ts';

const clock = useVirtualTime();

/** Uses a new connection, because an idle one would be closed when the clock jumps. */
function search(url: string, user: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    request(`${url}/upstream/crm/search`, { agent: false, headers: { 'flyball-user': user } }, (response) =>
      response.resume().on('end', () => resolve(response.statusCode)),
    )
      .on('error', reject)
      .end();
  });
}

it.each([
  ['Quarantine', 1],
  ['None', 0],
])('under %s, sends %d notices about gradually rising usage and leaves calls unchanged', async (action, times) => {
  const governed = await start({ policies: watching(action, '  stops: []\n'), upstreams: { crm: '/tools' } });
  const statuses = new Set();
  for (let days = 0; days < 4; days += 1) {
    statuses.add(await search(governed.url, 'ann'));
    // Flush the pending records.
    governed.sidecar.usage();
    clock.skip(DAY_MS);
  }
  for (let user = 0; user < 180; user += 1) statuses.add(await search(governed.url, `user-${user}`));
  governed.sidecar.usage();
  expect([...statuses]).toEqual([200]);
  const sentences =
    /^Many callers made a total of 1\d\d calls to the tool search at crm within a day, compared with the usual 0. The 4 heaviest/;
  expect(governed.runaways).toEqual(Array(times).fill(expect.stringMatching(sentences)));
  expect(
    (await governed.metrics()).match(/^flyball_creeps_total\{.*upstream="crm".* 1$/gm) ?? [],
  ).toHaveLength(times);
});
