// A governor behind the admission steps, without a front end. It omits the runaway steps.

import { onTestFinished } from 'vitest';
import type { ApprovalService } from '../../lib/admin/approval-keeper.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import {
  Admission,
  type AdmissionContext,
  Admissions,
  type SubmittedCalls,
} from '../../sidecar/call/admission.ts';
import type { AdmissionStep } from '../../sidecar/call/admission-step.ts';
import type { CallObserver } from '../../sidecar/call/call-observer.ts';
import type { CallRequest } from '../../sidecar/call/call-request.ts';
import { Governor } from '../../sidecar/call/governor.ts';
import { ToolMeter } from '../../sidecar/protocol/meter/tool-meter.ts';
import { ParkedCalls } from '../../sidecar/steps/approvals/parked-calls.ts';
import type { RunawayWatch } from '../../sidecar/steps/runaways/runaway-watch.ts';
import { createSteps } from '../../sidecar/steps/steps.ts';
import { BOUNDS } from '../core/action/tool-calls.ts';
import { WORKLOAD } from './defaults.ts';

const IGNORE = (): void => undefined;
const NOBODY: ApprovalService = {
  consult: () => Promise.reject(new Error('no store')),
  release: async () => undefined,
};

export const REPEATABLE = {
  toRepeatable: () => ({ digest: 1, connection: { id: 1, isOpen: true }, repeats: undefined }),
};

export type AdmittingOptions = {
  readonly observer?: CallObserver;
  readonly parked?: ParkedCalls;
  /** Extra steps that run before the others. */
  readonly steps?: readonly AdmissionStep[];
};

export function startAdmitting(clock: Clock, given: AdmittingOptions = {}) {
  const { observer, parked = new ParkedCalls(NOBODY, clock, IGNORE), steps = [] } = given;
  const governor = new Governor(BOUNDS, clock);
  onTestFinished(() => governor.close());
  const runaways = { plan: undefined } as RunawayWatch;
  let ids = 0;
  const context: AdmissionContext = {
    governor,
    clock,
    admissions: new Admissions(governor, [...steps, ...createSteps({ governor, clock, runaways, parked })]),
    observer: observer ?? { decided: IGNORE, abandoned: IGNORE, settled: IGNORE },
    workload: WORKLOAD,
    tools: new ToolMeter(),
    nextDecisionId: () => `id-${++ids}`,
  };
  const submit = (requests: readonly CallRequest[], decided: SubmittedCalls['decided']): Admission => {
    const admission = new Admission(context);
    admission.submit({ requests, decided });
    return admission;
  };
  return { governor, context, submit };
}
