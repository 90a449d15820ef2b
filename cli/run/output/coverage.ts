// The part of a run's summary that lists what was not governed, and the `--require-governed` check.

import { UNKNOWN } from '../../../core/call/call.ts';
import { abbreviateList } from '../../../core/common/abbreviate-list.ts';
import { policyName } from '../../../core/denial/denial.ts';
import { formatEndpoint } from '../../../lib/runtime/sockets/endpoint.ts';
import { sumUsage, type UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import { isFlagPolicy } from '../../policy/flag-policy-name.ts';
import { count } from '../../policy/load-words.ts';
import type { ContactedHost, HostLists } from '../observe/contacted-hosts.ts';

/** What was and was not governed in a run. These are fields of the JSON summary. */
export type Coverage = HostLists & {
  /** The calls that were allowed or denied. */
  readonly governedCalls: number;
  /** The calls under a plan ceiling that brought no usable reading. Omitted if 0. */
  readonly callsWithoutPlanReading?: number | undefined;
  /** Why the command's sockets could not be scanned. If it is set, `bypasses` may be incomplete. */
  readonly scanFailure?: string | undefined;
  /** The policies that matched no call. Undefined for a joined sidecar, because it also serves other commands. */
  readonly unmatchedPolicies: readonly string[] | undefined;
};

/** Maximum number of names per line. */
const MAX_NAMES = 20;
const MAX_BRIEF_NAMES = 3;

/**
 * Counts the governed calls. A request with an invalid path is denied before its upstream is known, so it does not
 * count.
 */
export function countGovernedCalls(usage: readonly UsageRow[]): number {
  const { admitted, refused } = sumUsage(
    usage.filter((row) => !row.fromModel && (row.admitted > 0 || row.upstream !== UNKNOWN)),
  );
  return admitted + refused;
}

/** Removes the agent's `ownHosts`, which only the JSON summary lists. */
export function withoutOwnHosts(coverage: Coverage, ownHosts: readonly string[] = []): Coverage {
  return { ...coverage, otherHosts: coverage.otherHosts.filter(({ host }) => !ownHosts.includes(host)) };
}

/** The lines below the usage table; '' if everything was governed. */
export function describeCoverage(coverage: Coverage): string {
  const { bypasses, otherHosts, hostsTruncated } = coverage;
  // It is normal that a tool of --deny-tools is never called, and a pattern that matches no tool has its own warning.
  const unmatchedPolicies = (coverage.unmatchedPolicies ?? []).filter((policy) => !isFlagPolicy(policy));
  const example = otherHosts.find(({ port, program }) => port === 443 && !program) ?? otherHosts[0];
  const policies = unmatchedPolicies.length === 1 ? 'policy' : 'policies';
  return [
    ...bypasses.map((each) => `warning: bypass at ${labelOf(each)}: ${each.hint}`),
    ...describeReadingGaps(coverage).map((gaps) => `warning: ${gaps}`),
    ...(example === undefined
      ? []
      : [
          `other hosts, not governed: ${listOf(otherHosts.map(labelOf), hostsTruncated)}`,
          `to govern one, add a flag such as ${example.hint}, or --upstream NAME=API+URL if it serves models`,
        ]),
    ...(unmatchedPolicies.length === 0
      ? []
      : [`no call matched the ${policies} ${listOf(unmatchedPolicies.map(policyName))}`]),
  ]
    .map((line) => `flyball: ${line}\n`)
    .join('');
}

/** The last line of a brief run: its `status`, its denials, and ungoverned hosts and tools. '' without calls. */
export function describeBriefEnd(
  status: string,
  usage: readonly UsageRow[],
  { otherHosts }: Coverage,
  uncoveredTools: readonly string[] = [],
): string {
  if (countGovernedCalls(usage) === 0) return '';
  const denied = sumUsage(usage).refused;
  const parts = [
    status,
    denied > 0 && `${count(denied, 'call', 'calls')} denied`,
    otherHosts.length > 0 && `not governed: ${abbreviateList(otherHosts.map(labelOf), MAX_BRIEF_NAMES)}`,
    uncoveredTools.length > 0 &&
      `no rule covers ${abbreviateList(uncoveredTools, MAX_BRIEF_NAMES)} (see flyball doctor)`,
  ];
  return `${parts.filter(Boolean).join('; ')}\n`;
}

/** Returns the reason why the run fails `--require-governed`, or undefined if it passes. */
export function findCoverageFailure(coverage: Coverage): string | undefined {
  const { governedCalls, bypasses, scanFailure } = coverage;
  if (bypasses.length > 0) return `calls bypassed the sidecar at ${listOf(bypasses.map(labelOf))}`;
  if (scanFailure !== undefined) return `failed to scan for direct connections: ${scanFailure}`;
  return governedCalls === 0 ? 'no call was governed' : describeReadingGaps(coverage)[0];
}

function describeReadingGaps({ callsWithoutPlanReading: calls }: Coverage): string[] {
  return calls === undefined
    ? []
    : [`${count(calls, 'call', 'calls')} under the plan ceiling had no usable plan reading`];
}

/** Formats a host, such as `github.com` or `203.0.113.7 (openai, from curl)`. */
function labelOf({ host, port, upstream, program }: ContactedHost): string {
  const details = [upstream, program && `from ${program}`].filter(Boolean).join(', ');
  const address = port === 443 ? host : formatEndpoint({ address: host, port });
  return details === '' ? address : `${address} (${details})`;
}

function listOf(names: readonly string[], isTruncated = false): string {
  const more = names.length - MAX_NAMES;
  const shown = names.slice(0, MAX_NAMES).join(', ');
  return more > 0 ? `${shown} and ${isTruncated ? 'at least ' : ''}${more} more` : shown;
}
