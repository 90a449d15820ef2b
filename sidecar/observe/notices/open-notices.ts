// Sets up the sending of a sidecar's notices. If there is a control plane, the control plane sends them instead.

import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import type { Approval } from '../../../core/approvals/approval.ts';
import type { RunawayReport } from '../../../core/notices/runaway-notices.ts';
import { observeBudgetUsage } from '../../../lib/notices/notice-metrics.ts';
import { hasReceivers } from '../../../lib/notices/notice-settings.ts';
import { SentInMemory } from '../../../lib/notices/sent-notices.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Lifecycle } from '../../../lib/runtime/lifecycle.ts';
import type { Egress } from '../../../lib/runtime/outbound/egress.ts';
import type { Governor } from '../../call/governor.ts';
import type { HostProgram } from '../../call/host-program.ts';
import type { Metrics } from '../../call/metrics.ts';
import type { ControlPlane } from '../../control/control-plane.ts';
import type { SidecarSettings } from '../../settings/settings.ts';
import type { State } from '../../state/open-state.ts';
import type { StopSources } from '../../steps/stops/stop-sources.ts';
import { SentFiles } from './sent-files.ts';

type Context = {
  readonly egress: Egress;
  readonly clock: Clock;
  readonly lifecycle: Lifecycle;
  readonly metrics: Metrics;
  readonly governor: Governor;
  readonly stops: StopSources;
  /** The open approval requests that this process stores. */
  approvals(): readonly Approval[];
  readonly control: ControlPlane | undefined;
};

/** Returns the handler for runaway reports, or undefined if no notice receiver is configured. */
export async function openNotices(
  settings: SidecarSettings,
  { state: { folder }, workload, log }: HostProgram & { readonly state: State },
  { egress, clock, lifecycle, metrics, governor, stops, approvals, control }: Context,
): Promise<((report: RunawayReport) => void) | undefined> {
  observeBudgetUsage(metrics, governor.views, ({ shared }) => control === undefined || !shared);
  if (control !== undefined) return (report) => control.reportRunaway(report);
  if (!hasReceivers(settings)) return undefined;
  // Loaded lazily to save memory, because most sidecars send no notices.
  const { NoticeSender } = await import('../../../lib/notices/notice-sender.ts');
  const sender = new NoticeSender(settings, {
    egress,
    clock,
    log,
    metrics,
    limits: governor.views,
    source: hostname(),
    // Unsaved budgets start from zero in each process, so each process gets its own id.
    keeper: folder ?? randomUUID(),
    sent: folder === undefined ? new SentInMemory() : new SentFiles(resolve(folder, 'notices'), clock),
    elsewhere: () => new Set(),
    stops: () => stops.actions,
    approvals,
    ownNamespace: workload.tenant,
    toCommand: (words) => `flyball ${words}`,
  });
  sender.start(lifecycle);
  return (report) => sender.runaway(workload.tenant, report);
}
