// Schedules the check for gradual growth at a sidecar that keeps its own usage history.

import { resolve } from 'node:path';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { MIN_HISTORY_DAYS } from '../../../core/history/growth.ts';
import { GrowthCheck, type GrowthCheckParts } from '../../../lib/notices/growth-check.ts';
import { SentInMemory } from '../../../lib/notices/sent-notices.ts';
import { CLOSE_GRACE_MS, type ProcessContext } from '../../../lib/runtime/lifecycle.ts';
import { within } from '../../../lib/runtime/wait.ts';
import type { RunawayWatch } from '../../steps/runaways/runaway-watch.ts';
import { SentFiles } from './sent-files.ts';

type Context = ProcessContext &
  Pick<GrowthCheckParts, 'log' | 'metrics' | 'history'> & {
    readonly runaways: Pick<RunawayWatch, 'plan' | 'notify'>;
    /** The folder of the history, or undefined if it is in memory. */
    readonly folder: string | undefined;
  };

const POLL_MS = 5_000;

/** The longest time for which the check delays an exit. */
const EXIT_WAIT_MS = 5_000;

/**
 * Checks in the background, or at the end of a run that is too short for that, but never during startup. Call it after
 * the history and the notices have been opened, so that it stops before them.
 */
export function watchGrowth(context: Context): void {
  const { clock, lifecycle, runaways, folder } = context;
  const sent = folder === undefined ? new SentInMemory() : new SentFiles(resolve(folder, 'notices'), clock);
  const check = new GrowthCheck({
    ...context,
    sent,
    policyOf: () => runaways.plan?.policy,
    report: (_, report) => runaways.notify(report),
  });
  // An in-memory history starts empty, and reading it would start a thread for nothing.
  const notBeforeMs = folder === undefined ? clock.wallMs() + MIN_HISTORY_DAYS * DAY_MS : 0;
  const isDue = (): boolean => runaways.plan !== undefined && clock.wallMs() >= notBeforeMs;
  const timer = clock.every(POLL_MS, () => void (isDue() && check.run()));
  const stop = async (): Promise<void> => {
    timer.cancel();
    if (isDue()) await within(clock, EXIT_WAIT_MS, check.runAtExit());
    check.close();
  };
  lifecycle.onStop('growth check', stop, EXIT_WAIT_MS + CLOSE_GRACE_MS);
}
