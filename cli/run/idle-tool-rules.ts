// Warns about policy rules that cannot apply to any call, given the upstreams of a run.

import { CALL_KINDS } from '../../core/call/call.ts';
import { policyLabel } from '../../core/denial/denial.ts';
import { selects } from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { warnAboutUpstreams } from '../../core/policy/warnings/glob-warnings.ts';
import { fieldsForToolServers, TOOLS_PAGE } from '../../core/policy/warnings/tool-warnings.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { agentLabels } from '../../sidecar/settings/agent-labels.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { type ProviderAddress, providerOf, standardProviders } from '../../wire/base-urls.ts';

const OWN_MACHINE = new URL('http://localhost');

/** One warning line for each such rule in the policies of a run with the providers `used`; '' if there is none. */
export function describeIdleToolRules(
  policies: readonly Policy[],
  settings: SidecarSettings,
  used: readonly ProviderAddress[] = [],
): string {
  // Any host may then be a tool server, and an upstream.
  if (settings.forwardProxy) return '';
  const selected = policies.filter((policy) => selects(policy, agentLabels(settings), 'process'));
  const apis = [
    ...used.map(({ name }) => name),
    ...[...(settings.upstreams?.values() ?? [])].map(({ api }) => api),
  ];
  const hasOwnModels = PROVIDERS.some(
    ({ name, sellerAt }) => apis.includes(name) && sellerAt?.(OWN_MACHINE).billing === 'time',
  );
  const lines = selected.flatMap((policy) =>
    warnAboutRun(hasOwnModels ? withTimedModels(policy) : policy, settings).map(
      (sentence) => `flyball: warning: ${policyLabel(policy)}: ${sentence}; see ${TOOLS_PAGE}\n`,
    ),
  );
  return lines.join('');
}

/** The policy, with its limits on ComputeSeconds saying that they also count model calls. */
function withTimedModels(policy: Policy): Policy {
  const limits = policy.limits.map((limit) =>
    limit.unit === 'ComputeSeconds'
      ? { ...limit, match: { ...limit.match, kinds: limit.match.kinds ?? CALL_KINDS } }
      : limit,
  );
  return { ...policy, limits };
}

function warnAboutRun(policy: Policy, { upstreams, grpcPort, grpcSocket }: SidecarSettings): string[] {
  const given = [...(upstreams?.keys() ?? [])];
  const hasGrpc = grpcPort !== undefined || grpcSocket !== undefined;
  const idle = findIdleFields(
    policy,
    toolServersOf(upstreams),
    hasGrpc ? undefined : 'the agent calls limited() or starts servers by flyball mcp',
  );
  return [
    ...idle.map((sentence) => `${sentence}: no --upstream names a tool server`),
    ...findUnknownUpstreams(policy, given),
  ];
}

/** The names of the upstreams that may be tool servers. */
function toolServersOf(upstreams: SidecarSettings['upstreams']): string[] {
  return [...(upstreams ?? [])].flatMap(([name, { api }]) => (api === undefined ? name : []));
}

/**
 * Lists the fields that apply to nothing if none of the `given` upstreams is a tool server. `unless` describes how tool
 * calls could still arrive, and is undefined if they are expected. Such calls never become tasks.
 */
export function findIdleFields(
  policy: Policy,
  given: readonly string[],
  unless: string | undefined,
): string[] {
  if (given.some((name) => providerOf(standardProviders(PROVIDERS), name) === undefined)) return [];
  const fields = unless === undefined ? [] : fieldsForToolServers(policy);
  return [
    ...fields.map((field) => `${field} applies to nothing here, unless ${unless}`),
    ...(policy.longRunning.length > 0 ? ['spec.longRunning applies to nothing here'] : []),
  ];
}

/** Lists the upstreams in the policy's limits that are neither providers nor `given`. */
export function findUnknownUpstreams(policy: Policy, given: readonly string[]): string[] {
  return warnAboutUpstreams(policy, [...given, ...PROVIDERS.map(({ name }) => name)]);
}
