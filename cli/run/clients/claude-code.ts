// The setup for Claude Code. With `flyball run --client-limits`, Claude Code displays the limits in its own UI. This is
// opt-in because it changes how Claude Code works.

import { CLAUDE_CODE } from '../../../lib/agent-env/clients.ts';
import { CLIENT_LIMITS } from '../../../sidecar/identity/header-roles.ts';
import type { ClientSetup } from './client-setup.ts';

/**
 * Applies `--client-limits`. Also warns if calls to a cloud provider would go through neither a base URL nor the proxy,
 * and so would not be governed.
 */
export const claudeCode: ClientSetup = ({ terminal, clientLimits }) => ({
  apply: ({ words, env }, { capture }) => {
    for (const [cloud, [selector, url]] of Object.entries(CLAUDE_CODE.clouds ?? {})) {
      if (capture === 'hooks' && env[selector] && env[url] === terminal.env[url])
        terminal.err(
          `flyball: warning: calls from Claude Code to ${cloud} are not governed: use --capture all\n`,
        );
    }
    return { words, env: clientLimits ? clientLimitsEnvironment(env) : env };
  },
});

/** Returns an error message if `--client-limits` is used without an API key or token; otherwise undefined. */
export function clientLimitsProblem(env: NodeJS.ProcessEnv): string | undefined {
  return env.ANTHROPIC_API_KEY || env.ANTHROPIC_AUTH_TOKEN
    ? undefined
    : '--client-limits: Claude Code shows limits only with an API key: set ANTHROPIC_API_KEY';
}

/** The environment in which Claude Code treats the sidecar as a gateway. */
export function clientLimitsEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const place = env.ANTHROPIC_AUTH_TOKEN ? 'authorization' : 'x-api-key';
  const headers = [env.ANTHROPIC_CUSTOM_HEADERS, `${CLIENT_LIMITS}: ${place}`];
  return {
    ...env,
    CLAUDE_CODE_USE_GATEWAY: '1',
    ANTHROPIC_AUTH_TOKEN: env.ANTHROPIC_AUTH_TOKEN || env.ANTHROPIC_API_KEY,
    ANTHROPIC_CUSTOM_HEADERS: headers.filter(Boolean).join('\n'),
  };
}
