// The dependencies that every front end needs to handle a call, from arrival to settlement.

import type { Clock } from '../../lib/runtime/clock.ts';
import type { Workload } from '../identity/identity.ts';
import type { ToolMeter } from '../protocol/meter/tool-meter.ts';
import type { CallGate } from './call-gate.ts';
import type { CallObserver } from './call-observer.ts';
import type { CallTracing } from './call-tracing.ts';
import type { Governor } from './governor.ts';
import type { HostProgram } from './host-program.ts';

export type CallContext = {
  readonly governor: Governor;
  readonly observer: CallObserver;
  /** The tracer; undefined unless spans are exported. */
  readonly tracing?: CallTracing | undefined;
  readonly clock: Clock;
  readonly workload: Workload;
  /** While it is closed, a front end passes each request through it before reading the request. */
  readonly gate?: CallGate;
  readonly tools: ToolMeter;
  readonly remedyOf?: HostProgram['remedyOf'];
  /** Whether a budget may be charged for a job that this process has started. */
  readonly hasStartedJobs?: (() => boolean) | undefined;
  nextDecisionId(): string;
};
