import { describe, expect, it } from 'vitest';
import { AgentRoster, MAX_UNLISTED_AGENTS } from '../../../sidecar/identity/agent-roster.ts';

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
