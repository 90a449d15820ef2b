import { expect, it } from 'vitest';
import type { Call } from '../../../core/call/call.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { REMEMBERED_SESSIONS, SessionBounds } from '../../../core/decide/session-bounds.ts';
import type { SessionRule } from '../../../core/policy/plan.ts';
import { createCall } from '../sample-rules.ts';
import { planned } from './planned-sessions.ts';

function boundsOf(sessions: string) {
  const bounds = new SessionBounds();
  let rules: readonly SessionRule[] = [];
  const apply = (given: string): void => {
    rules = planned(`{sessions: ${given}}`).sessions ?? [];
  };
  apply(sessions);
  const call = (wallMs: number, given: Partial<Call> = {}): string | undefined => {
    bounds.begin(createCall(given), wallMs);
    return bounds.denialOf(createCall(given), rules, 'Enforce', wallMs)?.reason;
  };
  return { apply, call };
}

it('denies only the session whose first call is older than maxAge', () => {
  const { call } = boundsOf('{maxAge: 1h}');
  expect([call(5), call(HOUR_MS + 4), call(HOUR_MS + 5)]).toEqual([undefined, undefined, 'SESSION_TOO_OLD']);
  for (const other of [{ session: 't' }, { agent: 'b' }, { user: 'ann', userVerified: true }])
    expect(call(2 * HOUR_MS, other)).toBeUndefined();
  expect(call(2 * HOUR_MS, { user: 'only said' })).toBe('SESSION_TOO_OLD');
});

it('allows tool calls in the response to a call that is already running', () => {
  const { call } = boundsOf('{maxAge: 1h}');
  call(0);
  expect(call(HOUR_MS, { isFromModel: true })).toBeUndefined();
});

it('keeps the age of a session when the policy changes', () => {
  const { call, apply } = boundsOf('{maxAge: 1h}');
  call(0);
  apply('{maxAge: 2h}');
  expect([call(HOUR_MS), call(2 * HOUR_MS)]).toEqual([undefined, 'SESSION_TOO_OLD']);
});

it('evicts a session only after many other sessions have made more recent calls', () => {
  const { call } = boundsOf('{maxAge: 1h}');
  const others = (count: number, name: string): void => {
    for (let i = 0; i < count; i++) call(0, { session: `${name}${i}` });
  };
  call(0);
  for (const name of ['a', 'b', 'c']) {
    others(REMEMBERED_SESSIONS - 1, name);
    expect(call(HOUR_MS)).toBe('SESSION_TOO_OLD');
  }
  others(2 * REMEMBERED_SESSIONS, 'd');
  expect(call(HOUR_MS)).toBeUndefined();
});

it("states a session's age in hours and minutes", () => {
  const bounds = new SessionBounds();
  const rules = planned('{sessions: {maxAge: 8h}}').sessions ?? [];
  bounds.begin(createCall({}), 0);
  expect(bounds.denialOf(createCall({}), rules, 'Enforce', 9.5 * HOUR_MS)?.detail).toContain(
    'allows a session to last 8 h, and this one began 9 h 30 min ago.',
  );
});
