import { expect, it } from 'vitest';
import { clientLimitsEnvironment } from '../../../cli/run/clients/claude-code.ts';
import { flyball } from '../flyball.ts';

it("showing limits in Claude Code copies its API key to ANTHROPIC_AUTH_TOKEN and preserves the user's headers", () => {
  const env = { ANTHROPIC_API_KEY: 'key', ANTHROPIC_CUSTOM_HEADERS: 'x-team: a' };
  expect(clientLimitsEnvironment(env)).toEqual({
    ANTHROPIC_API_KEY: 'key',
    ANTHROPIC_AUTH_TOKEN: 'key',
    CLAUDE_CODE_USE_GATEWAY: '1',
    ANTHROPIC_CUSTOM_HEADERS: 'x-team: a\nflyball-client-limits: x-api-key',
  });
});

it("leaves the user's own token unchanged", () => {
  const env = { ANTHROPIC_API_KEY: 'key', ANTHROPIC_AUTH_TOKEN: 'token' };
  expect(clientLimitsEnvironment(env)).toMatchObject({
    ANTHROPIC_AUTH_TOKEN: 'token',
    ANTHROPIC_CUSTOM_HEADERS: 'flyball-client-limits: authorization',
  });
});

it('reports that the mode requires an API key when none is set', async () => {
  const env = { ANTHROPIC_API_KEY: '', ANTHROPIC_AUTH_TOKEN: '' };
  const end = await flyball(['run', '--policies', '.', '--client-limits', '--', 'true'], { env });
  expect([end.code, end.err]).toEqual([2, expect.stringContaining('set ANTHROPIC_API_KEY')]);
});
