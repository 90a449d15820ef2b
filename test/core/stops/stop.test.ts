import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { toMessage } from '../../../core/denial/message.ts';
import { parsePolicy } from '../../../core/policy/parse.ts';
import type { StopTarget } from '../../../core/policy/stop-rule.ts';
import { denyStopped, findStop } from '../../../core/stops/stop.ts';
import {
  activeAt,
  applyAction,
  hasEffect,
  parseAction,
  parseActions,
  type StopAction,
  toActionData,
} from '../../../core/stops/stop-action.ts';
import { arriving, policyWith } from '../action/tool-calls.ts';
import { problemsOf, withSpec } from '../policy/policies.ts';
import { createCall } from '../sample-rules.ts';
import { actionOf } from './actions.ts';

const CALL = createCall({ tenant: 'team-a', agent: 'coder', user: 'ann', session: 's1' });

describe('a stop', () => {
  it.each<[StopTarget, boolean]>([
    [{}, true],
    [{ namespace: 'team-*', agent: 'coder', user: 'ann', session: 's1' }, true],
    [{ namespace: 'team-b' }, false],
    [{ agent: 'code' }, false],
    [{ agent: 'coder', user: 'bob' }, false],
    [{ session: 's2' }, false],
    [{ tool: '*' }, false],
  ])('with the target %o applies to a model call: %s', (target, holds) => {
    expect(findStop([actionOf(target)], CALL, 0) !== undefined).toBe(holds);
  });

  it.each([
    ['label:team=res*', true],
    ['label:team=research,tag:job=unknown', true],
    ['label:team=research,tag:job=*', false],
    ['label:team=sales', false],
    ['claim:team=unknown', false],
  ])('on the key %s applies to an untagged call from the research team: %s', (key, holds) => {
    const call = { ...CALL, keys: { 'label:team': 'research', 'tag:job': 'unknown' } };
    expect(findStop([actionOf({ key })], call, 0) !== undefined).toBe(holds);
  });

  it("on a tool matches any of the tool's names", () => {
    const calls = ['Send_Email', 'mcp__mail__send_email', 'send_fax'].map((name) => arriving(name));
    const stops = [actionOf({ tool: 'send_email' })];
    expect(calls.map((call) => findStop(stops, call, 0) !== undefined)).toEqual([true, true, false]);
  });

  it('expires at its end time, and the longest-lasting stop is reported when several apply', () => {
    const stops = [1_000, 3_000, 2_000].map((untilMs) => actionOf({}, { untilMs }));
    expect([0, 2_999, 3_000].map((now) => findStop(stops, CALL, now)?.untilMs)).toEqual([
      3_000,
      3_000,
      undefined,
    ]);
  });

  it('produces a denial with its author, end time, reason and whether the call ran', () => {
    const stop = actionOf({}, { untilMs: Date.UTC(2027, 0, 31, 18), reason: 'it loops' });
    expect(toMessage(denyStopped(stop, 'STOPPED'))).toBe(
      'Stopped by ann until 2027-01-31T18:00:00Z: it loops. The call was not executed. Do not repeat it while the stop is active: report the stop.',
    );
    expect(toMessage(denyStopped(stop, 'INTERRUPTED'))).toContain('may have executed');
  });
});

describe('stop actions', () => {
  const targets: StopTarget[] = [{}, { agent: 'a' }, { agent: 'a', user: 'u' }, { user: 'a' }];
  const drawn = fc.record({
    target: fc.constantFrom(...targets),
    kind: fc.constantFrom('stop' as const, 'resume' as const),
    lastsMs: fc.constantFrom(1_000, 4_000, Number.POSITIVE_INFINITY),
  });

  it("keep each target's latest stop unless it was lifted or has expired", async () => {
    await fc.assert(
      fc.property(fc.array(drawn), (all) => {
        const last = new Map<StopTarget, StopAction>();
        let stops: StopAction[] = [];
        all.forEach(({ target, kind, lastsMs }, second) => {
          const atMs = second * 1_000;
          const act = actionOf(target, { kind, atMs, untilMs: atMs + lastsMs });
          expect(hasEffect(stops, act)).toBe(kind === 'stop' || (last.get(target)?.untilMs ?? 0) > atMs);
          expect(parseAction(JSON.parse(JSON.stringify(toActionData(act))))).toEqual(act);
          stops = applyAction(stops, act);
          last.delete(target);
          if (kind === 'stop') last.set(target, act);
          expect(stops).toEqual(activeAt([...last.values()], atMs));
        });
      }),
    );
  });

  it('do not end other stops early after a round trip through storage', () => {
    const timed = actionOf({ agent: 'a' }, { untilMs: 5_000 });
    const stored = parseActions([toActionData(actionOf({ agent: 'b' }, { atMs: 4_001 }))]);
    expect(stored.reduce(applyAction, [timed])).toContain(timed);
  });

  it.each([
    { target: { pod: 'p' } },
    { target: { agent: 1 } },
    { target: [] },
    { until: 'soon' },
    { act: 'pause' },
  ])('are ignored if they have %o', (change) => {
    expect(parseAction({ ...toActionData(actionOf({})), ...change })).toBeUndefined();
  });
});

describe('stops defined in a policy', () => {
  it('are parsed with their end time and may be empty', () => {
    const stops = [{ allCalls: true, until: '2027-01-01T01:00:00+01:00', reason: 'x' }, { agent: 'a' }];
    expect(policyWith({ stops }).stops).toEqual([
      { target: {}, untilMs: Date.UTC(2027, 0), reason: 'x' },
      { target: { agent: 'a' }, untilMs: Number.POSITIVE_INFINITY, reason: '' },
    ]);
    expect(policyWith({ stops: [] }).stops).toEqual([]);
  });

  it.each([
    [{ stops: [{ reason: 'x' }] }, 'spec.stops[0]', 'has no target'],
    [{ stops: [{ allCalls: false }] }, 'spec.stops[0]', 'has no target'],
    [{ stops: [{ allCalls: true, agent: 'a' }] }, 'spec.stops[0].allCalls', 'remove it'],
    [{ stops: [{ agent: 'a', until: '2027-02-30T00:00:00Z' }] }, 'spec.stops[0].until', 'with a time zone'],
    [{ stops: [{ agent: 'a', until: '2027-01-31T18:00:00' }] }, 'spec.stops[0].until', 'with a time zone'],
    [{ stops: [{ agent: 'a' }], mode: 'Shadow' }, 'spec.stops', 'mode Enforce'],
  ])('are rejected when written as %j', (spec, path, says) => {
    expect(problemsOf(parsePolicy(withSpec(spec)))).toMatchObject([
      { path, message: expect.stringContaining(says) },
    ]);
  });
});
