import { describe, expect, it } from 'vitest';
import { parseAction, parseActions, toActionData } from '../../../core/stops/stop-action.ts';
import { formatStopList, NO_STOPS, parseStopList } from '../../../core/stops/stop-list.ts';
import { actionOf } from './actions.ts';

const ACT = actionOf({ agent: 'a' }, { untilMs: 60_000, reason: 'it loops' });
const DATA = {
  act: 'stop',
  at: '1970-01-01T00:00:00Z',
  by: 'ann',
  target: { agent: 'a' },
  until: '1970-01-01T00:01:00Z',
  reason: 'it loops',
};

describe('a stored action', () => {
  it('includes an end time and a reason only if specified', () => {
    const { until, reason, ...bare } = DATA;
    expect([ACT, actionOf(ACT.target)].map(toActionData)).toStrictEqual([DATA, bare]);
  });

  it.each([{ by: undefined }, { reason: 1 }, { at: 'now' }, { at: 0 }])(
    'is ignored if it has %o',
    (change) => {
      expect(parseAction({ ...DATA, ...change })).toBeUndefined();
    },
  );

  it.each(['', 'team=a', 'label:team', 'label:team=a,'])('is ignored if it has the key "%s"', (key) => {
    expect(parseAction({ ...DATA, target: { key } })).toBeUndefined();
  });

  it('is parsed from a list even if other entries are invalid, but not from a value outside a list', () => {
    expect([[null, DATA, 'stop'], DATA].map(parseActions)).toEqual([[ACT], []]);
  });
});

describe('a stored list of stops', () => {
  it('round-trips with its revision and stops', () => {
    const list = { revision: 3, stops: [ACT] };
    expect(JSON.parse(formatStopList(list))).toEqual({ revision: 3, stops: [DATA] });
    expect(parseStopList(formatStopList(list))).toEqual(list);
  });

  it('has revision 0 before the first action', () => {
    expect(formatStopList(NO_STOPS)).toBe('{"revision":0,"stops":[]}');
  });

  it.each([
    '{"revision":1,"sto',
    'null',
    '{"revision":1}',
    '{"revision":"1","stops":[]}',
    '{"revision":1.5,"stops":[]}',
  ])('is not mistaken for an empty list if it contains %s', (text) => {
    expect(parseStopList(text)).toBeUndefined();
  });
});
