import { expect, it } from 'vitest';
import type { StopAction } from '../../../core/stops/stop-action.ts';
import { authorizeStop } from '../../../lib/admin/rights.ts';
import { MAX_STOPS } from '../../../operator/stops/stop-register.ts';
import { actionOf } from '../../core/stops/actions.ts';

it('namespace admins cannot exhaust the capacity for cluster-wide stops', () => {
  const stops: StopAction[] = [];
  const inOwn = (at: number, fields: Partial<StopAction> = {}): StopAction =>
    authorizeStop(new Set([`team-${at}`]), actionOf({ namespace: `team-${at}` }, fields), stops);
  expect(() => {
    while (stops.length < MAX_STOPS) stops.push(inOwn(stops.length));
  }).toThrow('ask a cluster administrator');
  expect(MAX_STOPS - stops.length).toBe(64);
  expect(inOwn(0, { reason: 'a new one' }).reason).toBe('a new one');
  expect(inOwn(0, { kind: 'resume' }).kind).toBe('resume');
  expect(authorizeStop('all', actionOf({ namespace: 'other' }), stops).kind).toBe('stop');
});
