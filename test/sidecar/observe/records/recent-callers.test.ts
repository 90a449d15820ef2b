// The callers by which an agent's standing is judged.

import { expect, it } from 'vitest';
import { unavailable } from '../../../../core/decide/deny.ts';
import { MAX_CALLERS } from '../../../../core/page/agent-activity.ts';
import { RecentCallers } from '../../../../sidecar/observe/records/recent-callers.ts';
import { createCall } from '../../../core/sample-rules.ts';

const DENIAL = unavailable('OWNER_MISSING', 0, '');

it.each([
  ['denied', DENIAL, undefined],
  ['allowed', undefined, DENIAL],
])('a crowd does not displace the one caller that was %s', (_, own, others) => {
  const callers = new RecentCallers();
  callers.add(createCall({ user: 'ann' }), own, 0);
  for (let at = 0; at < 100; at++) callers.add(createCall({ user: `user-${at}` }), others, at);
  expect(callers.list()).toHaveLength(MAX_CALLERS);
  expect(callers.list()[0]?.user).toBe('ann');
});

it('calls with other keys are of another caller, which is forgotten five minutes after its last call', () => {
  const callers = new RecentCallers();
  const add = (team: string, atMs: number) =>
    callers.add(createCall({ keys: { 'tag:team': team } }), undefined, atMs);
  for (const team of ['red', 'blue', 'red']) add(team, 0);
  expect(callers.list().map(({ keys }) => keys?.['tag:team'])).toEqual(['blue', 'red']);
  add('red', 300_001);
  expect(callers.list()).toHaveLength(1);
});
