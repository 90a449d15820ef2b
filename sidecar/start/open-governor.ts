// Sets up a sidecar's decision path: the governor, the admission steps and the policy watch.

import { policyLabel } from '../../core/denial/denial.ts';
import { planPayerPolicies } from '../../core/policy/delegated-rules.ts';
import {
  type LimitScope,
  planMessages,
  planStops,
  type Selectable,
  selects,
  toRules,
} from '../../core/policy/plan.ts';
import { planInSteps } from '../../core/policy/plan-in-steps.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { PolicyLoad } from '../../core/policy/policy-source.ts';
import type { Priorities } from '../../core/policy/priority.ts';
import { planAnomaly } from '../../core/runaways/anomaly-plan.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';
import { reportFull } from '../../lib/runtime/full-tables.ts';
import { CLOSE_GRACE_MS, type Lifecycle, type ProcessContext } from '../../lib/runtime/lifecycle.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { Egress } from '../../lib/runtime/outbound/egress.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { Steps } from '../../lib/runtime/slices.ts';
import { StepQueue } from '../../lib/runtime/step-queue.ts';
import type { ActiveRules, PlannedPolicies } from '../call/active-rules.ts';
import { Governor } from '../call/governor.ts';
import { observeGovernor } from '../call/governor-metrics.ts';
import type { Metrics } from '../call/metrics.ts';
import type { ControlPlane, ControlPlaneOptions } from '../control/control-plane.ts';
import { discardCopiedState } from '../control/state/copied-state.ts';
import { lockState } from '../control/state/state-lock.ts';
import { reportClaimProblems } from '../observe/claim-reports.ts';
import { openNotices } from '../observe/notices/open-notices.ts';
import { PolicyEdits } from '../observe/views/policy-edits.ts';
import { agentLabels } from '../settings/agent-labels.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import { OwnBudgets } from '../state/usage/own-budgets.ts';
import type { SavedLimits } from '../state/usage/saved-limits.ts';
import { reportAdaptations } from '../steps/adaptive/adaptation-report.ts';
import { openApprovals } from '../steps/approvals/open-approvals.ts';
import type { RecordStore } from '../steps/record-store.ts';
import { RunawayWatch } from '../steps/runaways/runaway-watch.ts';
import { createSteps } from '../steps/steps.ts';
import { StopSources } from '../steps/stops/stop-sources.ts';
import { PlanWatch } from '../steps/subscriptions/plan-watch.ts';
import { SavedPlans } from '../steps/subscriptions/saved-plans.ts';
import { toolServerNames } from '../upstream/upstream-table.ts';
import { DECIDER_BOUNDS } from './bounds.ts';
import type { OpenedParts, SidecarParts } from './sidecar-parts.ts';

/** Creates the governor, with this machine's stops and the control plane client. It has no policies yet. */
export async function openGovernor(
  settings: SidecarSettings,
  parts: OpenedParts,
  {
    clock,
    lifecycle,
    metrics,
    saved,
    egress,
    notes,
  }: ProcessContext & {
    readonly notes: RecordStore;
    readonly egress: Egress;
    readonly metrics: Metrics;
    readonly saved: SavedLimits;
  },
) {
  const stopsChanged = (all: readonly StopAction[]): void => stops.setActions('control', all);
  const control = await openControl(settings, parts, { clock, lifecycle }, { metrics, stopsChanged });
  const onFull = (): void => reportFull(metrics, 'keys');
  const governor = new Governor({ ...DECIDER_BOUNDS, onFull }, clock, {
    storage: saved.storage,
    findOuterCharges: parts.findOuterCharges,
    isForwarded: parts.isForwarded,
    shared: control?.limits,
    Shares: control?.Shares,
  });
  lifecycle.onStop('governor', () => governor.close(), 0);
  reportAdaptations(governor, metrics, parts.log);
  governor.active.onClaimProblem = reportClaimProblems(parts.log);
  const stops = new StopSources(governor.active, clock, parts, control);
  await stops.watchMachine(lifecycle);
  const budgets = new OwnBudgets({
    ...parts,
    governor,
    metrics,
    folder: saved.storage && parts.state.folder,
  });
  const { parked, keeper, approvals, openRequests } = openApprovals(
    parts,
    { clock, metrics, budgets },
    control,
  );
  const reported = await openNotices(settings, parts, {
    egress,
    clock,
    lifecycle,
    metrics,
    governor,
    stops,
    control,
    approvals: openRequests,
  });
  const runaways = new RunawayWatch({
    clock,
    metrics,
    active: governor.active,
    stops,
    reported,
    onEvent: parts.onEvent,
  });
  observeGovernor(metrics, governor, runaways.held);
  const edits = new PolicyEdits(clock);
  const savedPlans = new SavedPlans(parts.state.folder, clock, parts.log);
  const plans = new PlanWatch({ saved: savedPlans, active: governor.active, clock, onEvent: parts.onEvent });
  const steps = createSteps({
    governor,
    clock,
    runaways,
    parked: parts.lacksApprover ? undefined : parked,
    toolServers: toolServerNames(settings, parts.providers, parts.upstreams),
    log: parts.log,
    plans,
    notes: { store: notes, log: parts.log },
  });
  return {
    governor,
    control,
    stops,
    steps,
    runaways,
    keeper,
    approvals,
    metrics,
    budgets,
    edits,
    plans,
    state: parts.state,
  };
}

/** Creates the control plane client without connecting it. Undefined for a standalone sidecar. */
async function openControl(
  settings: SidecarSettings,
  { workload, version, log, gateway, state: { folder: state } }: OpenedParts,
  { clock, lifecycle }: ProcessContext,
  callbacks: Pick<ControlPlaneOptions, 'metrics' | 'stopsChanged'>,
): Promise<ControlPlane | undefined> {
  const { control } = settings;
  if (control === undefined) return undefined;
  if (state !== undefined) lifecycle.onStop('state lock', lockState(state), 0);
  const folder = settings.podState ?? state;
  if (folder !== undefined) discardCopiedState(folder, settings.controlToken, log);
  // Load the gRPC library only when needed, to save memory.
  const { ControlPlane, LEAVE_MS } = await import('../control/control-plane.ts');
  const plane = new ControlPlane({
    control,
    settings,
    folder,
    workload,
    version,
    clock,
    log,
    gatewayKeys: gateway?.keys,
    ...callbacks,
  });
  lifecycle.onStop('control plane', () => plane.close(), LEAVE_MS + CLOSE_GRACE_MS);
  return plane;
}

/** Activates the first policies, and then every later valid version of them. */
export async function watchPolicies(
  settings: SidecarSettings,
  { source, onEvent, log, gateway }: SidecarParts,
  targets: {
    readonly governor: Governor;
    readonly metrics: Metrics;
    readonly lifecycle: Lifecycle;
    readonly control: ControlPlane | undefined;
    readonly saved: SavedLimits;
    readonly edits: PolicyEdits;
  },
): Promise<void> {
  const { governor, metrics, lifecycle, control, saved } = targets;
  const reach = control === undefined ? 'process' : 'cluster';
  if (gateway !== undefined) warnWhenUnselected(log, governor.active);
  let applied: { readonly load: PolicyLoad; readonly caps: readonly Policy[] | undefined } | undefined;
  function* activate(
    load: PolicyLoad & { readonly kind: 'loaded' },
    agent: Selectable,
    revision: number,
  ): Steps {
    const [before, caps] = [governor.active.policies, gateway?.keys.index.capPolicies];
    const selected = load.policies.filter((policy) => selects(policy, agent, reach));
    const planned = yield* planAll(load.policies, { agent, revision, reach, selected, caps });
    governor.apply({ ...planned, rules: saved.mark(planned.rules, before.revision === 0) });
    targets.edits.record(load, revision);
    logPriorities(log, before.priorities, governor.active.policies.priorities);
    if (revision === before.revision && caps === applied?.caps) logSelection(log, selected);
    applied = { load, caps };
  }
  /**
   * Calls are decided under the old policies until the last step. A file change increments the revision. A change of
   * labels or caps reapplies the active revision.
   */
  function* applyLoad(load: PolicyLoad, published?: number): Steps {
    const agent = control?.labels.current ?? agentLabels(settings);
    const before = governor.active.policies;
    const revision = published ?? before.revision + 1;
    if (load.kind === 'loaded') {
      yield* activate(load, agent, revision);
      if (revision === before.revision) return;
    }
    if (load.kind === 'broken' || load.unread !== undefined) metrics.policyLoadFailures.at({}).add(1);
    onEvent({ kind: 'policies-changed', load, agent, revision: governor.active.policies.revision });
  }
  if (control !== undefined) {
    if (gateway !== undefined) gateway.keys.applyCaps = () => control.reapplyPolicies();
    await control.start(governor, applyLoad);
    return;
  }
  if (source === undefined) throw new Error('a sidecar requires either policies or a control plane');
  const first = await source.load();
  const changes = new StepQueue();
  function* reapply(): Steps {
    if (applied !== undefined) yield* applyLoad(applied.load, governor.active.policies.revision);
  }
  if (gateway !== undefined) gateway.keys.applyCaps = () => changes.run(reapply());
  await changes.run(applyLoad(first));
  if (first.kind === 'broken') throw new Problem('INVALID', 'the policies are not valid');
  source.watch((load) => void changes.run(applyLoad(load)));
  lifecycle.onStop('policy changes', () => changes.close(), 0);
  lifecycle.onStop('policy source', () => source.close(), 0);
}

type PlanContext = {
  readonly agent: Selectable;
  readonly revision: number;
  readonly reach: LimitScope;
  /** The policies that select the agent. */
  readonly selected: readonly Policy[];
  /** The policies for the caps of a gateway's users; undefined unless this is a gateway. */
  readonly caps: readonly Policy[] | undefined;
};

function* planAll(
  policies: readonly Policy[],
  { agent, revision, reach, selected, caps }: PlanContext,
): Generator<undefined, PlannedPolicies> {
  const payerPolicies = reach === 'cluster' ? planPayerPolicies(policies, agent, revision) : undefined;
  const stops = planStops(policies, agent, revision, reach);
  const anomaly = planAnomaly(policies, agent, revision, reach);
  const planned = yield* planInSteps(policies, agent, revision, reach);
  // Caps apply whatever the gateway's labels are.
  const capRules = (caps ?? []).flatMap((policy) =>
    policy.limits.flatMap((limit) => toRules(policy, limit, revision, reach === 'cluster')),
  );
  const parts = selected.flatMap(({ customParts = [] }) => customParts);
  return {
    ...planned,
    rules: [...planned.rules, ...capRules],
    stops,
    anomaly,
    payerPolicies,
    messages: planMessages(policies),
    custom: { parts, labels: agent, recordsTokenIds: caps !== undefined },
    isUnselected: selected.length === 0,
  };
}

/** Warns when a gateway starts without a policy, and whenever it loses its last one. */
function warnWhenUnselected(log: Log, active: ActiveRules): void {
  let hasWarned = false;
  active.onChange(() => {
    const { isUnselected = false } = active.policies;
    if (isUnselected && !hasWarned)
      log.warn(
        'no policy selects this gateway, so no limit applies to its callers: add a policy that selects its namespace and labels',
      );
    hasWarned = isUnselected;
  });
}

function logSelection(log: Log, selected: readonly Policy[]): void {
  log.info('labels changed: updated the applicable policies', {
    policy: selected.map(policyLabel).join(' '),
  });
}

function logPriorities(log: Log, before: Priorities, { namespace, cluster }: Priorities): void {
  if (namespace === before.namespace && cluster === before.cluster) return;
  log.info('priority changed', { priority: namespace, clusterPriority: cluster });
}
