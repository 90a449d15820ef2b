// Where calls are recorded: the decision log, the metrics and the totals, behind one recorder.

import type { Warning } from '../../core/standing.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Lifecycle } from '../../runtime/lifecycle.ts';
import { createLineWriter } from '../../runtime/line-writer.ts';
import type { Governor } from '../call/governor.ts';
import type { Metrics } from '../metrics.ts';
import { CallRecorder, type LimitedCall, type Records } from './call-recorder.ts';
import { createLedger, type Ledger, type LedgerEntry } from './ledger.ts';
import { type UsageRow, UsageTotals } from './usage-totals.ts';

const REMEMBERED_DECISIONS = 10_000;
const LEDGER_FLUSH_MS = 200;

/** The recorder, and what can be read of it: all that has happened. */
export type CallRecords = {
  readonly recorder: CallRecorder;
  usage(): readonly UsageRow[];
  decision(id: string): LedgerEntry | undefined;
};

/** What records are made with. */
export type RecordsContext = {
  /** Undefined = decisions are remembered, and not written down. */
  readonly decisionLog: string | undefined;
  readonly clock: Clock;
  readonly governor: Governor;
  readonly metrics: Metrics;
  readonly lifecycle: Lifecycle;
  /** Time for what is left to be written when the process stops. */
  readonly closeGraceMs: number;
  readonly allowed: Records['allowed'];
  readonly told: {
    /** When a bucket reaches a band of `warnAt`, once per band. */
    limitWarned(warning: Warning): void;
    /** Of each call that was not allowed at once, or by a Shadow policy would not have been. */
    callLimited?(call: LimitedCall): void;
  };
};

/** Opens them; the lifecycle closes them, with everything written down. */
export function openCallRecords(context: RecordsContext): CallRecords {
  const { clock, governor, metrics, lifecycle } = context;
  const ledger = openLedger(context);
  const totals = new UsageTotals();
  const recorder = new CallRecorder({
    ledger,
    metrics,
    totals,
    clock,
    priorities: () => governor.priorities,
    tightest: (chain) => governor.tightest(chain),
    warnings: (chain) => governor.warnings(chain),
    warned: (warning) => context.told.limitWarned(warning),
    allowed: context.allowed,
    limited: (call) => context.told.callLimited?.(call),
  });
  lifecycle.onStop('call recorder', () => recorder.flush(), 0);
  return {
    recorder,
    usage: () => {
      recorder.flush();
      return totals.rows();
    },
    decision: (id) => {
      recorder.flush();
      return ledger.find(id);
    },
  };
}

function openLedger({ decisionLog, metrics, lifecycle, closeGraceMs }: RecordsContext): Ledger {
  const writer =
    decisionLog === undefined
      ? undefined
      : createLineWriter({ to: decisionLog, bufferBytes: 0, flushMs: LEDGER_FLUSH_MS });
  const ledger = createLedger({
    write: (lines) => writer === undefined || writer.write(lines),
    capacity: REMEMBERED_DECISIONS,
    flushMs: LEDGER_FLUSH_MS,
    onDropped: (lines) => metrics.ledgerLinesDropped.at({}).add(lines),
  });
  lifecycle.onStop(
    'decision log',
    async () => {
      ledger.close();
      await writer?.close(closeGraceMs);
    },
    closeGraceMs,
  );
  return ledger;
}
