import { describe, expect, it } from 'vitest';
import { type Call, UNKNOWN, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { UNSENT } from '../../../core/decide/settlement.ts';
import type { AllowedCall } from '../../../sidecar/call/allowed-call.ts';
import { digestArguments } from '../../../sidecar/call/argument-digest.ts';
import { MATCH_MS, MAX_COUNTED_CALLS } from '../../../sidecar/call/counted-calls.ts';
import { arriving, fromModel, planOf, requestOf } from '../../core/action/tool-calls.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { REPEATABLE, startAdmitting } from '../admitting.ts';

const ONE = {
  name: 'one',
  unit: 'ToolCalls',
  match: { tools: ['send*'] },
  rates: [{ limit: 1, window: '744h' }],
};
const ALONE = { name: 'alone', unit: 'Concurrency', max: 1 };
const ASKED = { ...fromModel('mcp__mail__Send', { to: 'a', body: { x: 1, y: [2] } }), user: 'bob' };
const SAME = arriving('send', { body: { y: [2], x: 1 }, to: 'a' });

/** Creates a governor with these limits, and has it allow the model-requested call `ASKED`. */
function afterAsking(limits: readonly object[] = [ONE, ALONE]) {
  const clock = new VirtualClock();
  const { governor, submit } = startAdmitting(clock);
  governor.apply(planOf({ limits }));
  const start = (call: Call, maxHoldMs = 0) => {
    const state: { allowed?: AllowedCall | undefined } = {};
    const pending = submit([{ ...requestOf(call), hold: { maxHoldMs }, ...REPEATABLE }], (result) => {
      if (result.kind === 'allowed') [state.allowed] = result.allowed;
    });
    return Object.assign(state, { pending });
  };
  const allows = (call: Call): boolean => start(call).allowed !== undefined;
  return { clock, governor, start, allows, asked: start(ASKED).allowed };
}

describe("a tool call already counted in a model's response", () => {
  it.each<[string, Call]>([
    ['with its fields in another order', SAME],
    [
      'at a path, without arguments',
      { ...SAME, kind: 'HTTP', tool: 'v1', toolNames: ['v1', 'send'], args: undefined },
    ],
  ])('is allowed once under an exhausted limit when the agent sends it %s', (_name, call) => {
    const { governor, allows } = afterAsking([ONE]);
    expect(governor.check(requestOf(call)).kind).toBe('allow');
    expect([call, call].map(allows)).toEqual([true, false]);
  });

  it('is also charged to its own tag if the model call had a different tag', () => {
    const { allows } = afterAsking([{ ...ONE, per: ['tag:job'] }]);
    const tagged = { ...SAME, keys: { 'tag:job': 'b' } };
    expect([tagged, tagged].map(allows)).toEqual([true, false]);
  });

  it.each<[string, Call]>([
    ['of another agent', { ...SAME, agent: 'b' }],
    ['of another tool', arriving('send_more', SAME.args)],
    ['with other arguments', arriving('send', { to: 'b' })],
    ['with unreadable arguments', arriving('send', UNREADABLE_ARGS)],
    ['that the model requests again', ASKED],
  ])('does not match a call %s', (_name, call) => {
    expect([call, SAME].map(afterAsking().allows)).toEqual([false, true]);
  });

  it.each(['mail_send_email', 'mcp_my_mail_send_email', 'mail-send_email'])(
    'is matched by its arguments if the model used the prefixed name %s',
    (name) => {
      const { allows } = afterAsking([{ ...ONE, match: { tools: ['*_email'] } }]);
      const same = arriving('send_email', { to: 'a' });
      const calls = [
        fromModel(name, same.args),
        { ...same, args: undefined },
        arriving('end_email', same.args),
        same,
        same,
      ];
      expect(calls.map(allows)).toEqual([true, false, false, true, false]);
    },
  );

  it('expires after ten minutes', () => {
    const { clock, allows } = afterAsking();
    clock.skip(MATCH_MS);
    expect(allows(SAME)).toBe(false);
  });

  it('is evicted after too many newer calls', () => {
    const { governor, allows } = afterAsking();
    for (let n = 0; n < MAX_COUNTED_CALLS; n++)
      governor.countedCalls.remember(fromModel('send', { n }), governor.views.rules);
    expect(allows(SAME)).toBe(false);
  });

  it('is forgotten when its charge is refunded', () => {
    const { asked, allows } = afterAsking([ONE]);
    asked?.abandon();
    expect([SAME, SAME].map(allows)).toEqual([true, false]);
  });

  it('is still subject to other limits, and is not counted again after being denied, held or abandoned', () => {
    const { start, allows } = afterAsking();
    const other = start(arriving('search'));
    expect(allows(SAME)).toBe(false);
    start(SAME, 60_000).pending.abandon();
    const held = start(SAME, 60_000);
    expect(held.pending.isHeld).toBe(true);
    other.allowed?.abandon();
    expect(held.allowed).toBeDefined();
  });

  it('is not counted again after failing to reach its server', () => {
    const { start, allows } = afterAsking();
    start(SAME).allowed?.settle({
      actual: UNSENT,
      outcome: 'upstream-failed',
      status: 502,
      failure: 'UPSTREAM_UNREACHABLE',
      usage: undefined,
      spendMicros: undefined,
      estimated: false,
      estimateError: undefined,
    });
    expect(allows(SAME)).toBe(true);
  });

  it('is charged to the bucket of the upstream that receives it, under a per-upstream limit', () => {
    const { allows } = afterAsking([{ ...ONE, per: ['upstream'] }]);
    expect([SAME, SAME].map(allows)).toEqual([true, false]);
  });

  it.each<[string, Partial<Call>]>([
    ['user', { user: 'alice' }],
    ['user', { user: 'bob', userVerified: true }],
    ['session', { session: 'other' }],
  ])('is charged again if it arrives with a different %s: %o', (part, caller) => {
    const { allows } = afterAsking([{ ...ONE, per: [part] }]);
    const named = { ...SAME, ...caller };
    expect([named, named].map(allows)).toEqual([true, false]);
  });

  it.each<[string, Partial<Call>]>([
    ['user', { user: UNKNOWN }],
    ['session', { session: SAME.pod }],
  ])('is not charged again if it arrives without a %s', (part, caller) => {
    const { allows } = afterAsking([{ ...ONE, per: [part] }]);
    const nameless = { ...SAME, ...caller };
    expect([nameless, nameless, nameless].map(allows)).toEqual([true, true, false]);
  });

  it.each([
    { limits: [ONE], restrictedTools: ['send'] },
    { limits: [{ ...ONE, rates: [{ limit: 0, window: '744h' }] }] },
  ])('is denied if a policy has since forbidden it: %#', (spec) => {
    const { governor, allows } = afterAsking();
    governor.apply(planOf(spec));
    expect(allows(SAME)).toBe(false);
  });
});

it('arguments with different structures have different digests at any depth', () => {
  const deep = JSON.parse(`${'['.repeat(50_000)}${']'.repeat(50_000)}`);
  const shapes = [{ a: 1 }, { a: '1' }, ['a', 1], [[1], 2], [[1, 2]], [1, [2]], deep];
  expect(new Set(shapes.map(digestArguments)).size).toBe(shapes.length);
});

it('a summed amount is counted once if the agent adds a query, and again if it changes the amount', () => {
  const sum = {
    name: 'sum',
    unit: 'ArgumentSum',
    argument: 'amount',
    match: { tools: ['refund'] },
    budget: { limit: 100, period: 'Total' },
  };
  const { governor, submit } = startAdmitting(new VirtualClock());
  governor.apply(planOf({ limits: [sum] }));
  const allows = (call: Call): boolean => {
    let isAllowed = false;
    submit([{ ...requestOf(call), ...REPEATABLE, target: '/refund?api-version=2' }], ({ kind }) => {
      isAllowed = kind === 'allowed';
    });
    return isAllowed;
  };
  expect([30, 60, 5].map((amount) => allows(fromModel('refund', { amount })))).toEqual([true, true, true]);
  const sent = (amount: number) => allows(arriving('refund', { amount, 'api-version': '2' }));
  expect([60, 30, 50].map(sent)).toEqual([true, true, false]);
});
