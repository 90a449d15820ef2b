// What a sidecar tells the sidecars that forward to it: which saved limits it charges, and how it reads a call.

import { parseJsonText } from '../../core/common/json-text.ts';
import { isMap } from '../../core/common/plain-value.ts';
import type { LimitRule, Selectable } from '../../core/policy/plan.ts';
import { digestUpstreamUrl, isSecretPath } from '../../lib/agent-env/upstream-url.ts';
import type { WithoutToken, Workload } from '../../sidecar/identity/identity.ts';
import type { Sidecar } from '../../sidecar/start/sidecar.ts';
import type { Upstream } from '../../sidecar/upstream/upstream.ts';

/** Raise it whenever a field changes its meaning. A reader ignores any other format, and charges the call itself. */
const FORMAT = 1;

/** Two rules with the same id and `counts` charge the same amounts for the same calls, if their prices agree. */
export type PublishedRule = {
  readonly id: string;
  readonly counts: string;
  /** Everything but `capacity` and `limit` that decides when the rule denies a call. */
  readonly terms: string;
  readonly capacity: number;
  readonly limit: number;
};

/** `api` is the provider whose API it has, or '' for a tool server. */
export type PublishedUpstream = {
  readonly name: string;
  readonly origin: string;
  readonly path: string;
  readonly api: string;
};

export type PublishedLimits = {
  readonly format: typeof FORMAT;
  readonly workload: Omit<Workload, 'agents'> & { readonly agents: readonly string[] | undefined };
  readonly withoutToken?: WithoutToken | undefined;
  readonly labels: Selectable | undefined;
  readonly rules: readonly PublishedRule[];
  /** A result of `pricingOf`. */
  readonly pricing: string;
  /** Their paths are in the form of `toSavedPath`. */
  readonly upstreams: readonly PublishedUpstream[];
  /** The capture port, and the `HOST:PORT` addresses that it captures. */
  readonly capture: { readonly port: number; readonly addresses: readonly string[] } | undefined;
};

/** Describes the sidecar under its active policies, as JSON. */
export function formatPublishedLimits(sidecar: Sidecar, workload: Workload, version: string): string {
  const { active, upstreams, captured } = sidecar;
  const published: PublishedLimits = {
    format: FORMAT,
    workload: { ...workload, agents: workload.agents && [...workload.agents] },
    withoutToken: sidecar.userTokens.withoutToken,
    labels: active.policies.custom?.labels,
    rules: active.policies.rules.filter(({ isMachineWide }) => isMachineWide).map(toPublishedRule),
    pricing: pricingOf(sidecar, version),
    upstreams: Array.from(upstreams.values(), toPublishedUpstream).map((each) => ({
      ...each,
      path: toSavedPath(each),
    })),
    capture: captured && { port: captured.port, addresses: captured.addresses },
  };
  return JSON.stringify(published);
}

/** Identifies how a sidecar prices calls. Its version counts too, because it determines the built-in prices. */
export function pricingOf({ priceIdentity }: Sidecar, version: string): string {
  return `${version} ${priceIdentity.digest}`;
}

/** Returns undefined unless the text is a complete result of `formatPublishedLimits`. */
export function parsePublishedLimits(text: string): PublishedLimits | undefined {
  const data = parseJsonText(text);
  // The file is in the user's private folder, and only that function writes this format.
  return isMap(data) && data.format === FORMAT ? (data as PublishedLimits) : undefined;
}

export function toPublishedRule(rule: LimitRule): PublishedRule {
  const { capacity, limit, calendar, side } = rule.shape;
  const { id, match, knownDomains, agentTools, unitIndex, argument, shadow, idleMs } = rule;
  const overrides = rule.overrides?.map(({ key, untilMs, rule: { shape } }) => [key, untilMs, shape]);
  return {
    id,
    counts: JSON.stringify([match, knownDomains, agentTools, unitIndex, argument, shadow, calendar, idleMs]),
    terms: JSON.stringify([
      side,
      overrides,
      rule.strict,
      rule.reserve,
      rule.assumeMaxCost,
      rule.headStartPercent,
    ]),
    capacity,
    limit,
  };
}

/** Returns an upstream's path, or a digest if the path can be a credential. */
export function toSavedPath({ origin, path, api }: PublishedUpstream): string {
  return isSecretPath(path, api === '' ? 'tool' : 'model') ? digestUpstreamUrl(origin + path) : path;
}

export function toPublishedUpstream({ name, origin, paths, service }: Upstream): PublishedUpstream {
  return { name, origin, path: paths.base, api: 'name' in service ? String(service.name) : '' };
}
