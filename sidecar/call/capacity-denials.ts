// Shows operators the denials at internal bounds that are not decisions, and so are missing from the decision log.

import type { CapacityReason } from '../../core/denial/capacity.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { Metrics } from './metrics.ts';

const WARNING_GAP_MS = 60_000;

/** Records `count` denials, by default one. Do not call it for a denial that passes through `deny`. */
export type RecordCapacityDenial = (reason: CapacityReason, count?: number) => void;

/** The returned function counts every denial, and warns at most once a minute for each reason. */
export function createCapacityRecorder(
  metrics: Metrics,
  log: Pick<Log, 'warn'>,
  clock: Clock,
): RecordCapacityDenial {
  const warnedMs = new Map<CapacityReason, number>();
  return (reason, count = 1) => {
    metrics.capacityDenials.at({ reason }).add(count);
    const lastMs = warnedMs.get(reason);
    if (lastMs !== undefined && clock.nowMs() - lastMs < WARNING_GAP_MS) return;
    warnedMs.set(reason, clock.nowMs());
    log.warn('denying requests because Flyball has no capacity for them', { reason });
  };
}
