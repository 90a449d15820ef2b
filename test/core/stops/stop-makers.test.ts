import { expect, it } from 'vitest';
import { denyStopped, findStop } from '../../../core/stops/stop.ts';
import { createCall } from '../sample-rules.ts';
import { actionOf } from './actions.ts';

it("a runaway's stop applies only to its own calls", () => {
  const stop = actionOf({ runaway: '0000000a' });
  const belongings = [['0000000b', '0000000a'], ['0000000b'], undefined];
  expect(belongings.map((ids) => findStop([stop], createCall(), 0, ids))).toEqual([
    stop,
    undefined,
    undefined,
  ]);
});

it('a denial names a policy only if the stop came from one, and never a limit or a wait', () => {
  const policy = { namespace: 'team', name: 'freeze', revision: 2 };
  const denial = { class: 'FORBIDDEN', reason: 'STOPPED', waitMs: 0, violations: [] };
  expect(['ann', policy].map((by) => denyStopped({ ...actionOf({}), by }, 'STOPPED'))).toStrictEqual([
    { ...denial, detail: 'Stopped by ann' },
    { ...denial, policy, detail: 'Stopped by the policy freeze' },
  ]);
});
