import { expect, it } from 'vitest';
import { isSuperseded, planHubActions } from '../../../core/stops/hub-stops.ts';
import { applyAction } from '../../../core/stops/stop-action.ts';
import { actionOf } from './actions.ts';

const COPY = actionOf({}, { hubRevision: 5, origin: 'hub' });
const stop = (hubRevision: number, untilMs = 200) => actionOf({}, { hubRevision, untilMs });
const resume = (hubRevision: number) => actionOf({}, { hubRevision, kind: 'resume' });

it.each([
  ['stays if the hub has lost it', [], []],
  ['stays after an earlier resume', [resume(4)], []],
  ['is not shortened by an earlier stop', [stop(4)], []],
  ['is lifted by a later resume', [resume(6)], ['resume']],
  ['is lifted by a later stop that has expired', [stop(6, 50)], ['resume']],
  ['is replaced without a gap if it was lifted and issued again', [resume(6), stop(7)], ['stop']],
])("a cluster's copy of a stop %s", (_, history, expected) => {
  const actions = planHubActions({ stops: history.reduce(applyAction, []), history }, [COPY], 100);
  expect(actions.map(({ kind }) => kind)).toEqual(expected);
});

it('a resume that arrives late does not lift a newer stop', () => {
  expect([4, 6].map((at) => isSuperseded([COPY], { ...resume(at), origin: 'hub' }))).toEqual([true, false]);
});
