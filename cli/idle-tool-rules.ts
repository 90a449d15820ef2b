// Rules that only tool servers are under, in a run that has none.

import { selects } from '../core/policy/plan.ts';
import { fieldsForToolServers, TOOLS_PAGE } from '../core/policy/tool-warnings.ts';
import { policyLabel } from '../core/refusal.ts';
import { agentLabels } from '../sidecar/identity/agent-labels.ts';
import { PROVIDERS } from '../sidecar/protocol/providers.ts';
import type { SidecarSettings } from '../sidecar/settings.ts';
import { readPolicyFiles } from './policy-directory.ts';

/** A line for each such rule of the run's own policy files; '' without any. */
export async function describeIdleToolRules(settings: SidecarSettings): Promise<string> {
  if (settings.policies === undefined || hasToolServers(settings)) return '';
  const load = await readPolicyFiles(settings.policies);
  if (load.kind === 'broken') return '';
  const selected = load.policies.filter((policy) => selects(policy, agentLabels(settings), 'process'));
  const lines = selected.flatMap((policy) =>
    fieldsForToolServers(policy).map(
      (field) =>
        `flyball: warning: ${policyLabel(policy)}: ${field} applies to nothing here, unless the agent starts servers by flyball mcp: ` +
        `no --upstream names a tool server; see ${TOOLS_PAGE}\n`,
    ),
  );
  return lines.join('');
}

function hasToolServers({ upstreams, grpcPort, grpcSocket }: SidecarSettings): boolean {
  if (grpcPort !== undefined || grpcSocket !== undefined) return true;
  return namesToolServer(upstreams);
}

/** Is one of these upstreams no provider of models? */
export function namesToolServer(upstreams: SidecarSettings['upstreams']): boolean {
  return [...(upstreams?.keys() ?? [])].some((upstream) => PROVIDERS.every(({ name }) => name !== upstream));
}
