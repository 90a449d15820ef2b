// Sets up the usage that a process saves in its state folder: that of budgets, slow rates and always-on limits, and the
// learned lengths of responses.

import { parseRunName } from '../../../core/call/pod-name.ts';
import { Estimator } from '../../../core/estimate/estimator.ts';
import type { HistoryReader } from '../../../core/history/usage-history.ts';
import { isDurable } from '../../../core/key/durable-usage.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { PolicySource } from '../../../core/policy/policy-source.ts';
import type { ReadinessCheck } from '../../../lib/runtime/health-server.ts';
import type { ProcessContext } from '../../../lib/runtime/lifecycle.ts';
import type { Problem } from '../../../lib/runtime/problem.ts';
import type { HostProgram } from '../../call/host-program.ts';
import type { Metrics } from '../../call/metrics.ts';
import type { UsageStorage } from '../../call/usage-persistence.ts';
import type { State } from '../open-state.ts';
import { SqliteFile } from '../sqlite-file.ts';
import { FolderStorage } from './folder-storage.ts';
import { readLearned, writeLearned } from './learned-file.ts';
import { PolicyPreparer } from './policy-preparer.ts';
import { USAGE_LAYOUT } from './usage-layout.ts';

export type SavedLimits = {
  /** Undefined unless usage is saved in a folder. */
  readonly storage: UsageStorage | undefined;
  /** The token estimator, including what earlier processes have learned. */
  readonly estimator: Estimator;
  /** Returns a source whose policies are ready to be saved. */
  prepare(source: PolicySource, history: Pick<HistoryReader, 'query'>): PolicySource;
  /**
   * Sets `isMachineWide` on the rules that are saved.
   * @throws Problem if these are the first rules, and they need a folder that this process does not have.
   */
  mark(rules: readonly LimitRule[], isFirst: boolean): readonly LimitRule[];
  checks(): readonly ReadinessCheck[];
};

export type SavedLimitsContext = ProcessContext &
  Pick<HostProgram, 'workload' | 'log' | 'onEvent'> & {
    readonly metrics: Metrics;
    readonly outerPids?: readonly number[] | undefined;
    readonly isSavedElsewhere?: ((rule: LimitRule) => boolean) | undefined;
    /** See `PolicyPreparerParts`. */
    readonly paths: readonly string[];
    readonly project: string | undefined;
  };

const DENIED = 'calls under a budget, a slow rate or an always-on limit are denied';
const NEW_DENIED = 'calls under a new or edited budget are denied';

/** Never throws, and does not access the folder's usage until a rule needs it. */
export function openSavedLimits(state: State, context: SavedLimitsContext): SavedLimits {
  const { lifecycle, metrics, workload, onEvent } = context;
  const estimator = new Estimator();
  if (state.kind === 'memory' || state.kind === 'control')
    return {
      storage: undefined,
      estimator,
      prepare: (source) => source,
      mark: (rules) => rules.map((rule) => (rule.isMachineWide ? withMark(rule, false) : rule)),
      checks: () => [],
    };
  // No later process has a generated name again, so its own limits end with it.
  const isTransient = (rule: LimitRule): boolean =>
    rule.per.includes('pod') && parseRunName(workload.pod) !== undefined;
  const isSaved = (rule: LimitRule): boolean =>
    (rule.isMachineWide === true || isSlow(rule)) && !isTransient(rule) && !context.isSavedElsewhere?.(rule);
  let reported: string | undefined;
  const report = (problem: Problem | undefined): void => {
    if (problem?.message === reported) return;
    reported = problem?.message;
    const effect = problem === policies.problem && policies.isOnlyStartFailing ? NEW_DENIED : DENIED;
    const sentence = problem === undefined ? 'resumed saving usage' : `${effect}: ${problem.message}`;
    onEvent({ kind: 'saving-changed', sentence, level: problem ? 'error' : 'warn', isUsageSaved: !problem });
  };
  const file = new SqliteFile(state.kind === 'folder' ? state.folder : state.problem, USAGE_LAYOUT);
  const onChange = (problem: Problem | undefined): void => {
    if (problem !== undefined || !storage.isFailing) report(problem);
    storage.invalidate();
  };
  const isNamed = state.kind === 'folder' && state.isNamed;
  const policies: PolicyPreparer = new PolicyPreparer(file, { ...context, isNamed, isSaved, onChange });
  const storage: FolderStorage = new FolderStorage(file, {
    ...context,
    findUnknown: (ruleId) => policies.findUnknown(ruleId),
    beforeStep: () => policies.retry(),
    onFailure: (problem, isFirst) => {
      metrics.useWriteFailures.at({}).add(1);
      if (isFirst) report(problem);
    },
    onRecovery: () => report(policies.problem),
  });
  if (state.folder !== undefined) estimator.resume(readLearned(state.folder));
  const close = (): void => {
    if (state.folder !== undefined) writeLearned(state.folder, estimator.learnedResponses());
    storage.close();
  };
  lifecycle.onStop('state', close, 0);
  return {
    storage,
    estimator,
    prepare: (source, history) => (state.kind === 'folder' ? policies.wrap(source, history) : source),
    mark: (rules, isFirst) => {
      if (isFirst && state.kind === 'unusable' && rules.some(isSaved)) throw state.problem;
      return rules.map((rule) => withMark(rule, isSaved(rule)));
    },
    checks: () => (storage.isOn ? [toCheck(storage.isFailing || policies.problem !== undefined)] : []),
  };
}

function isSlow({ shape, overrides = [] }: LimitRule): boolean {
  return isDurable(shape) || overrides.some(({ rule }) => isDurable(rule.shape));
}

function withMark(rule: LimitRule, isMachineWide: boolean): LimitRule {
  if ((rule.isMachineWide === true) === isMachineWide) return rule;
  const overrides = rule.overrides?.map((each) => ({ ...each, rule: { ...each.rule, isMachineWide } }));
  return { ...rule, isMachineWide, ...(overrides && { overrides }) };
}

function toCheck(isFailing: boolean): ReadinessCheck {
  const detail = isFailing ? `Failed to load or save usage: ${DENIED}.` : 'Usage is being saved.';
  return { name: 'state', ok: !isFailing, detail, advisory: true };
}
