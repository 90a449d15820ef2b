// Sends a replica's notices. They cover the budgets that it owns, all stops and approval requests, and the runaways
// that sidecars report to it.

import type { ToCommand } from '../../core/notices/notice.ts';
import type { RunawayReport } from '../../core/notices/runaway-notices.ts';
import type { BudgetLoss } from '../../core/notices/write-off-notices.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';
import { observeBudgetUsage } from '../../lib/notices/notice-metrics.ts';
import { NoticeSender, type SenderParts } from '../../lib/notices/notice-sender.ts';
import { hasReceivers, type NoticeSettings } from '../../lib/notices/notice-settings.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Lifecycle } from '../../lib/runtime/lifecycle.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { egressFromEnv } from '../../lib/runtime/outbound/egress.ts';
import type { ControlMetrics } from '../metrics.ts';
import type { OwnedShards } from '../shards/owned-shards.ts';
import { StopRegister } from '../stops/stop-register.ts';
import type { Store } from '../store/store.ts';
import { StoredSent } from './stored-sent.ts';

/** The pod of the sidecar that sent a report. */
export type SidecarPod = { readonly name: string; readonly podUid: string };

export type NoticeParts = Pick<SenderParts, 'missedPods'> & {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: ControlMetrics;
  /** Called at one replica for each runaway. `sidecar` is absent if it was found in the history of the namespace. */
  readonly onRunaway?: ((namespace: string, report: RunawayReport, sidecar?: SidecarPod) => void) | undefined;
};

type Sources = Pick<SenderParts, 'history' | 'approvals'>;

export class ReplicaNotices {
  readonly #parts: NoticeParts;
  readonly #shards: OwnedShards;
  readonly #sources: Sources;
  #sender: NoticeSender | undefined;

  constructor(parts: NoticeParts, shards: OwnedShards, sources: Sources) {
    this.#parts = parts;
    this.#sources = sources;
    this.#shards = shards;
    observeBudgetUsage(parts.metrics, shards);
  }

  start(settings: NoticeSettings, toCommand: ToCommand, lifecycle: Lifecycle): void {
    if (!hasReceivers(settings)) return;
    const { store, clock, log, metrics } = this.#parts;
    const limits = this.#shards;
    let stops: readonly StopAction[] = [];
    const end = new StopRegister(store, clock).watch((list) => {
      // Ignore an unreadable list, so that it does not appear to lift the stops.
      if (list.revision > 0) stops = list.stops;
    });
    lifecycle.onStop('stop notices', end, 0);
    this.#sender = new NoticeSender(settings, {
      ...this.#sources,
      egress: egressFromEnv(process.env),
      clock,
      log,
      metrics,
      limits,
      source: 'flyball',
      keeper: '',
      sent: new StoredSent(store, clock),
      elsewhere: () => toElsewhere(limits),
      stops: () => stops,
      missedPods: this.#parts.missedPods,
      toCommand,
    });
    this.#sender.start(lifecycle);
  }

  runaway(namespace: string, report: RunawayReport, sidecar?: SidecarPod): void {
    this.#sender?.runaway(namespace, report);
    this.#parts.onRunaway?.(namespace, report, sidecar);
  }

  writtenOff(loss: BudgetLoss): void {
    this.#sender?.writtenOff(loss);
  }
}

function toElsewhere({ allBudgets, rules }: OwnedShards): Set<string> {
  const ids = new Set(allBudgets.map(({ id }) => id));
  for (const { id } of rules) ids.delete(id);
  return ids;
}
