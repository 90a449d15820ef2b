// Warns a joined run about its server's plan ceiling. The server's own warnings go only to its log.

import { describeWindow, isNearCeiling } from '../../../core/subscriptions/plan-ceiling.ts';
import type { Terminal } from '../../command/command.ts';
import type { RunUsage } from '../../local-sidecar/output/summary.ts';

const POLL_MS = 5_000;

/**
 * Polls the run's usage until the returned function is called. It warns once about each upstream without readings, and
 * once per period about each window that is near the ceiling.
 */
export function watchJoinedPlans(
  read: () => Promise<RunUsage | undefined>,
  terminal: Pick<Terminal, 'err' | 'alert'>,
): () => void {
  const warnedUpstreams = new Set<string>();
  const warnedUntilMs = new Map<string, number>();
  let isStopped = false;
  const warn = (sentence: string): void => (terminal.alert ?? terminal.err)(`flyball: ${sentence}\n`, 'warn');
  const warnOfGaps = (used: RunUsage): void => {
    for (const { upstream, callsWithoutPlanReading } of used.usage) {
      if (!callsWithoutPlanReading || warnedUpstreams.has(upstream)) continue;
      warnedUpstreams.add(upstream);
      warn(
        `the plan ceiling cannot be enforced at ${upstream}: a response had no usable plan reading; see the log of flyball serve`,
      );
    }
  };
  const warnOfWindows = (used: RunUsage): void => {
    for (const row of used.plans) {
      const key = `${row.account} ${row.window}`;
      const rule = { percent: row.ceilingPercent ?? Number.POSITIVE_INFINITY };
      if (!isNearCeiling(row, rule) || row.readAtMs < (warnedUntilMs.get(key) ?? 0)) continue;
      warnedUntilMs.set(key, row.resetsAtMs);
      warn(`${row.upstream} plan: ${describeWindow(row, rule)}`);
    }
  };
  const report = (used: RunUsage | undefined): void => {
    if (used === undefined || isStopped) return;
    warnOfGaps(used);
    warnOfWindows(used);
  };
  const timer = setInterval(() => void read().then(report), POLL_MS).unref();
  return () => {
    isStopped = true;
    clearInterval(timer);
  };
}
