import { describe, expect, it } from 'vitest';
import type { AgentActivity, LimitedDecision } from '../../../core/page/agent-activity.ts';
import { toActivityText } from '../../../lib/wire/activity-message.ts';
import { ActivityBoard } from '../../../operator/page/activity-board.ts';

const STREAM = {};

const denial = (atMs: number, policy = 'team/day'): LimitedDecision => ({
  id: `d${atMs}`,
  atMs,
  outcome: 'deny',
  user: 'ann',
  session: 's',
  subject: 'gpt-5',
  reason: 'BUDGET_EXHAUSTED',
  waitMs: 5,
  policy,
  limit: 'usd',
  detail: '',
});

const textOf = (...agents: Partial<AgentActivity>[]): string =>
  toActivityText(
    agents.map((given) => ({
      namespace: 'claimed',
      agent: 'coder',
      lastAllowedMs: 1,
      openCalls: 2,
      heldCalls: 1,
      decisions: [],
      ...given,
    })),
    50,
  );

describe('the agents tracked by a replica', () => {
  it("are aggregated across their sidecars, in the sidecars' namespace", () => {
    const board = new ActivityBoard();
    board.post({ instance: '1', namespace: 'team' }, STREAM, textOf({ decisions: [denial(3), denial(1)] }));
    board.post(
      { instance: '2', namespace: 'team' },
      STREAM,
      textOf({ lastAllowedMs: 9, decisions: [denial(2)] }),
    );
    board.post({ instance: '3', namespace: 'other' }, STREAM, textOf({}));
    expect(board.agents).toMatchObject([
      {
        namespace: 'team',
        lastAllowedMs: 9,
        openCalls: 4,
        heldCalls: 2,
        decisions: [3, 2, 1].map((atMs) => denial(atMs)),
      },
      { namespace: 'other', openCalls: 2 },
    ]);
  });

  it('are removed when their reporting stream closes, not when an earlier one does', () => {
    const board = new ActivityBoard();
    board.post({ instance: '1', namespace: 'team' }, STREAM, textOf({}));
    board.ended('1', {});
    expect(board.agents).toHaveLength(1);
    board.ended('1', STREAM);
    expect([board.agents, board.has('1')]).toEqual([[], false]);
  });

  it("exclude decisions that are unreadable or name another namespace's policy", () => {
    const board = new ActivityBoard();
    const decisions = [denial(4, 'other/day'), denial(3, '/cluster'), denial(-2), denial(1, '')];
    board.post({ instance: '1', namespace: 'team' }, STREAM, textOf({ decisions }));
    expect(board.agents[0]?.decisions.map(({ atMs }) => atMs)).toEqual([3, 1]);
    expect(() => board.post({ instance: '1', namespace: 'team' }, STREAM, '[1]')).toThrow(
      'agents has an invalid entry',
    );
  });

  it('use bounded memory, of which one namespace gets at most half', () => {
    const board = new ActivityBoard(100_000);
    const decisions = Array.from({ length: 50 }, (_, at) => denial(at));
    for (let at = 0; at < 500; at++)
      board.post(
        { instance: `f${at}`, namespace: 'flood' },
        STREAM,
        textOf({ agent: `a${at}`, decisions: decisions.map((each) => ({ ...each, policy: '' })) }),
      );
    expect(JSON.stringify(board.agents).length).toBeLessThan(50_000);
    board.post({ instance: '1', namespace: 'team' }, STREAM, textOf({ decisions }));
    expect(board.agents.at(-1)).toMatchObject({ namespace: 'team', decisions: [denial(0)] });
  });

  it("are limited to the most recent callers if a sidecar's list exceeds one message", () => {
    const board = new ActivityBoard();
    const all = Array.from({ length: 1_500 }, (_, at) => ({
      agent: String(at).padEnd(256, '.'),
      lastAllowedMs: at,
    }));
    board.post({ instance: '1', namespace: 'team' }, STREAM, textOf(...all));
    expect(board.agents[0]?.lastAllowedMs).toBe(1_499);
  });
});
