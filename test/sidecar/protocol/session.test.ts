import { describe, expect, it } from 'vitest';
import { IN_BODY, OTHER_SERVICE, PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { sessionOf } from '../../../sidecar/protocol/session.ts';

/** The sources of the session id, in order of precedence. */
const NAMES = {
  openai: 'x-claude-code-session-id session-id session_id x-session-id flyball-session body mcp-session-id',
  anthropic:
    'x-claude-code-session-id body session-id session_id x-session-id flyball-session mcp-session-id',
  gemini: 'session-id session_id x-session-id flyball-session mcp-session-id',
  other: 'x-claude-code-session-id session-id session_id x-session-id flyball-session mcp-session-id',
};

describe.each(Object.entries(NAMES))('the session of a call to %s', (provider, order) => {
  const { sessionNames } = PROVIDERS.find(({ name }) => name === provider) ?? OTHER_SERVICE;
  const names = order.split(' ');

  /** The resolved session when each given source is set, with its own name as the value. */
  const sessionFrom = (given: readonly string[]): string | undefined => {
    const headers = new Map(given.filter((name) => name !== IN_BODY).map((name) => [name, name]));
    return sessionOf(sessionNames, headers, given.includes(IN_BODY) ? IN_BODY : undefined);
  };

  it.each(names.map((name, rank) => [name, names.slice(rank)] as const))(
    'comes from %s in preference to later sources',
    (name, later) => {
      for (const other of later) expect(sessionFrom([name, other])).toBe(name);
    },
  );

  it('is unknown if no source sets it, and an empty header is ignored', () => {
    expect(sessionFrom([])).toBeUndefined();
    expect(
      sessionOf(
        sessionNames,
        new Map([
          ['session-id', ''],
          ['x-session-id', 'k'],
        ]),
        undefined,
      ),
    ).toBe('k');
  });
});
