// The forward proxy's rules on hosts. They see all traffic to a host as a tunnel: a tool call named after the host.

import { type Call, UNKNOWN } from '../../../core/call/call.ts';
import { createToolCost } from '../../../core/call/cost.ts';
import { NO_HOLD } from '../../../core/chain/hold-policy.ts';
import { denyForbidden } from '../../../core/decide/deny.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { memberIdOf } from '../../../core/key/member-rules.ts';
import type { Governor } from '../../call/governor.ts';

/** A tunnel's duration cannot be predicted, so it reserves a minimal amount and is charged as it runs. */
export const TUNNEL_COST = createToolCost({ learnedMs: 1, strictMs: 1_000 });

/**
 * Returns a caller's tunnel to a host. An allowlist may name the host's provider instead of the host. So the tunnel
 * takes the provider's name if that is allowed, and only limits that forbid every unlisted host forbid its own.
 */
export function toTunnelCall(governor: Governor, caller: Call, host: string, provider?: string): Call {
  const call = { ...caller, upstream: host, tool: host, toolNames: [host], method: 'CONNECT', path: '' };
  if (provider === undefined) return call;
  const zerosAt = (upstream: string) => {
    const chain = chainOf(governor, { ...call, upstream });
    return chain?.zeros.map((at) => chain.rules[at]) ?? [];
  };
  const zeros = zerosAt(host);
  const isUnlisted = zeros.length > 0 && zeros.every((rule) => zerosAt(UNKNOWN).includes(rule));
  return isUnlisted && zerosAt(provider).length < zeros.length ? { ...call, upstream: provider } : call;
}

/** Denies a model call if a tunnel to its host would be stopped or forbidden. Charges nothing. */
export function denyHost(governor: Governor, call: Call, host: string): Denial | undefined {
  const tunnel = toTunnelCall(governor, call, host, call.upstream);
  const chain = chainOf(governor, tunnel);
  const denial = chain && denyForbidden(chain, tunnel, TUNNEL_COST, 'Enforce');
  const remedy = `The forward proxy's rules apply to ${host}: allow it in the policy, or name it as an upstream.`;
  return governor.active.stopDenialOf(tunnel) ?? (denial && { ...denial, remedy });
}

/**
 * Returns the tunnel that a model call must pass first, or undefined if no limit or approval names its host. Other
 * limits do not apply to that tunnel, because they count the model call itself.
 */
export function toModelTunnel(
  governor: Governor,
  caller: Call,
  host: string,
  provider: string,
): Call | undefined {
  const [atHost, atProvider] = [
    toTunnelCall(governor, caller, host),
    toTunnelCall(governor, caller, provider),
  ];
  const others = new Set(chainOf(governor, atProvider)?.rules.map(memberIdOf));
  const chain = chainOf(governor, atHost);
  const hostRules = (chain?.rules ?? [])
    .map(memberIdOf)
    .filter((id, at) => !others.has(id) && !chain?.zeros.includes(at));
  const needsApproval = governor.active.policies.approvals.some(
    (rule) => rule.appliesTo(atHost) && !rule.appliesTo(atProvider),
  );
  return needsApproval || hostRules.length > 0 ? { ...atHost, hostRules } : undefined;
}

function chainOf(governor: Governor, call: Call) {
  const { chain } = governor.check({ call, cost: TUNNEL_COST, metering: 'complete', hold: NO_HOLD });
  return chain?.whole ?? chain;
}
