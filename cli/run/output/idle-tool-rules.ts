// Warns about policy rules that cannot apply to any call, given the upstreams of a run.

import { CALL_KINDS } from '../../../core/call/call.ts';
import { policyLabel } from '../../../core/denial/denial.ts';
import { selects } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { warnAboutUpstreams } from '../../../core/policy/warnings/glob-warnings.ts';
import { fieldsForToolServers, TOOLS_PAGE } from '../../../core/policy/warnings/tool-warnings.ts';
import { type ProviderAddress, providerOf, standardProviders } from '../../../lib/agent-env/base-urls.ts';
import type { UpstreamUrl } from '../../../lib/runtime/name-parsers.ts';
import { ownServerFlag } from '../../../sidecar/protocol/own-server.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { agentLabels } from '../../../sidecar/settings/agent-labels.ts';
import type { SidecarSettings } from '../../../sidecar/settings/settings.ts';
import { ownUpstreams } from '../../local-sidecar/environment.ts';

const OWN_MACHINE = new URL('http://localhost');
const OWN_MACHINES_PAGE = 'docs/guides/local-models.md';

/**
 * Returns one warning line for each rule that has no effect with the providers in `used`. Returns '' if there are no
 * such rules.
 */
export function describeIdleToolRules(
  policies: readonly Policy[],
  settings: SidecarSettings,
  used: readonly ProviderAddress[] = [],
  env: NodeJS.ProcessEnv = {},
): string {
  // With a forward proxy, any host can be a tool server or an upstream.
  if (settings.forwardProxy) return '';
  const selected = policies.filter((policy) => selects(policy, agentLabels(settings), 'process'));
  const apis = [
    ...used.map(({ name }) => name),
    ...[...(settings.upstreams?.values() ?? [])].map(({ api }) => api),
  ];
  const hasOwnModels = PROVIDERS.some(
    ({ name, sellerAt }) => apis.includes(name) && sellerAt?.(OWN_MACHINE).billing === 'time',
  );
  const server = hasOwnModels ? undefined : findUnnamedServer(env, settings.upstreams);
  const hasToolServers = toolServersOf(settings.upstreams).length > 0;
  const lines = selected.flatMap((policy) => {
    const ofTools = warnAboutRun(hasOwnModels || server ? withTimedModels(policy) : policy, settings);
    return [
      ...ofTools.map((sentence) => `${sentence}; see ${TOOLS_PAGE}`),
      ...(server === undefined ? [] : warnAboutUntimedModels(policy, server, hasToolServers)),
      ...warnAboutOtherNames(policy, settings.upstreams),
    ].map((sentence) => `flyball: warning: ${policyLabel(policy)}: ${sentence}\n`);
  });
  return lines.join('');
}

/** An upstream that may be a local model server. `flag` is the flag that would declare it as a model server. */
type UnnamedServer = { readonly name: string; readonly flag: string };

function findUnnamedServer(
  env: NodeJS.ProcessEnv,
  named: SidecarSettings['upstreams'],
): UnnamedServer | undefined {
  const own = ownUpstreams(env);
  const urls = new Map<string, UpstreamUrl>([...(own.kind === 'found' ? own.urls : []), ...(named ?? [])]);
  for (const [name, url] of urls) {
    const flag = url.api === undefined ? ownServerFlag(name, url) : undefined;
    if (flag !== undefined) return { name, flag };
  }
  return undefined;
}

/** Warns if a ComputeSeconds limit seems intended for this server but would not count calls to it. */
function warnAboutUntimedModels(
  { limits }: Policy,
  { name, flag }: UnnamedServer,
  hasToolServers: boolean,
): string[] {
  return limits.flatMap(({ unit, match: { tools, kinds, models, upstreams } }, at) => {
    if (unit !== 'ComputeSeconds' || tools !== undefined || kinds?.includes('LLM') === false) return [];
    const namesProvider = upstreams?.some((each) => providerOf(PROVIDERS, each) !== undefined);
    if (!(namesProvider ?? (models !== undefined || !hasToolServers))) return [];
    const more = upstreams?.includes(name) === false ? `, and add ${name} to match.upstreams` : '';
    return `spec.limits[${at}] counts the duration of model calls only for a named model server: use ${flag}${more}; see ${OWN_MACHINES_PAGE}`;
  });
}

/**
 * Warns if a ComputeSeconds limit matches on an API name when it should match on the name of the upstream that serves
 * the API.
 */
function warnAboutOtherNames({ limits }: Policy, named: SidecarSettings['upstreams']): string[] {
  return limits.flatMap(({ unit, match: { upstreams = [] } }, at) =>
    [...(unit === 'ComputeSeconds' ? (named ?? []) : [])]
      .filter(([name, { api }]) => api !== undefined && upstreams.includes(api) && !upstreams.includes(name))
      .map(
        ([name, { api }]) =>
          `spec.limits[${at}] does not count calls to the upstream ${name}, which uses the ${api} API: add ${name} to match.upstreams; see ${OWN_MACHINES_PAGE}`,
      ),
  );
}

/** Returns the policy with its ComputeSeconds limits marked as also counting model calls. */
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
    hasGrpc ? undefined : 'the agent calls limited() or starts servers with flyball mcp',
  );
  return [
    ...idle.map((sentence) => `${sentence}: no tool server is configured with --upstream`),
    ...findUnknownUpstreams(policy, given),
  ];
}

/** The names of the upstreams that may be tool servers. */
function toolServersOf(upstreams: SidecarSettings['upstreams']): string[] {
  return [...(upstreams ?? [])].flatMap(([name, { api }]) => (api === undefined ? name : []));
}

/**
 * Lists the policy fields that have no effect because none of the `given` upstreams is a tool server. `unless`
 * describes another way for tool calls to arrive, and is undefined if they are expected to arrive that way.
 * `longRunning` has no effect in either case, because such calls never become tasks.
 */
export function findIdleFields(
  policy: Policy,
  given: readonly string[],
  unless: string | undefined,
): string[] {
  if (given.some((name) => providerOf(standardProviders(PROVIDERS), name) === undefined)) return [];
  const fields = unless === undefined ? [] : fieldsForToolServers(policy);
  return [
    ...fields.map((field) => `${field} has no effect unless ${unless}`),
    ...(policy.longRunning.length > 0 ? ['spec.longRunning has no effect'] : []),
  ];
}

/**
 * Lists the unknown upstreams that the policy's limits refer to. An upstream is unknown if it is neither a provider nor
 * in `given`.
 */
export function findUnknownUpstreams(policy: Policy, given: readonly string[]): string[] {
  return warnAboutUpstreams(policy, [...given, ...PROVIDERS.map(({ name }) => name)]);
}
