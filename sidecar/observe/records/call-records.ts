// Sets up the decision log, the usage totals and the usage history behind one call recorder.

import { resolve } from 'node:path';
import type { Call } from '../../../core/call/call.ts';
import type { HourSums } from '../../../core/history/hour-sums.ts';
import type { HistoryReader } from '../../../core/history/usage-history.ts';
import type { AgentActivity } from '../../../core/page/agent-activity.ts';
import { STANDARD_OUTPUT } from '../../../lib/agent-env/call-settings.ts';
import { HISTORY_FILE, openHistory } from '../../../lib/history/sqlite-history.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Lifecycle } from '../../../lib/runtime/lifecycle.ts';
import { toProblem } from '../../../lib/runtime/problem.ts';
import { createReopeningWriter } from '../../../lib/runtime/reopening-writer.ts';
import type { Governor } from '../../call/governor.ts';
import type { OnEvent } from '../../call/host-program.ts';
import type { Metrics } from '../../call/metrics.ts';
import type { OpenCount } from '../../call/open-calls.ts';
import { CallHistory, type ProjectOf } from './call-history.ts';
import { CallRecorder, type RecorderContext } from './call-recorder.ts';
import { createDecisionLogger, type DecisionLogger, type LogEntry } from './decision-log.ts';
import type { MinuteUsage } from './last-minute.ts';
import { type UsageRow, UsageTotals } from './usage-totals.ts';

const REMEMBERED_DECISIONS = 10_000;
const DECISION_LOG_FLUSH_MS = 200;

/** The recorder, and read access to its records. Reads include events that were still pending. */
export type CallRecords = {
  readonly recorder: CallRecorder;
  usage(): readonly UsageRow[];
  /**
   * Records that prompt cache misses account for `micros` of the spend. The amount is attributed to the call's agent
   * and model.
   */
  lostToCache(call: Call, micros: number): void;
  /** Counts a call under a plan ceiling that brought no usable reading. */
  lackedPlanReading(call: Call): void;
  lastMinute(agent: string): MinuteUsage | undefined;
  decision(id: string): LogEntry | undefined;
  /** Reopens the decision log after a rotation. See `Sidecar.reopenLog`. */
  reopenLog(): void;
  /** Hourly sums that are not stored yet. Under a control plane, the usage reporter consumes them. */
  readonly sums: HourSums;
  /** The usage history, including every call so far. Undefined if a control plane stores it. */
  readonly history: HistoryReader | undefined;
  /** The activity of each agent that has made a call. */
  activity(openByAgent: ReadonlyMap<string, OpenCount>): AgentActivity[];
};

/** The dependencies of `openCallRecords`. */
export type CallRecordsContext = {
  /** The path of the decision log. If undefined, decisions are kept only in memory. */
  readonly decisionLog: string | undefined;
  /** Where to store the history; undefined if a control plane stores it. */
  readonly historyStorage: HistoryStorage | undefined;
  /** See `SidecarParts.isRecordedElsewhere`. */
  readonly isRecordedElsewhere?: ((call: Call) => boolean) | undefined;
  readonly projectOf?: ProjectOf | undefined;
  readonly policyPaths?: readonly string[] | undefined;
  /** The totals to add to. Defaults to a new instance. */
  readonly totals?: UsageTotals | undefined;
  readonly namespace: string;
  readonly clock: Clock;
  readonly governor: Governor;
  readonly metrics: Metrics;
  readonly lifecycle: Lifecycle;
  /** The time allowed for flushing at shutdown. */
  readonly closeGraceMs: number;
  readonly decided?: RecorderContext['decided'];
  readonly coveredByPlan?: RecorderContext['coveredByPlan'];
  readonly onEvent: OnEvent;
};

/** Where the history is stored. Without a folder it is in memory and is lost on exit. */
type HistoryStorage = { readonly folder: string | undefined };

type Context = {
  readonly clock: Clock;
  readonly lifecycle: Lifecycle;
  readonly closeGraceMs: number;
  failed(sentence: string): void;
};

/** The interval between saves, which bounds how much a crash can lose. */
const SAVE_MS = 2_000;

/** An in-memory history starts its worker thread once this many rows are pending, or on the first read. */
const WAITING_ROWS = 1_000;

/** Opens the records. The lifecycle flushes and closes them. */
export function openCallRecords(context: CallRecordsContext): CallRecords {
  const { clock, governor, metrics, lifecycle, onEvent } = context;
  const failed = (sentence: string): void => onEvent({ kind: 'saving-changed', sentence, level: 'warn' });
  const { decisionLogger, reopenLog } = openDecisionLogger(context, failed);
  const totals = context.totals ?? new UsageTotals();
  const calls = new CallHistory(
    context.namespace,
    context.isRecordedElsewhere,
    context.projectOf,
    context.policyPaths,
  );
  const { historyStorage } = context;
  const history =
    historyStorage &&
    startHistorySaver(calls.sums, historyStorage, { ...context, failed }, () => recorder.flush());
  const recorder: CallRecorder = new CallRecorder({
    decisionLogger,
    metrics,
    totals,
    history: calls,
    clock,
    priorities: () => governor.active.policies.priorities,
    tightest: (chain) => governor.views.tightest(chain),
    warnings: (chain) => governor.views.warnings(chain),
    warned: (warning, call) => onEvent({ kind: 'limit-warning', warning, call }),
    decided: context.decided,
    coveredByPlan: context.coveredByPlan,
    limited: (call) => onEvent({ kind: 'call-limited', call }),
  });
  lifecycle.onStop('call recorder', () => recorder.flush(), 0);
  return {
    recorder,
    history,
    reopenLog,
    sums: calls.sums,
    activity: (openByAgent) => {
      recorder.flush();
      return calls.activity(openByAgent);
    },
    usage: () => {
      recorder.flush();
      return totals.rows();
    },
    lostToCache: (call, micros) => {
      totals.lostToCache(call, micros);
      calls.lostToCache(call, micros, clock.wallMs());
    },
    lackedPlanReading: (call) => totals.lackedPlanReading(call),
    lastMinute: (agent) => {
      recorder.flush();
      return calls.lastMinute(agent, clock.wallMs());
    },
    decision: (id) => {
      recorder.flush();
      return decisionLogger.find(id);
    },
  };
}

function openDecisionLogger(
  { clock, decisionLog, metrics, lifecycle, closeGraceMs }: CallRecordsContext,
  failed: (sentence: string) => void,
): { readonly decisionLogger: DecisionLogger; reopenLog(): void } {
  // Write to the file descriptor, because a container's user may lack permission to open standard output by path.
  const writer =
    decisionLog === undefined
      ? undefined
      : createReopeningWriter({
          to: decisionLog === STANDARD_OUTPUT ? 1 : decisionLog,
          bufferBytes: 0,
          flushMs: DECISION_LOG_FLUSH_MS,
          onFailure: ({ code }) =>
            failed(
              `failed to write the decision log ${decisionLog}: ${code === 'ENOSPC' ? 'the disk is full; free up space' : code} (lines may be lost; limits are still enforced)`,
            ),
        });
  const decisionLogger = createDecisionLogger({
    clock,
    write: writer && ((lines) => writer.write(lines)),
    capacity: REMEMBERED_DECISIONS,
    flushMs: DECISION_LOG_FLUSH_MS,
    onDropped: (lines) => metrics.logLinesDropped.at({}).add(lines),
  });
  lifecycle.onStop(
    'decision log',
    async () => {
      decisionLogger.close();
      await writer?.close(closeGraceMs);
    },
    closeGraceMs,
  );
  const reopenLog = (): void => {
    try {
      writer?.reopen();
    } catch (error) {
      failed(
        `failed to reopen the decision log, so the old file is still in use: ${toProblem(error).message}`,
      );
    }
  };
  return { decisionLogger, reopenLog };
}

// Saves the hourly sums of a standalone sidecar to its usage history. Calls never wait for a save, and a failed save
// does not affect them.

/**
 * Saves `sums` periodically and before each read. `record` adds pending events to `sums`. If a save fails, the sums are
 * kept and retried.
 */
function startHistorySaver(
  sums: HourSums,
  { folder }: HistoryStorage,
  { clock, lifecycle, closeGraceMs, failed }: Context,
  record: () => void,
): HistoryReader {
  const history = openHistory(folder === undefined ? undefined : resolve(folder, HISTORY_FILE));
  let isFailing = false;
  const add = async (): Promise<void> => {
    record();
    const taken = sums.drain();
    try {
      await history.add(taken);
      isFailing = false;
    } catch (error) {
      for (const sum of taken) sums.add(sum);
      if (!isFailing)
        failed(`${toProblem(error).message} (the usage history is not saved; limits are still enforced)`);
      isFailing = true;
    }
  };
  let saving = Promise.resolve();
  const save = (): Promise<void> => {
    saving = saving.then(add);
    return saving;
  };
  const timer = clock.every(SAVE_MS, () => {
    if (sums.size > (folder === undefined ? WAITING_ROWS : 0)) void save();
  });
  const close = async (): Promise<void> => {
    timer.cancel();
    if (folder !== undefined) await save();
    await history.close();
  };
  lifecycle.onStop('usage history', close, closeGraceMs);
  return {
    query: (query) => save().then(() => history.query(query)),
    revisions: (spans) => save().then(() => history.revisions(spans)),
  };
}
