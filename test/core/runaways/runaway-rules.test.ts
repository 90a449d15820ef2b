import { describe, expect, it } from 'vitest';
import { type HashedCall, MAX_SUBJECTS, RunawayRules } from '../../../core/runaways/runaway-rules.ts';
import { toNote, toSentences } from '../../../core/runaways/runaway-words.ts';
import { fingerprintOf } from '../../../sidecar/protocol/turns/fingerprint.ts';

const CALL: HashedCall = { conversation: 1, target: 1, turn: undefined, lineage: undefined };
const range = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);

function turn(length: number, ...texts: string[]): HashedCall {
  const news = texts.map((text) => fingerprintOf({ call: 'look', text, isFailure: false }));
  return { ...CALL, turn: { length, news } };
}

/** The first letter of each action, or a dot for none. */
function acts(
  calls: readonly HashedCall[],
  { rules = new RunawayRules(), mayStop = true, nowMs = 0 } = {},
): string {
  return calls.map((call) => rules.judge(call, nowMs, mayStop)?.act[0] ?? '.').join('');
}

describe('the no-progress rule', () => {
  const loop = (calls: number): HashedCall[] => range(calls).map((length) => turn(length, 'same'));

  it('warns the agent from the 4th call, holds calls from the 8th, stops the agent at the 16th, then resets', () => {
    expect(acts(loop(21))).toBe('....nnnnhhhhhhhhs...n');
  });

  it('gives half weight to a repeated failure that is reported on a different line', () => {
    const moving = range(33).map((length) => turn(length, `bash: line ${length}: javac: command not found`));
    expect(acts(moving)).toBe(`${'.'.repeat(8)}${'n'.repeat(8)}${'h'.repeat(16)}s`);
  });

  it('adds a note after 16 consecutive failures, even if they differ', () => {
    const failing = range(20).map((length) => turn(length, `Error: ${'x'.repeat(length)}`));
    expect(acts(failing)).toBe(`${'.'.repeat(15)}n....`);
  });

  it('keeps holding calls if it is not allowed to stop the agent', () => {
    expect(acts(loop(19), { mayStop: false })).toBe('....nnnnhhhhhhhhhhh');
  });

  it('adds a note to every 8th call, and does nothing more, when results are similar but not identical', () => {
    const failing = range(25).map((length) => turn(length, `${100 - length} failed`));
    expect(acts(failing)).toBe('........n.......n.......n');
  });

  it('does not tell an agent that it has no new results when the results are similar but not identical', () => {
    const rules = new RunawayRules();
    const verdict = range(9)
      .map((length) => rules.judge(turn(length, `${length} failed`), 0, true))
      .at(-1);
    expect(verdict?.rule === 'nothing_new' && toNote(verdict, 'test')).toBe(
      '8 calls returned results very similar to earlier ones. If that is expected, continue. Otherwise, try a different approach.',
    );
  });

  it('adds a note when a failure recurs between new results, unless the failing call succeeds in between', () => {
    const between = (call: string): HashedCall[] =>
      range(36).map((length) => {
        const news = [fingerprintOf({ call, text: `done ${length}`, isFailure: false })];
        return length % 2 ? { ...CALL, turn: { length, news } } : turn(length, 'Error: red');
      });
    expect(acts(between('edit'))).toBe(`${'.'.repeat(17)}n${'.'.repeat(15)}n..`);
    expect(acts(between('look'))).toBe('.'.repeat(36));
  });

  it('resets its count after a result that is similar but not identical', () => {
    const failing = range(24).map((length) => turn(length, `${Math.ceil(length / 6)} failed`));
    expect(acts(failing)).toMatch(/^[.n]+$/);
  });

  it('resets on one new result among repeated ones', () => {
    expect(acts([...loop(9), turn(10, 'new', 'same'), turn(11, 'same')])).toBe('....nnnnh..');
  });

  it('treats a log that grows between a fixed header and reminder as progress', () => {
    const log = (lines: number): string =>
      `${'head '.repeat(60)}${'-'.repeat(80 * lines)}${' reminder'.repeat(40)}`;
    expect(acts(range(20).map((length) => turn(length, log(length))))).toMatch(/^\.+$/);
  });

  it('remembers 16 results', () => {
    const cycle = (size: number) => range(2 * size).map((at) => turn(at, 'x'.repeat(1 + (at % size))));
    expect([acts(cycle(16)).at(-1), acts(cycle(17)).at(-1)]).toEqual(['s', '.']);
  });

  it('does not count a retried call', () => {
    expect(acts([turn(1, 'same'), ...range(20).map(() => turn(2, 'same'))])).toBe('.'.repeat(21));
  });

  it('reports the time since a retried call was first sent', () => {
    const rules = new RunawayRules();
    acts(loop(9), { rules, nowMs: 1_000 });
    expect(rules.judge(turn(9, 'same'), 31_000, true)).toMatchObject({ act: 'hold', waitedMs: 30_000 });
    expect(rules.judge(turn(10, 'same'), 32_000, true)).toMatchObject({ act: 'hold', waitedMs: 0 });
  });

  it('does not treat sequential or concurrent runs of one task as a loop', () => {
    const run = range(12).map((length) => turn(length, 'x'.repeat(length)));
    expect(acts([...run, ...run, ...run])).toMatch(/^\.+$/);
    expect(acts(run.flatMap((call) => range(20).map(() => call)))).toMatch(/^\.+$/);
  });

  it("keeps a conversation's count until other conversations evict that conversation", () => {
    const actBehind = (others: number): string => {
      const between = range(others).map((at) => ({ ...turn(1, 'title'), conversation: at + 1 }));
      return acts([...loop(8), ...between, turn(9, 'same')]).slice(-1);
    };
    expect([actBehind(MAX_SUBJECTS), actBehind(2 * MAX_SUBJECTS)]).toEqual(['h', '.']);
  });
});

describe('retry storm detection', () => {
  function fail(
    rules: RunawayRules,
    timesMs: readonly number[],
    status = 429,
    retryAfterMs?: number,
  ): RunawayRules {
    for (const atMs of timesMs) rules.recordResponse(CALL, status, retryAfterMs, atMs);
    return rules;
  }
  const pauseAt = (rules: RunawayRules, nowMs: number, call = CALL): number => {
    const verdict = rules.judge(call, nowMs, true);
    return verdict?.rule === 'hammering' ? verdict.forMs : 0;
  };

  it.each([
    [429, undefined, 30_000],
    [500, 5_000, 5_000],
    [529, 86_400_000, 600_000],
    [400, undefined, 0],
  ])('pauses after ten %i responses (requested wait: %s) for %i ms', (status, retryAfterMs, pauseMs) => {
    expect(pauseAt(fail(new RunawayRules(), range(10), status, retryAfterMs), 10)).toBe(pauseMs);
  });

  it('requires ten errors within a minute', () => {
    const pauseAfter = (lastMs: number): number =>
      pauseAt(fail(new RunawayRules(), [...range(9), lastMs]), lastMs);
    expect([pauseAfter(60_001), pauseAfter(60_002)]).toEqual([30_000, 0]);
  });

  it('requires ten consecutive errors and does not affect other models', () => {
    const rules = fail(fail(fail(new RunawayRules(), range(9)), [10], 200), range(9));
    expect(pauseAt(rules, 10)).toBe(0);
    expect(pauseAt(fail(rules, [10]), 10, { ...CALL, target: 2 })).toBe(0);
    expect(pauseAt(rules, 10)).toBe(30_000);
  });

  it('lets one call through after each pause, until the client has been idle for a minute', () => {
    const rules = fail(new RunawayRules(), range(10));
    for (const atMs of [30_010, 60_010, 90_010]) {
      expect(pauseAt(fail(rules, [atMs - 1]), atMs)).toBe(0);
      expect(pauseAt(fail(rules, [atMs]), atMs)).toBe(30_000);
    }
    expect(pauseAt(fail(rules, [180_011]), 180_011)).toBe(0);
  });
});

describe('subagent explosion detection', () => {
  const FAMILY = 99;
  const of = (agent: number, parent = 0): HashedCall => ({
    ...CALL,
    lineage: { family: FAMILY, agent, parent },
  });
  const nested = (agents: number): HashedCall[] => range(agents).map((at) => of(100 + at, 1));

  it('holds nested and new agents for ten minutes, and no others', () => {
    const how = { rules: new RunawayRules(), mayStop: false };
    expect(acts([of(1), ...nested(8)], how)).toBe('........h');
    expect(acts([CALL, of(1), of(101, 1), of(2)], { ...how, nowMs: 599_999 })).toBe('..hh');
    expect(acts([of(101, 1), of(2)], { ...how, nowMs: 600_000 })).toBe('..');
  });

  it('quarantines nested and new agents, then resets its count', () => {
    const rules = new RunawayRules();
    expect(acts([of(1), ...nested(8)], { rules })).toBe('........s');
    const isMeant = (call: HashedCall): boolean => rules.subjectsOf(call).includes(FAMILY);
    expect([CALL, of(1), of(101, 1), of(2)].map(isMeant)).toEqual([false, false, true, true]);
    expect(acts(nested(9), { rules })).toBe('.........');
  });

  it('forgets agents that began more than ten minutes ago', () => {
    const rules = new RunawayRules();
    acts([of(1), ...nested(7), ...range(31).map((at) => of(1 + at))], { rules });
    expect(acts([of(200, 1)], { rules, nowMs: 600_001 })).toBe('.');
  });

  it.each([
    [
      'stop',
      true,
      true,
      'Subagents of a started 8 agents in 10 minutes. They were stopped, and new agents are denied until T: to resume, run `R`.',
    ],
    [
      'stop',
      false,
      true,
      'a started 8 agents in 10 minutes. New agents are denied until T: to resume, run `R`.',
    ],
    [
      'hold',
      true,
      true,
      'Subagents of a started 8 agents in 10 minutes. Each call from these agents and new ones waits a minute until T.',
    ],
    [
      'hold',
      false,
      false,
      'a started 8 agents in 10 minutes. With Throttle each call from new agents would wait a minute until T.',
    ],
  ] as const)(
    'describes the action taken (action: %s, nested: %s, enforced: %s)',
    (act, isNested, isEnforced, said) => {
      const verdict = {
        rule: 'explosion',
        act,
        subject: 1,
        isFirst: true,
        forMs: 600_000,
        agents: 8,
        isNested,
      } as const;
      expect(toSentences(verdict, { agent: 'a', wallMs: 0, isEnforced, resume: 'R' })).toBe(
        said.replace(' T:', ' 1970-01-01T00:10:00Z:').replace(' T.', ' 1970-01-01T00:10:00Z.'),
      );
    },
  );
});
