// Sets up the settlement of open jobs: at the control plane if there is one, and otherwise in the state folder.

import type { JobStore } from '../../core/jobs/job-store.ts';
import { type OpenJob, toOpenJobs } from '../../core/jobs/open-job.ts';
import type { TableMetrics } from '../../lib/runtime/full-tables.ts';
import { CLOSE_GRACE_MS, type ProcessContext } from '../../lib/runtime/lifecycle.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import type { CallObserver } from '../call/call-observer.ts';
import type { Governor } from '../call/governor.ts';
import type { OnEvent } from '../call/host-program.ts';
import type { CallRecordPlace } from '../state/open-state.ts';
import { SqliteFile } from '../state/sqlite-file.ts';
import { JobSettlements } from './job-settlements.ts';
import { reportJob } from './job-usage.ts';
import { JOBS_LAYOUT, SqliteJobStore } from './sqlite-job-store.ts';

export type JobContext = ProcessContext & {
  readonly governor: Pick<Governor, 'active' | 'correct'>;
  readonly observer: Pick<CallObserver, 'settled'>;
  readonly log: Log;
  readonly metrics: TableMetrics;
  readonly onEvent: OnEvent;
};

export type OpenedJobs = {
  readonly settlements: JobSettlements;
  /**
   * Returns the open jobs in the state folder. With a control plane there are none.
   * @throws Problem if the jobs cannot be read.
   */
  openJobs(): readonly OpenJob[];
};

/** How often a process looks for corrections that other processes have queued. */
const CORRECTIONS_MS = 5_000;

/** Keeps open jobs in the control plane's `store`. */
export function openSharedJobs(store: JobStore, context: JobContext): OpenedJobs {
  return { settlements: startSettlements(store, context), openJobs: () => [] };
}

/** Keeps open jobs in the state folder. Without one, they are lost when this process exits. */
export function openLocalJobs(place: CallRecordPlace, context: JobContext): OpenedJobs {
  const store = openOwnStore(place, context);
  return { settlements: startSettlements(store, context), openJobs: () => toOpenJobs(store.list()) };
}

function startSettlements(store: JobStore, context: JobContext): JobSettlements {
  const settlements = new JobSettlements({ ...context, store });
  context.lifecycle.onStop('open jobs', () => settlements.close(CLOSE_GRACE_MS / 2), CLOSE_GRACE_MS);
  return settlements;
}

function openOwnStore(
  { folder, prefix }: CallRecordPlace,
  { governor, observer, clock, lifecycle, log, onEvent }: JobContext,
): SqliteJobStore {
  let isFailing = false;
  const applyCorrections = (): void => {
    try {
      const ruleIds = governor.active.policies.rules.map(({ id }) => id);
      for (const correction of store.drainCorrections(ruleIds)) governor.correct(correction);
      isFailing = false;
    } catch (error) {
      if (!isFailing) log.warn('failed to read budget corrections', { reason: toProblem(error).message });
      isFailing = true;
    }
  };
  const store = new SqliteJobStore(
    new SqliteFile(folder, { ...JOBS_LAYOUT, name: prefix + JOBS_LAYOUT.name }),
    clock,
    applyCorrections,
  );
  applyCorrections();
  const timer = clock.every(CORRECTIONS_MS, applyCorrections);
  const sinceMs = Math.floor(clock.wallMs());
  const reportOpenJobs = (): void => {
    const open = store.list();
    const own = open.filter(({ startedMs }) => startedMs >= sinceMs);
    if (folder === undefined) for (const job of open) reportJob(observer, job, [], clock.wallMs());
    else if (own.length > 0) onEvent({ kind: 'jobs-left-open', jobs: toOpenJobs(own) });
  };
  const close = (): void => {
    timer.cancel();
    if (!isFailing) reportOpenJobs();
    store.disconnect();
  };
  lifecycle.onStop('open jobs', close, 0);
  return store;
}
