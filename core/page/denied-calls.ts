// The denied calls of the Activity view. Repeated denials are collapsed into one row, so that a flood cannot hide other
// denials.

import { limitLabel } from '../denial/denial.ts';
import type { ActivityReply, DecisionRow } from './action-api.ts';
import type { AgentActivity, LimitedDecision } from './agent-activity.ts';
import { describeCause } from './denial-cause.ts';
import { toTime } from './viewer-context.ts';

const MAX_ROWS = 20;

export function toDecisionRow(decision: LimitedDecision): DecisionRow {
  const { id, atMs, outcome, subject, route = subject, reason } = decision;
  const why = reason === undefined ? describeHold(decision) : describeCause({ ...decision, reason });
  return { id, at: toTime(atMs), outcome, call: route, why };
}

function describeHold({ waitMs, policy, limit }: LimitedDecision): string {
  const by = limit === '' ? '' : ` by the limit ${limitLabel(policy, limit)}`;
  return `The call was held for ${(waitMs / 1_000).toFixed(1)} s${by}.`;
}

/** Builds the rows of denied calls. Pass only the agents that the viewer may see. */
export function toDeniedCalls(
  agents: Iterable<AgentActivity>,
): Pick<ActivityReply, 'denials' | 'denialsNotListed'> {
  const groups = [...agents].flatMap(({ agent: name, namespace, decisions }) => {
    const denied = decisions.filter(({ outcome }) => outcome === 'deny');
    const repeats = Map.groupBy(denied, (each) =>
      [each.route ?? each.subject, each.reason, each.policy, each.limit].join('\n'),
    );
    return [...repeats.values()].flatMap(([last, ...earlier]) =>
      last === undefined ? [] : [{ agent: { name, namespace }, last, count: 1 + earlier.length }],
    );
  });
  const listed = groups.sort((a, b) => b.last.atMs - a.last.atMs).slice(0, MAX_ROWS);
  return {
    denials: listed.map(({ last, ...group }) => ({ ...toDecisionRow(last), ...group })),
    denialsNotListed: groups.length - listed.length,
  };
}
