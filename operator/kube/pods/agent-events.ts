// Records why an agent is blocked, as events on its pod. They come from the sidecars' reports, so they reach the agent's
// own namespace even if the cause is a ClusterRateLimitPolicy, which a team cannot read.
//
// Events are widely readable, so they never include a user, a session, or the detail of a denial.

import { REASON_RULES } from '../../../core/denial/deny-class.ts';
import { toKubectlCommand } from '../../../core/notices/notice.ts';
import { type RunawayReport, toRunawayRemedy } from '../../../core/notices/runaway-notices.ts';
import type { AgentActivity, LimitedDecision } from '../../../core/page/agent-activity.ts';
import { describeCause } from '../../../core/page/denial-cause.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { SidecarPod } from '../../notices/replica-notices.ts';
import type { EventBounds, Events } from '../api/events.ts';
import { isEndUserKey } from './end-user-key.ts';

/** A report also lists old denials. Those older than this, which is twice the longest report interval, get no event. */
const RECENT_MS = 120_000;

/**
 * The most events with one reason in ten minutes: for one agent and cause, for one namespace, and in total. So one agent
 * cannot silence its namespace, nor one namespace the cluster, nor frequent denials a spent budget.
 */
export const MAX_EVENTS = { cause: 5, namespace: 50, total: 1_000 } as const;

/** `subject` identifies the agent and the cause. Without a `type`, the event is a warning. */
type AgentEvent = {
  readonly type?: 'Normal';
  readonly reason: string;
  readonly subject: string;
  readonly message: string;
};

/** The bounds of an event that an agent can cause at will. See MAX_EVENTS. */
export function toAgentBounds(reason: string, namespace: string, subject: string): EventBounds {
  const quotas = [
    { key: `${reason} ${namespace} ${subject}`, max: MAX_EVENTS.cause },
    { key: `${reason} ${namespace}`, max: MAX_EVENTS.namespace },
    { key: reason, max: MAX_EVENTS.total },
  ];
  return { subject, quotas };
}

export class AgentEvents {
  readonly #events: Pick<Events, 'record'>;
  readonly #clock: Pick<Clock, 'wallMs'>;

  constructor(events: Pick<Events, 'record'>, clock: Pick<Clock, 'wallMs'>) {
    this.#events = events;
    this.#clock = clock;
  }

  /** Records the recent denials in a sidecar's report, and the calls that wait for approval. */
  recordActivity(pod: SidecarPod, agents: readonly AgentActivity[]): void {
    const sinceMs = this.#clock.wallMs() - RECENT_MS;
    for (const { namespace, agent, decisions, waitsFor = [] } of agents) {
      const denials = decisions.filter(({ outcome, atMs }) => outcome === 'deny' && atMs > sinceMs);
      const causes = Map.groupBy(
        denials,
        (denial) => `${agent} ${denial.reason} ${denial.policy} ${denial.limit} ${isOfEndUser(denial)}`,
      );
      for (const [subject, [newest]] of causes)
        if (newest !== undefined) this.#record(namespace, pod, { subject, ...describeDenial(agent, newest) });
      for (const id of waitsFor) this.#record(namespace, pod, describeWait(namespace, agent, id));
    }
  }

  /** Records a runaway that was not stopped. Without a pod, the event is on the namespace. */
  recordRunaway(namespace: string, { rule, agent, sentences }: RunawayReport, pod?: SidecarPod): void {
    const message = `${sentences} ${toRunawayRemedy(toKubectlCommand, namespace, agent)}`;
    this.#record(namespace, pod, { reason: 'RunawayDetected', subject: `${agent} ${rule}`, message });
  }

  #record(
    namespace: string,
    pod: SidecarPod | undefined,
    { type, reason, subject, message }: AgentEvent,
  ): void {
    const object = pod
      ? { kind: 'Pod', name: pod.name, uid: pod.podUid }
      : { kind: 'Namespace', name: namespace };
    this.#events.record(
      { apiVersion: 'v1', namespace, ...object },
      { type: type ?? 'Warning', reason, message },
      toAgentBounds(reason, namespace, subject),
    );
  }
}

/** Whether one user, session or customer has reached its own limit. Other reasons, such as a missing price, affect all. */
function isOfEndUser({ reason, violation, user, session, keys }: LimitedDecision): boolean {
  const values: Readonly<Record<string, string | undefined>> = { ...keys, user, session };
  const isReached = reason !== undefined && REASON_RULES[reason].byNumbers === true;
  return isReached && isEndUserKey(violation?.per ?? [], (part) => values[part]);
}

function describeDenial(agent: string, denial: LimitedDecision): Omit<AgentEvent, 'subject'> {
  const { reason = 'BUDGET_EXHAUSTED', violation, policy } = denial;
  const message = `A call of agent ${agent} was denied (${reason}). ${describeCause({ reason, violation, policy })}`;
  if (isOfEndUser(denial))
    return {
      type: 'Normal',
      reason: 'UserLimited',
      message: `${message} It is counted per ${violation?.per.join(' and ')}.`,
    };
  if (reason !== 'BUDGET_EXHAUSTED') return { reason: 'CallDenied', message };
  const { per = [], period = 'Total' } = violation ?? {};
  const each = per.length === 0 ? '' : ` It is counted per ${per.join(' and ')}.`;
  const end = period === 'Total' ? '' : `when the ${period.toLowerCase()} ends, or `;
  const who = policy.startsWith('/') ? 'a cluster administrator' : 'an administrator of this namespace';
  return {
    reason: 'BudgetExhausted',
    message: `${message}${each} Calls are allowed again ${end}when ${who} tops it up: see kubectl flyball budget --help`,
  };
}

function describeWait(namespace: string, agent: string, id: string): AgentEvent {
  const message = `A call of agent ${agent} is waiting for a verdict on approval request ${id}: run ${toKubectlCommand('approvals', namespace)}`;
  return { reason: 'ApprovalPending', subject: id, message };
}
