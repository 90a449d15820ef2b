// What the life of a call works with, whichever way it came.

import type { Clock } from '../../runtime/clock.ts';
import type { ApprovalGate } from '../approvals/approval-gate.ts';
import type { Workload } from '../identity/identity.ts';
import type { ToolMeter } from '../meter/tool-meter.ts';
import type { CallObserver } from './call-observer.ts';
import type { CallTracing } from './call-tracing.ts';
import type { Governor } from './governor.ts';
import type { RefusedCallers } from './denied-callers.ts';

/** One for each front end: its connections are numbered by itself. */
export type CallContext = {
  readonly governor: Governor;
  readonly approvals?: ApprovalGate;
  readonly observer: CallObserver;
  /** Undefined unless spans are exported. */
  readonly tracing?: CallTracing | undefined;
  readonly clock: Clock;
  readonly workload: Workload;
  readonly tools: ToolMeter;
  readonly refusedCallers: RefusedCallers;
  nextDecisionId(): string;
};
