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
  it('has an end and a reason only where they were given', () => {
    const { until, reason, ...bare } = DATA;
    expect([ACT, actionOf(ACT.target)].map(toActionData)).toStrictEqual([DATA, bare]);
  });

  it.each([{ by: undefined }, { reason: 1 }, { at: 'now' }, { at: 0 }])('with %o is not read', (change) => {
    expect(parseAction({ ...DATA, ...change })).toBeUndefined();
  });

  it.each([
    '',
    'team=a',
    'label:team',
    'label:team=a,',
  ])('with the key "%s" is not read, and so stops nobody', (key) => {
    expect(parseAction({ ...DATA, target: { key } })).toBeUndefined();
  });

  it('is read although its neighbours cannot be, and only from a list', () => {
    expect([[null, DATA, 'stop'], DATA].map(parseActions)).toEqual([[ACT], []]);
  });
});

describe('a stored list of stops', () => {
  it('has its revision and its stops, and is read as it was', () => {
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
  ])('is not taken for an empty one where it says %s', (text) => {
    expect(parseStopList(text)).toBeUndefined();
  });
});
