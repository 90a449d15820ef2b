import { describe, expect, it } from 'vitest';
import {
  AgentRoster,
  MAX_AGENTS_OF_MEMBER,
  MAX_UNLISTED_AGENTS,
} from '../../../sidecar/identity/agent-roster.ts';

describe('a roster with an allowlist', () => {
  it('accepts only listed agent names, regardless of the length of the list', () => {
    const names = Array.from({ length: 2 * MAX_UNLISTED_AGENTS }, (_, i) => `a${i}`);
    const roster = new AgentRoster(new Set(names));
    for (const name of names) {
      expect(roster.problemOf(name)).toBeUndefined();
      roster.register(name);
    }
    expect(roster.problemOf('b')).toContain('--agents');
  });
});

describe('a roster without an allowlist', () => {
  it('rejects new agent names at capacity, and still accepts registered ones', () => {
    const roster = new AgentRoster(undefined);
    for (let i = 0; i < MAX_UNLISTED_AGENTS; i++) {
      expect(roster.problemOf(`a${i}`)).toBeUndefined();
      roster.register(`a${i}`);
    }
    expect(roster.problemOf('one-more')).toContain('--agents');
    expect(roster.problemOf('a0')).toBeUndefined();
  });

  it('does not register a name on lookup', () => {
    const roster = new AgentRoster(undefined);
    for (let i = 0; i < 2 * MAX_UNLISTED_AGENTS; i++) expect(roster.problemOf(`a${i}`)).toBeUndefined();
  });
});

describe("a gateway's roster", () => {
  const accepts = (roster: AgentRoster, user: string, agent: string): boolean =>
    (roster.registerFor(user, agent) ?? roster.problemOf(agent)) === undefined;
  const invent = (roster: AgentRoster, user: string): number =>
    Array.from({ length: 100 }).filter((_, at) => accepts(roster, user, `${user}-${at}`)).length;

  it('gives each user the same number of names, however many the others have invented', () => {
    const roster = new AgentRoster(undefined);
    const counts = Array.from({ length: 200 }, (_, at) => invent(roster, `user-${at}`));
    expect(new Set(counts)).toEqual(new Set([MAX_AGENTS_OF_MEMBER]));
    expect(accepts(roster, 'user-0', 'user-0-0')).toBe(true);
  });

  it('reports each name that it rejects for lack of room', () => {
    const roster = new AgentRoster(undefined);
    let reports = 0;
    roster.onFull = () => reports++;
    invent(roster, 'ann');
    for (let at = 0; at < MAX_UNLISTED_AGENTS; at++) roster.register(`local-${at}`);
    roster.problemOf('one-more');
    expect(reports).toBe(100 - MAX_AGENTS_OF_MEMBER + 1);
  });

  it('accepts a name from a user even if local programs have used up theirs', () => {
    const roster = new AgentRoster(undefined);
    for (let at = 0; at < MAX_UNLISTED_AGENTS; at++) roster.register(`local-${at}`);
    expect(accepts(roster, 'ann', 'coder')).toBe(true);
  });
});
