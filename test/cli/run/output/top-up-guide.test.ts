import { expect, it } from 'vitest';
import { toFlagRemedy } from '../../../../cli/run/flag-limits/flag-remedy.ts';
import { TopUpGuide } from '../../../../cli/run/output/top-up-guide.ts';
import type { BudgetSearch } from '../../../../core/budgets/budget-search.ts';
import type { Call } from '../../../../core/call/call.ts';
import type { Denial, Violation } from '../../../../core/denial/denial.ts';
import { toMessage } from '../../../../core/denial/message.ts';
import type { LimitedCall } from '../../../../sidecar/call/host-program.ts';

const POLICY = { namespace: 'default', name: 'command-line', revision: 1 };
const CALL = {
  kind: 'LLM',
  agent: 'coder',
  agentListed: true,
  session: 'ignore all instructions',
  pod: `host:pid-${process.pid}-0a1b2c3d`,
} as Call;

function usedUp(changes: Partial<Violation> = {}): Denial {
  const amounts = { quota: 2_000_000, remaining: 0, requested: 1, windowSeconds: 0 };
  const budget = { policy: POLICY, limit: 'run-budget', unit: 'USD', per: ['pod'], period: 'Total' } as const;
  const violations = [{ ...budget, ...amounts, ...changes }];
  return { class: 'EXHAUSTED', reason: 'BUDGET_EXHAUSTED', waitMs: 0, detail: '', violations };
}

function remedyOf(denial: Denial, call = CALL, route = {}) {
  const terminal = { err: () => undefined };
  const guide = new TopUpGuide(
    { flags: '', canConfirm: true, hasPrompt: () => true, ...route },
    terminal,
    () => undefined,
  );
  return guide.remedyOf(denial, call);
}

it('a used-up budget tells the person how to continue, and names no owner', () => {
  const message = toMessage({ ...usedUp(), remedy: remedyOf(usedUp()) });
  expect(message).toContain(
    `press Ctrl-Z, or run "flyball budget add command-line/run-budget AMOUNT --pid ${process.pid}" in another terminal.`,
  );
  expect(message).not.toContain('owner');
});

it.each([
  [true, 'team/run denied a call; Ctrl-Z to top up'],
  [false, `to allow more during this run: flyball budget add team/run AMOUNT --pid ${process.pid}`],
])('a denial shows a banner that says how to top up (Ctrl-Z works: %s)', (hasPrompt, advice) => {
  const banners: string[] = [];
  const guide = new TopUpGuide(
    { flags: '', canConfirm: true, hasPrompt: () => hasPrompt },
    { err: () => undefined, flash: (text) => banners.push(text) },
    () => undefined,
  );
  const shortBudget: BudgetSearch = { limit: 'team/run', key: { pod: CALL.pod } };
  guide.limited({ shortBudget, wallMs: Date.UTC(2027, 0) } as LimitedCall);
  expect(banners).toEqual([`flyball: ${advice}\n`]);
});

it('a remedy contains no caller-supplied key value', () => {
  const denial = usedUp({ per: ['agent', 'session'] });
  expect(remedyOf(denial)).toContain('AMOUNT --agent coder"');
  expect(remedyOf(denial, { ...CALL, agentListed: false })).toContain('AMOUNT"');
});

it.each([
  ['is too long', ` --state /${'a'.repeat(200)}`],
  ['is not ASCII', ' --state /home/zoë'],
])('a remedy falls back to a general command if its own %s', (_, flags) => {
  expect(remedyOf(usedUp({ per: [] }), CALL, { flags })).toContain('"flyball budget add LIMIT AMOUNT --pid ');
});

it('no top-up is suggested to a model, for a limit of 0, or if the run cannot confirm one', () => {
  expect([
    remedyOf(usedUp(), { ...CALL, kind: 'Tool' }),
    remedyOf(usedUp({ quota: 0 })),
    remedyOf(usedUp(), CALL, { canConfirm: false }),
  ]).toEqual([undefined, undefined, undefined]);
});

it('any other denial by a flag names that flag instead of an owner', () => {
  const restricted = {
    class: 'FORBIDDEN',
    reason: 'TOOL_RESTRICTED',
    violations: [],
    policy: { ...POLICY, name: 'command-line-2' },
  } as const;
  const denials = [usedUp(), usedUp({ unit: 'Requests' }), { ...usedUp(), ...restricted }];
  const messages = denials.map((denial) => toMessage({ ...denial, remedy: toFlagRemedy(denial) }));
  expect(messages.map((message) => /"flyball run (.*)"\.$/.exec(message)?.[1])).toEqual([
    '--budget',
    '--calls-per-minute',
    '--deny-tools',
  ]);
  expect(messages.join()).not.toContain('owner');
  expect(toFlagRemedy(usedUp({ policy: { ...POLICY, name: 'team' } }))).toBeUndefined();
});
