// The dependencies of a call from arrival to settlement, for every front end.

import type { Clock } from '../../runtime/clock.ts';
import type { Workload } from '../identity/identity.ts';
import type { ToolMeter } from '../meter/tool-meter.ts';
import type { ApprovalPort } from './approval-port.ts';
import type { CallObserver } from './call-observer.ts';
import type { CallTracing } from './call-tracing.ts';
import type { DeniedCallers } from './denied-callers.ts';
import type { Governor } from './governor.ts';

/** Each front end has its own context, because it numbers its own connections. */
export type CallContext = {
  readonly governor: Governor;
  readonly approvals?: ApprovalPort;
  readonly observer: CallObserver;
  /** Undefined unless spans are exported. */
  readonly tracing?: CallTracing | undefined;
  readonly clock: Clock;
  readonly workload: Workload;
  readonly tools: ToolMeter;
  readonly deniedCallers: DeniedCallers;
  nextDecisionId(): string;
};
