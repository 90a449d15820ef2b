// Warns a joined run about its server's plan ceiling. The server's own warnings go only to its log.

import { CeilingWarnings, describeGap } from '../../../core/subscriptions/plan-warnings.ts';
import { localTimeZone } from '../../../lib/runtime/clock.ts';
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
  const warnings = new CeilingWarnings();
  let isStopped = false;
  const warn = (sentence: string): void => (terminal.alert ?? terminal.err)(`flyball: ${sentence}\n`, 'warn');
  const warnOfGaps = (used: RunUsage): void => {
    for (const { upstream, callsWithoutPlanReading } of used.usage) {
      if (!callsWithoutPlanReading || warnedUpstreams.has(upstream)) continue;
      warnedUpstreams.add(upstream);
      warn(describeGap(upstream, 'joined'));
    }
  };
  const warnOfWindows = (used: RunUsage): void => {
    for (const row of used.plans) {
      const sentence = warnings.next(row, row, row.ceilingPercent ?? Number.POSITIVE_INFINITY, {
        readAtMs: row.readAtMs,
        timeZone: localTimeZone(),
      });
      if (sentence !== undefined) warn(sentence);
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
