import { expect, it } from 'vitest';
import { denyStopped, findStop } from '../../../core/stops/stop.ts';
import { createCall } from '../sample-rules.ts';
import { actionOf } from './actions.ts';

it("a stop for a runaway applies only to that runaway's calls", () => {
  const stop = actionOf({ runaway: '0000000a' });
  const belongings = [['0000000b', '0000000a'], ['0000000b'], undefined];
  expect(belongings.map((ids) => findStop([stop], createCall(), 0, ids))).toEqual([
    stop,
    undefined,
    undefined,
  ]);
});

it('a denial caused by a stop names a policy only if the policy defined the stop, and never includes a limit or a wait', () => {
  const policy = { namespace: 'team', name: 'freeze', revision: 2 };
  const denial = { class: 'FORBIDDEN', reason: 'STOPPED', waitMs: 0, violations: [] };
  expect(['ann', policy].map((by) => denyStopped({ ...actionOf({}), by }, 'STOPPED'))).toStrictEqual([
    { ...denial, detail: 'Stopped by ann' },
    { ...denial, policy, detail: 'Stopped by the policy freeze' },
  ]);
});
