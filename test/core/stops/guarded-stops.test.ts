import { expect, it } from 'vitest';
import { GuardedStops } from '../../../core/stops/guarded-stops.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';
import { actionOf } from './actions.ts';

const STOP = actionOf({ agent: 'coder' }, { untilMs: 60_000 });
const RESUME: StopAction = { ...STOP, kind: 'resume' };

it('ignores a stop that was lifted before startup', () => {
  const guarded = new GuardedStops([STOP, RESUME]);
  guarded.follow([STOP, RESUME]);
  expect(guarded.stops).toEqual([]);
});

it.each([
  ['a resume action', [STOP, RESUME]],
  ['an earlier end time', [STOP, { ...STOP, untilMs: 1 }]],
  ['empty content', []],
  ['a future-dated line', [STOP, actionOf({ agent: 'other' }, { atMs: 1e12 })]],
])('%s in the stops file does not lift a guarded stop', (_, acts) => {
  const guarded = new GuardedStops([STOP]);
  guarded.follow(acts);
  expect(guarded.stops).toContain(STOP);
});

it('enforces a new stop even if the stops file already marks it as lifted when first read', () => {
  const guarded = new GuardedStops([]);
  guarded.follow([STOP, RESUME]);
  expect(guarded.stops).toEqual([STOP]);
});

it('a lifted stop stays lifted despite stale reads, until it is reissued', () => {
  const guarded = new GuardedStops([STOP]);
  guarded.lift(STOP.target);
  for (const acts of [[], [STOP, RESUME]]) guarded.follow(acts);
  expect(guarded.stops).toEqual([]);
  guarded.follow([STOP, RESUME, STOP]);
  expect(guarded.stops).toEqual([STOP]);
});

it.each([60_000, 60_001])(
  'a new stop replaces the existing stop on the same target unless the new stop ends sooner (ends at %i ms)',
  (untilMs) => {
    const [other, again] = [actionOf({ agent: 'other' }), { ...STOP, untilMs, reason: 'again' }];
    const guarded = new GuardedStops([other, STOP]);
    guarded.follow([other, STOP, again]);
    expect(guarded.stops).toEqual([other, again]);
  },
);

it('lifting a stop does not affect other targets', () => {
  const other = actionOf({ agent: 'other' });
  const guarded = new GuardedStops([STOP, other]);
  guarded.lift(STOP.target);
  expect(guarded.stops).toEqual([other]);
});
