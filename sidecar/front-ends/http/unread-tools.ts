// Model calls that offer tools on a route whose tool calls Flyball cannot read. Under a tool rule they count as
// unmetered, so a limit on tokens or dollars denies them. Without such a limit they are forwarded, so they are logged too.

import type { Call } from '../../../core/call/call.ts';
import type { CallCost } from '../../../core/call/cost.ts';
import { NO_HOLD } from '../../../core/chain/hold-policy.ts';
import { denyUnmetered } from '../../../core/decide/deny.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { ProxyContext } from './proxy-context.ts';

const READABLE_APIS = "use Gemini's generateContent or Bedrock's Converse API";

const UNMETERED = {
  why: `Tool rules apply, but Flyball cannot read tool calls in the responses of this route: ${READABLE_APIS}, or omit \`tools\`.`,
};

const WARNING = `cannot check a model's tool calls against the tool rules: ${READABLE_APIS}`;

/** What the tool rules mean for such a call. */
export type UnreadToolsEffect = {
  /** Set if an enforced tool rule makes the call count as unmetered. */
  readonly unmetered?: { readonly why: string };
  /** The denial that a Shadow tool rule would cause if it were enforced. */
  readonly shadow?: Denial | undefined;
};

/** The effect on a call that no tool rule applies to. */
export const NO_EFFECT: UnreadToolsEffect = {};

/** Applies the tool rules to such a call, and warns once for each upstream. */
export function checkUnreadTools(
  { governor, toolServers }: ProxyContext,
  upstream: string,
  call: Call,
  cost: CallCost,
): UnreadToolsEffect {
  if (!governor.active.readsToolCallsInResponses) return NO_EFFECT;
  toolServers.warnOfUnreadModel(upstream, WARNING);
  if (governor.active.enforcesToolCallsInResponses) return { unmetered: UNMETERED };
  const request = { call, cost, metering: 'unreadable', hold: NO_HOLD, ...UNMETERED } as const;
  const { chain } = governor.check(request);
  if (chain === undefined) return NO_EFFECT;
  return { shadow: denyUnmetered(chain, request, 'Enforce') ?? denyUnmetered(chain, request, 'Shadow') };
}
