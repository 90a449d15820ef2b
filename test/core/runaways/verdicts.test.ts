import { describe, expect, it } from 'vitest';
import type { NewItem } from '../../../core/runaways/conversation.ts';
import { Ladder } from '../../../core/runaways/ladder.ts';
import { RecentTable } from '../../../core/runaways/recent-table.ts';
import type { Move } from '../../../core/runaways/repetition.ts';
import { type HashedCall, RunawayRules } from '../../../core/runaways/runaway-rules.ts';
import { toFinding } from '../../../core/runaways/runaway-words.ts';

const CALL: HashedCall = { conversation: 1, target: 1, turn: undefined, lineage: undefined };
const FAMILY = 99;
const range = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);

/** A turn that has the same result each time, unless `change` overrides it. */
function turn(length: number, change: Partial<NewItem> = {}): HashedCall {
  return {
    ...CALL,
    turn: { length, news: [{ call: 7, same: 5, alike: 6, failure: 0, wording: 0, lines: 0, ...change }] },
  };
}

const by = (agent: number, call = CALL): HashedCall => ({
  ...call,
  lineage: { family: FAMILY, agent, parent: 0 },
});

/** The first letter of each action, capitalized if a notice is sent, or a dot for none. */
function acts(rules: RunawayRules, calls: readonly HashedCall[], nowMs = 0, mayStop = true): string {
  const verdicts = calls.map((call) => rules.judge(call, nowMs, mayStop));
  return verdicts.map((each) => (each?.isFirst ? each.act.toUpperCase() : each?.act)?.[0] ?? '.').join('');
}

const loop = (calls: number): HashedCall[] => range(calls).map((length) => turn(length));
const agents = (count: number): HashedCall[] => range(count).map((agent) => by(agent));

describe('a loop with new results', () => {
  const IDLE: Move = { kind: 'idle', message: 1, isLong: false };
  const moved = (length: number, move: Move): HashedCall => ({ ...CALL, turn: { length, news: [], move } });
  const idling = (lengths: number[]): HashedCall[] => lengths.map((length) => moved(length, IDLE));

  it('is reported once, and its new calls are not held', () => {
    const calls = range(25).map((at) => moved(at, { kind: 'call', call: at % 6 ? 0 : at, result: 0 }));
    expect(acts(new RunawayRules(), calls)).toBe('............Hhhhh.hhhhh.h');
  });

  it('does not count retries, and holds the retry of a held call', () => {
    expect(acts(new RunawayRules(), idling([1, 1, ...range(8), 8]))).toBe('.........Hh');
  });

  it('ends with a new run of the same task', () => {
    expect(acts(new RunawayRules(), idling([...range(8), ...range(9)]))).toBe('.......H........H');
  });

  it('restarts its count after a stop', () => {
    const calls = loop(26).map((call) => ({ ...call, turn: call.turn && { ...call.turn, move: IDLE } }));
    expect(acts(new RunawayRules(), calls)).toBe('....nnnHhhhhhhhhS...nnnnHh');
  });
});

describe('a loop', () => {
  it('is reported when first held and when stopped, and a later loop is reported again', () => {
    expect(acts(new RunawayRules(), loop(26))).toBe('....nnnnHhhhhhhhS...nnnnHh');
  });

  it('reports its calls and their cost, excluding calls that made progress', () => {
    const rules = new RunawayRules();
    rules.spent(CALL, 1);
    for (const call of loop(16)) {
      rules.judge(call, 0, true);
      rules.spent(call, 100_000);
    }
    const verdict = rules.judge(turn(17), 0, true);
    expect(verdict).toMatchObject({ rule: 'nothing_new', subject: 1, calls: 16, spentMicros: 1_500_000 });
    expect(verdict && toFinding(verdict, 'a')).toBe('a made no progress in 16 calls, which cost $1.50');
  });

  it('is quarantined per conversation', () => {
    expect(new RunawayRules().subjectsOf(CALL)).toEqual([CALL.conversation]);
  });

  it('is not detected if calls add no result or message', () => {
    const calls = range(5).map((length) => ({ ...CALL, turn: { length, news: [] } }));
    expect(acts(new RunawayRules(), calls)).toBe('.....');
  });

  it.each<[string, (at: number) => Partial<NewItem>, string]>([
    ['the same failure, reworded', (at) => ({ failure: 9, wording: at }), '....nn'],
    ['the same failure for other items', () => ({ failure: 9, wording: 1 }), '......'],
    ['different failures', (at) => ({ failure: at, wording: at }), '......'],
    ['no failure', (at) => ({ wording: at }), '......'],
  ])(
    'is detected among different calls only if they fail with the same error in different wording: %s',
    (_, change, letters) => {
      const calls = range(6).map((at) => turn(at, { same: at, ...change(at) }));
      expect(acts(new RunawayRules(), calls)).toBe(letters);
    },
  );

  it('is detected when a repeated result appears among similar ones', () => {
    const calls = [8, 5, 9, 5, 5, 5, 5].map((same, at) => turn(at + 1, { same }));
    expect(acts(new RunawayRules(), calls)).toBe('......n');
  });
});

describe('a retry storm', () => {
  function fail(rules: RunawayRules, count: number, nowMs: number): RunawayRules {
    for (let i = 0; i < count; i++) rules.recordResponse(CALL, 429, undefined, nowMs);
    return rules;
  }

  it('is reported once, and again only after a quiet minute', () => {
    const rules = fail(new RunawayRules(), 10, 0);
    expect(acts(rules, [CALL, CALL])).toBe('Dd');
    expect(acts(rules, [CALL], 30_000)).toBe('.');
    expect(acts(fail(rules, 1, 90_000), [CALL], 90_000)).toBe('d');
    expect(acts(fail(rules, 10, 180_001), [CALL], 180_001)).toBe('D');
  });
});

describe('a subagent explosion', () => {
  const EXPLOSION = { rule: 'explosion', subject: FAMILY, agents: 40, isNested: false };

  it.each([
    [600_000, { ...EXPLOSION, act: 'stop', isFirst: true, forMs: 600_000 }],
    [600_001, undefined],
  ])('is detected only if the 40th agent starts within ten minutes (after %i ms)', (afterMs, verdict) => {
    const rules = new RunawayRules();
    expect(acts(rules, agents(39), 1_000)).toBe('.'.repeat(39));
    expect(rules.judge(by(40), 1_000 + afterMs, true)).toEqual(verdict);
  });

  it('is reported once, and its hold is not extended by later agents', () => {
    const rules = new RunawayRules();
    expect(acts(rules, agents(41), 0, false).slice(-3)).toBe('.Hh');
    expect(acts(rules, agents(80).slice(41), 1_000, false)).toBe('h'.repeat(39));
    const verdict = { ...EXPLOSION, act: 'hold', isFirst: false, forMs: 599_000 };
    expect(rules.judge(by(40), 1_000, false)).toEqual(verdict);
  });

  it('that holds calls takes precedence over a loop warning, but not over a loop hold', () => {
    const rules = new RunawayRules();
    acts(rules, agents(40), 0, false);
    const met = loop(9).map((call) => rules.judge(by(40, call), 0, false)?.rule);
    expect(met).toEqual([...Array(8).fill('explosion'), 'nothing_new']);
  });

  it('that stops the agent takes precedence over a loop hold', () => {
    const rules = new RunawayRules();
    acts(rules, [...agents(39), ...loop(9)]);
    expect(rules.judge(by(40, turn(10)), 0, true)).toMatchObject({ rule: 'explosion', act: 'stop' });
  });
});

describe('a retry delay sent to a client', () => {
  const withWaits = (...waitsMs: number[]): Ladder => {
    const ladder = new Ladder();
    for (const waitMs of waitsMs) ladder.denied(1, waitMs, 0);
    return ladder;
  };
  const actAt = (ladder: Ladder, nowMs: number) => ladder.judge(1, nowMs, 1, true)?.act;

  it('is tracked until 5 s after the latest retry time', () => {
    expect([24_999, 25_000].map((nowMs) => withWaits(20_000, 10_000).isIdle(nowMs))).toEqual([false, true]);
  });

  it('counts as honoured if the retry is 100 ms early', () => {
    expect([9_899, 9_900].map((nowMs) => actAt(withWaits(10_000), nowMs))).toEqual(['hold', undefined]);
  });

  it('lets one call through within 5 s after the retry time', () => {
    const ladder = withWaits(10_000, 60_000);
    expect([actAt(ladder, 15_000), actAt(ladder, 15_000)]).toEqual([undefined, 'hold']);
    expect(actAt(withWaits(10_000, 60_000), 15_001)).toBe('hold');
  });

  it('is reported as ignored only on the first denial', () => {
    const ladder = withWaits(60_000);
    const areFirst = range(6).map((nowMs) => ladder.judge(1, nowMs, 1, true)?.isFirst);
    expect(areFirst).toEqual([false, false, false, false, true, false]);
  });

  it('is unaffected by releasing an unknown call', () => {
    const ladder = withWaits(60_000);
    ladder.released(2);
    expect(actAt(ladder, 0)).toBe('hold');
  });
});

it('the recent-key table can delete older keys, and lookup misses evict nothing', () => {
  const table = new RecentTable<string>(2);
  for (const key of range(3)) table.set(key, 'kept');
  table.delete(1);
  expect([1, 4, 5, 6, 7, 2].map((key) => table.get(key) ?? '').join()).toBe(',,,,,kept');
});
