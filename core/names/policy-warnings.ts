// Warns about parts of a valid policy that currently have no effect: names that match nothing, and expired entries.
// Also warns about known domains that are too broad.
// These are not errors, because the agent or model may be added later.

import { isSharedDomain } from '../address/shared-domains.ts';
import { toTimestamp } from '../common/timestamp.ts';
import type { Policy } from '../policy/policy.ts';
import { isPublicSuffix } from '../policy/public-suffix.ts';
import { matchesGlob } from '../policy/value/glob.ts';
import { PROVIDER_NAMES } from '../providers/names.ts';
import type { ListedModels } from './listed-models.ts';
import { nearestGlob } from './nearest-glob.ts';
import { nearestProvider } from './nearest-provider.ts';
import { type WrittenName, writtenNames } from './written-names.ts';

/** The upstreams that pods have in addition to the providers. With a forward proxy, every host is one too. */
export type PodUpstreams = { readonly names: readonly string[]; readonly hasForwardProxy: boolean };

/** The names that exist where a policy applies. */
export type KnownNames = {
  readonly listedModels: Pick<ListedModels, 'lookUp'>;
  /** The model names seen in recent calls, including deployment names and the user's own models. */
  readonly usedModels: readonly string[];
  readonly agents: readonly string[];
  /** Undefined outside a cluster, and while the policy selects no pod with a sidecar. */
  readonly upstreams?: PodUpstreams | undefined;
  /** The values of each label. */
  readonly labels: ReadonlyMap<string, readonly string[]>;
  /** If false, other agents and labels may exist, so only a name that resembles a known one gets a warning. */
  readonly isComplete: boolean;
};

/** Caps the number of warnings. This bounds both the search for similar names and the size of the resource's status. */
const MAX_WARNINGS = 10;

/**
 * Returns one warning per name that matches nothing, at its first occurrence, up to MAX_WARNINGS.
 * `findKnown` is called only if the policy refers to any names.
 */
export function warnAboutNames(policy: Policy, findKnown: () => KnownNames): string[] {
  const warnings = new Map<string, string>();
  let known: KnownNames | undefined;
  for (const name of writtenNames(policy)) {
    const key = JSON.stringify({ ...name, path: undefined });
    if (warnings.has(key)) continue;
    known ??= findKnown();
    const warning = warnAboutName(name, known);
    if (warning !== undefined) warnings.set(key, warning);
    if (warnings.size === MAX_WARNINGS) break;
  }
  return [...warnings.values()];
}

/** Returns one warning for each entry of `knownDomains` that would also make an attacker's address known. */
export function warnAboutKnownDomains({ knownDomains = [] }: Policy): string[] {
  return knownDomains
    .filter((domain) => isSharedDomain(domain) || isPublicSuffix(domain))
    .map(
      (domain) =>
        `spec.knownDomains contains "${domain}", where anyone can get an address: list only your own domains`,
    );
}

function warnAboutName(name: WrittenName, known: KnownNames): string | undefined {
  if (name.kind === 'upstream')
    return known.upstreams ? warnAboutPodUpstream(name, known.upstreams) : warnAboutUpstream(name);
  return name.kind === 'model' ? warnAboutModel(name, known) : warnAboutAgentOrLabel(name, known);
}

/** Users name their own upstreams freely, so only a name that resembles a provider gets a warning. */
function warnAboutUpstream({ path, glob }: WrittenName): string | undefined {
  const meant = nearestProvider(glob);
  return meant && `${path} contains "${glob}", which matches no provider${toHint(meant)}`;
}

function warnAboutPodUpstream(
  { path, glob }: WrittenName,
  { names, hasForwardProxy }: PodUpstreams,
): string | undefined {
  // A single word is more likely an undeclared upstream than a host. If it is a host, its first call clears the warning.
  if (hasForwardProxy && /[.:*?]/.test(glob)) return undefined;
  if ([...names, ...PROVIDER_NAMES].some((name) => matchesGlob(glob, name))) return undefined;
  const hint =
    toHint(nearestGlob(glob, names) ?? nearestProvider(glob)) ||
    ': if it is an HTTP or MCP server, add it to the pod annotation flyball.dev/upstreams (database protocols are not read)';
  return `${path} contains "${glob}", which matches no upstream of the selected pods or of their recent calls${hint}`;
}

function warnAboutModel(
  { path, glob }: WrittenName,
  { listedModels, usedModels }: KnownNames,
): string | undefined {
  if (usedModels.some((model) => matchesGlob(glob, model))) return undefined;
  const lookup = listedModels.lookUp(glob);
  if (lookup.kind === 'listed') return undefined;
  const meant = nearestGlob(glob, usedModels) ?? lookup.meant;
  return `${path} contains "${glob}", which matches no model in the price list or in recent calls${toHint(meant)}`;
}

function warnAboutAgentOrLabel(name: WrittenName, known: KnownNames): string | undefined {
  const names = candidatesFor(name, known);
  if (names === undefined || names.some((each) => matchesGlob(name.glob, each))) return undefined;
  const meant = nearestGlob(name.glob, names);
  if (!known.isComplete && meant === undefined) return undefined;
  return `${name.path} ${describe(name, known.isComplete)}${toHint(meant)}`;
}

/** The known names to match against. Undefined for the value of an unknown label, which gets its own warning. */
function candidatesFor(name: WrittenName, { agents, labels }: KnownNames): readonly string[] | undefined {
  if (name.kind === 'label-value') return labels.get(name.label);
  return name.kind === 'label' ? [...labels.keys()] : agents;
}

function describe(name: WrittenName, isComplete: boolean): string {
  const { glob } = name;
  if (name.kind === 'label-value')
    return `contains "${glob}", which matches no value of the label "${name.label}" on the selected agents and namespaces`;
  if (name.kind === 'agent')
    return `contains "${glob}", which matches no agent ${isComplete ? 'that the policy selects' : 'in recent calls on this machine'}`;
  return isComplete
    ? `uses the label "${glob}", which no selected agent or namespace has, so its value is "unknown" for every call`
    : `uses the label "${glob}", which may be misspelled`;
}

function toHint(meant: string | undefined): string {
  return meant === undefined ? '' : ` (did you mean "${meant}"?)`;
}

/** Returns one warning per expired override or stop, up to MAX_WARNINGS. */
export function warnAboutExpired({ limits, stops }: Policy, wallMs: number): string[] {
  const entries = [
    ...limits.flatMap(({ overrides = [] }, position) =>
      overrides.map(({ untilMs }, at) => ({ untilMs, path: `spec.limits[${position}].overrides[${at}]` })),
    ),
    ...stops.map(({ untilMs }, at) => ({ untilMs, path: `spec.stops[${at}]` })),
  ];
  return entries
    .filter(({ untilMs }) => untilMs <= wallMs)
    .slice(0, MAX_WARNINGS)
    .map(
      ({ path, untilMs }) =>
        `${path} expired at ${toTimestamp(untilMs)} and has no effect: remove it, or set until to a later time`,
    );
}
