// Rules that apply to nothing with the upstreams of a run.

import { policyLabel } from '../../core/denial/denial.ts';
import { selects } from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { warnAboutUpstreams } from '../../core/policy/warnings/glob-warnings.ts';
import { fieldsForToolServers, TOOLS_PAGE } from '../../core/policy/warnings/tool-warnings.ts';
import { agentLabels } from '../../sidecar/settings/agent-labels.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { providerOf } from '../../wire/base-urls.ts';

/** A line for each such rule of the run's own policy files; '' without any. */
export function describeIdleToolRules(policies: readonly Policy[], settings: SidecarSettings): string {
  const selected = policies.filter((policy) => selects(policy, agentLabels(settings), 'process'));
  const lines = selected.flatMap((policy) =>
    warnAboutRun(policy, settings).map(
      (sentence) => `flyball: warning: ${policyLabel(policy)}: ${sentence}; see ${TOOLS_PAGE}\n`,
    ),
  );
  return lines.join('');
}

function warnAboutRun(policy: Policy, { upstreams, grpcPort, grpcSocket }: SidecarSettings): string[] {
  const given = [...(upstreams?.keys() ?? [])];
  const hasGrpc = grpcPort !== undefined || grpcSocket !== undefined;
  const idle = findIdleFields(policy, given, hasGrpc ? undefined : 'the agent starts servers by flyball mcp');
  return [
    ...idle.map((sentence) => `${sentence}: no --upstream names a tool server`),
    ...findUnknownUpstreams(policy, given),
  ];
}

/**
 * Says which fields apply to nothing, where none of the upstreams that were `given` is a tool server. `unless`: how calls of tools could
 * still arrive; undefined where they are expected to. Those never become tasks.
 */
export function findIdleFields(
  policy: Policy,
  given: readonly string[],
  unless: string | undefined,
): string[] {
  if (given.some((name) => providerOf(PROVIDERS, name) === undefined)) return [];
  const fields = unless === undefined ? [] : fieldsForToolServers(policy);
  return [
    ...fields.map((field) => `${field} applies to nothing here, unless ${unless}`),
    ...(policy.longRunning.length > 0 ? ['spec.longRunning applies to nothing here'] : []),
  ];
}

/** Says which upstreams of its limits are neither providers nor `given`. */
export function findUnknownUpstreams(policy: Policy, given: readonly string[]): string[] {
  return warnAboutUpstreams(policy, [...given, ...PROVIDERS.map(({ name }) => name)]);
}
