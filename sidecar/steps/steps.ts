// The admission steps, in the order in which they run. To add a step, create a file and add it to this list.

import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { AdmissionStep } from '../call/admission-step.ts';
import type { Governor } from '../call/governor.ts';
import { approvals } from './approvals/approvals.ts';
import type { ParkedCalls } from './approvals/parked-calls.ts';
import { cheaperModels } from './cheaper-models.ts';
import { callsFitTogether } from './joint-calls.ts';
import { ownLimits, payerLimits } from './limits.ts';
import { missingFacts } from './missing-facts.ts';
import { modelNotes, type NoteParts } from './notes/note-step.ts';
import { cacheMisses } from './runaways/cache-step.ts';
import { conversations, earlyRetries } from './runaways/runaway-steps.ts';
import type { RunawayWatch } from './runaways/runaway-watch.ts';
import { savedUsage } from './saved-usage.ts';
import { sessionsAndStops } from './stops/stop-step.ts';
import { planCeilings } from './subscriptions/ceiling-step.ts';
import type { PlanWatch } from './subscriptions/plan-watch.ts';
import { undeclaredCosts } from './undeclared-costs.ts';

export type StepParts = {
  readonly governor: Governor;
  readonly clock: Clock;
  readonly runaways: RunawayWatch;
  /** Omitted if nobody can give a verdict. */
  readonly parked?: ParkedCalls | undefined;
  /** The names of the configured upstreams that are not model providers. */
  readonly toolServers?: readonly string[];
  /** Omitted in a simulation. */
  readonly log?: Log;
  /** Omitted in a simulation, whose calls have no history. */
  readonly notes?: NoteParts;
  /** Omitted in a simulation, whose calls have no responses. */
  readonly plans?: PlanWatch;
};

export function createSteps({
  governor,
  clock,
  runaways,
  parked,
  toolServers,
  log,
  notes,
  plans,
}: StepParts): AdmissionStep[] {
  return [
    sessionsAndStops(governor.active, clock),
    missingFacts(governor.active),
    // A tunnel supplies its own step, which is loaded only with the forward proxy.
    { begin: (admission) => admission.content.host?.begin(admission) },
    conversations(runaways, clock),
    earlyRetries(runaways, clock),
    cacheMisses(runaways, clock),
    callsFitTogether(governor),
    cheaperModels(governor),
    ...(plans === undefined ? [] : [planCeilings({ plans, active: governor.active, clock })]),
    ...(notes === undefined ? [] : [modelNotes(governor, notes)]),
    approvals(governor, clock, parked, { toolServers, log }),
    // A batch supplies its own step (batches.ts).
    { begin: (admission) => admission.content.batch?.begin(admission) },
    ownLimits(governor),
    payerLimits(governor),
    undeclaredCosts(governor),
    savedUsage(governor.persistence),
  ];
}
