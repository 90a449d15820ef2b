// The settings of `flyball mcp`.

import { name } from '../../lib/runtime/name-parsers.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import { ACCOUNTS } from '../command/accounts.ts';
import type { Invocation } from '../command/command.ts';
import { CONFIRMATION } from '../confirm/shown-code.ts';
import { joinUrl, loopbackUrl } from '../run/join-url.ts';

const { policies, agent, user, labels, namespace, state } = SIDECAR_SETTINGS;

export const MCP_SETTINGS = {
  name: {
    flag: '--name',
    parser: name(),
    default: 'stdio',
    doc: 'Name of the server in policies and records: match.upstreams, mcp__NAME__TOOL.',
  },
  join: {
    flag: '--join',
    env: 'FLYBALL_JOIN',
    // Also accept a gateway URL, because the variable may be inherited from a run that joined one.
    parser: { ...joinUrl(), hint: loopbackUrl().hint },
    doc: 'Use the flyball serve sidecar at this URL.',
  },
  policies,
  agent: {
    ...agent,
    doc: "Name of the agent. Defaults to the sidecar's agent name, or to mcp with --policies.",
  },
  user,
  labels,
  namespace,
  state,
  confirmation: {
    ...CONFIRMATION,
    doc: 'How to confirm an approval, a resume or a top-up with --policies: with the code that has this SHA-256 hash (sha256:HASH), or not at all (none). This command has no terminal to show a code in, so with code, you must shut it down before you can lift its stops or top up its budgets.',
  },
  accounts: ACCOUNTS,
} as const;

export type McpInvocation = Invocation<typeof MCP_SETTINGS>;
