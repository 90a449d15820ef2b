// One sidecar, put together: policies in, calls through, records out.

import { resolve } from 'node:path';
import type { Approval, Question } from '../core/approval/approval.ts';
import type { BudgetAct, BudgetDone } from '../core/extra/budget-act.ts';
import type { HistoryReader } from '../core/history/usage-history.ts';
import { planPolicySet, planStops } from '../core/policy/plan.ts';
import type { PolicyLoad, PolicySource } from '../core/policy/policy-source.ts';
import { planAnomaly } from '../core/runaway/anomaly-plan.ts';
import type { Warning } from '../core/standing.ts';
import type { StopAct } from '../core/stop/stop-act.ts';
import { historyRoutes } from '../history/history-routes.ts';
import { type Clock, createClock } from '../runtime/clock.ts';
import { createHealthServer, joinRoutes } from '../runtime/health-server.ts';
import { observeProcess } from '../runtime/instruments.ts';
import { createLifecycle, type Lifecycle } from '../runtime/lifecycle.ts';
import type { Log } from '../runtime/log.ts';
import { Problem } from '../runtime/problem.ts';
import { createTelemetry, type Telemetry } from '../runtime/telemetry.ts';
import { reportAdaptations } from './adaptive/adaptation-report.ts';
import type { ApprovalGate } from './approvals/approval-gate.ts';
import { openApprovals } from './approvals/open-approvals.ts';
import { DECIDER_BOUNDS } from './bounds.ts';
import { createDecisionIds } from './call/decision-id.ts';
import { Governor } from './call/governor.ts';
import { observeGovernor } from './call/governor-metrics.ts';
import { logPriorities } from './call/log-priorities.ts';
import type { ControlPlane, ControlPlaneOptions } from './control/control-plane.ts';
import { lockState } from './control/state-lock.ts';
import type { GrpcContext } from './grpc-api/grpc-context.ts';
import { HttpProxy } from './http-proxy/http-proxy.ts';
import type { PersonRoutes } from './http-proxy/person-routes.ts';
import { agentLabels } from './identity/agent-labels.ts';
import { AgentRoster } from './identity/agent-roster.ts';
import type { Confirmation } from './identity/confirmation.ts';
import type { Workload } from './identity/identity.ts';
import { openUserTokens } from './identity/user-tokens.ts';
import { createModelMeter } from './meter/model-meter.ts';
import { readPrices } from './meter/price-file.ts';
import { createPriceLookup } from './meter/price-lookup.ts';
import { ToolMeter } from './meter/tool-meter.ts';
import { createMetrics, type Metrics } from './metrics.ts';
import { RecordStore } from './model-tools/record-store.ts';
import { type Observed, type OtlpContext, openOtlp } from './otlp/open-otlp.ts';
import type { Provider } from './protocol/providers.ts';
import type { LimitedCall } from './records/call-recorder.ts';
import { type CallRecords, openCallRecords } from './records/call-records.ts';
import type { LedgerEntry } from './records/ledger.ts';
import type { UsageRow } from './records/usage-totals.ts';
import { RunawayWatch } from './runaways/runaway-watch.ts';
import type { SidecarSettings } from './settings.ts';
import { StopSources } from './stops/stop-sources.ts';
import { openTasks } from './tasks/open-tasks.ts';
import { openUpstreams } from './upstream/upstream-table.ts';
import { type BudgetFolder, type KeptUse, openKeptUse } from './usage-store/kept-use.ts';
import { OwnBudgets } from './usage-store/own-budgets.ts';
import type { LimitsView, ViewQuery } from './views/limits-view.ts';
import type { PageParts, PageWish } from './views/own-page.ts';
import { createOwnViews } from './views/own-views.ts';
import { PolicyEdits } from './views/policy-edits.ts';

/** What a sidecar is made of beside its settings. */
export type SidecarParts = {
  /** Of this build. */
  readonly version: string;
  /** Of a sidecar that follows no control plane. */
  readonly source: PolicySource | undefined;
  readonly workload: Workload;
  readonly log: Log;
  readonly providers: readonly Provider[];
  /** Where the built-in upstreams are, by name; settings may replace them. */
  readonly upstreams: ReadonlyMap<string, URL>;
  /** Where budgets are kept that every `flyball run` of this user spends, unless settings have a `state`; undefined = nowhere. */
  readonly budgets?: BudgetFolder | undefined;
  /** Told when a bucket reaches a band of `warnAt`, once per band. */
  limitWarned(warning: Warning): void;
  /** Told of each call that was not allowed at once, or by a Shadow policy would not have been. */
  callLimited?(call: LimitedCall): void;
  /** The state folder of this user, where `flyball stop` writes; undefined = none is read. */
  readonly stopFolder?: string | undefined;
  /** What a person shows to lift a stop or to allow more here; undefined = there are no routes for that. */
  readonly confirmation?: Confirmation | undefined;
  /** Told of each stop that a command has made or lifted, and at the start of those that are active. */
  stopChanged?(stop: StopAct, isLifted: boolean): void;
  /** Told of each extra amount, reset and undo that was done here. */
  budgetChanged?(act: BudgetAct, done: BudgetDone): void;
  /** Told once of each runaway, and again when it is stopped: sentences for people. */
  runawayNoticed?(sentences: string): void;
  /** Told once of each approval request that a call waits for, without its arguments. */
  approvalAsked?(asked: Question & { readonly id: string }): void;
  /** Told of each answer that is given here. */
  approvalAnswered?(approval: Approval): void;
  /** Told after every change of policies, and when one was refused. */
  policiesChanged(load: PolicyLoad, revision: number): void;
};

/** A running sidecar. */
export type Sidecar = {
  readonly port: number;
  readonly healthPort: number;
  /** Where the gRPC API is, as gRPC libraries write it; undefined where it is not served. */
  readonly grpcTarget: string | undefined;
  /** Calls in progress: those being read or held, and those sent and not answered to their end. */
  readonly openCalls: number;
  /** Who spent what so far. */
  usage(): readonly UsageRow[];
  limits(query: ViewQuery): LimitsView;
  /** One of the last 10,000 decisions, and how its call ended. */
  decision(id: string): LedgerEntry | undefined;
  /** Serves the page until it is closed, and resolves to its port. Rejects with a Problem: also under a control plane. */
  servePage(wish: PageWish): Promise<number>;
  /** Drains within the grace of its settings and writes everything down. */
  close(): Promise<void>;
};

/** Extra time for parts that only write down what is left. */
const CLOSE_GRACE_MS = 2_000;

/**
 * Starts a sidecar with the policies that its source has now. Throws a Problem (INVALID) when they are broken, when a
 * file cannot be read, and the system's error when a port is taken.
 */
export async function startSidecar(settings: SidecarSettings, parts: SidecarParts): Promise<Sidecar> {
  const clock = createClock();
  const lifecycle = createLifecycle(clock);
  try {
    return await start(settings, parts, { clock, lifecycle });
  } catch (error) {
    await lifecycle.stop(CLOSE_GRACE_MS);
    throw error;
  }
}

type Foundation = { readonly clock: Clock; readonly lifecycle: Lifecycle };

async function start(
  settings: SidecarSettings,
  parts: SidecarParts,
  { clock, lifecycle }: Foundation,
): Promise<Sidecar> {
  const { metrics, telemetry } = createMetricsFor(clock);
  const kept = openKeptUse(placeOfUse(settings, parts), { clock, lifecycle, log: parts.log, metrics });
  const governed = await openGovernor(settings, parts, { clock, lifecycle, metrics, kept });
  const { governor, control, stops } = governed;
  const prices = await readPrices(settings.prices);
  const userTokens = await openUserTokens(settings, clock);
  const records = openCallRecords({
    ...{ clock, lifecycle, governor, metrics, closeGraceMs: CLOSE_GRACE_MS },
    ...toRecordPlaces(settings, parts),
    allowed: (call) => governed.runaways.allowed(call),
  });
  await followPolicies(settings, parts, { ...governed, metrics, lifecycle, kept });
  const { upstreams, close: closeUpstreams } = openUpstreams(settings, parts.providers, parts.upstreams);
  lifecycle.onStop('upstreams', closeUpstreams, CLOSE_GRACE_MS);
  const priceOf = createPriceLookup(prices, settings.unpricedModels, parts.log);
  const shared = await shareForCalls(settings, parts, { ...governed, clock, lifecycle, telemetry, records });
  const views = createOwnViews({
    ...{ version: parts.version, governor, workload: parts.workload, clock, upstreams },
    ...{ usage: records.usage, decision: records.decision },
    hasHistory: (governed.person && records.history) !== undefined,
    openByAgent: () => proxy.openByAgent(),
  });
  const proxy = new HttpProxy({
    ...shared,
    meter: createModelMeter(kept.estimator, priceOf, settings.strictCaps),
    ...{ priceOf, userTokens, upstreams, providers: parts.providers, log: parts.log, own: views },
    maxBodyBytes: settings.maxBody,
    runaways: governed.runaways,
    person: withHistory(governed.person, records.history),
    withheld: new RecordStore(placeOfWithheld(settings, parts), clock, parts.log),
    ...openTasks(settings, control?.tasks, { clock, lifecycle, metrics, log: parts.log }),
    headersTimeoutMs: settings.headersTimeout,
    requestTimeoutMs: settings.requestTimeout,
  });
  stops.onChange(() => proxy.interruptStopped());
  // Started first and so stopped last: while calls drain, probes and scrapes are still answered.
  const watched = { ...governed, proxy, kept, telemetry };
  const healthPort = await serveHealth(settings, parts, { clock, lifecycle }, watched);
  const port = await proxy.listen('127.0.0.1', settings.port);
  lifecycle.onStop('http proxy', () => proxy.close(settings.grace), settings.grace + CLOSE_GRACE_MS);
  const grpc = await serveGrpc(settings, lifecycle, { ...shared, priceOf, standings: views.standings });
  return {
    port,
    healthPort,
    grpcTarget: grpc?.target,
    get openCalls() {
      return proxy.openCalls + (grpc?.openCalls() ?? 0);
    },
    ...{ usage: records.usage, limits: views.limits, decision: records.decision },
    servePage: (wish) => servePage(wish, lifecycle, { ...governed, parts, clock, records, proxy }),
    close: async () => {
      for (const { name, error } of await lifecycle.stop(settings.grace + 2 * CLOSE_GRACE_MS)) {
        parts.log.error('stop failed', { name, error });
      }
    },
  };
}

/** The governor with the stops of this machine, and the control plane that it follows. It has no policies yet. */
async function openGovernor(
  settings: SidecarSettings,
  parts: SidecarParts,
  { clock, lifecycle, metrics, kept }: Foundation & { readonly metrics: Metrics; readonly kept: KeptUse },
) {
  const stopsChanged = (all: readonly StopAct[]): void => stops.setActs('control', all);
  const control = await openControl(settings, parts, { clock, lifecycle }, { metrics, stopsChanged });
  const governor = new Governor(DECIDER_BOUNDS, clock, { ...kept, shared: control?.limits });
  lifecycle.onStop('governor', () => governor.close(), 0);
  reportAdaptations(governor, metrics, parts.log);
  const stops = new StopSources(governor, clock, parts, control);
  await stops.followMachine(lifecycle);
  const runaways = new RunawayWatch({ clock, metrics, governor, stops, noticed: parts.runawayNoticed });
  observeGovernor(metrics, governor, runaways.held);
  const budgets = new OwnBudgets({ ...parts, governor, kept, metrics });
  const approvals = openApprovals(parts, { governor, clock, metrics, budgets }, control?.approvals);
  const routes = joinRoutes(stops.routes, approvals.routes, budgets.routes);
  const person = parts.confirmation && { confirmation: parts.confirmation, ...routes };
  const edits = new PolicyEdits(clock);
  return { governor, control, stops, runaways, approvals, person, metrics, budgets, edits };
}

function withHistory(person: PersonRoutes | undefined, history: HistoryReader | undefined) {
  return person && history ? { ...person, ...joinRoutes(person, historyRoutes(history)) } : person;
}

/** A control plane keeps the use of its limits itself. */
function placeOfUse(
  { control, state }: SidecarSettings,
  { budgets }: SidecarParts,
): Parameters<typeof openKeptUse>[0] {
  return control === undefined ? (state ?? budgets) : undefined;
}

/** The usage history lies beside what is kept of budgets, and is a control plane's where those are. */
function toRecordPlaces({ decisionLog, control, state }: SidecarSettings, parts: SidecarParts) {
  const historyPlace = control === undefined ? { folder: state ?? parts.budgets?.path } : undefined;
  return { decisionLog, historyPlace, namespace: parts.workload.tenant, log: parts.log, told: parts };
}

/** Under `flyball run` they are kept for a later run, which may resume the session. */
function placeOfWithheld({ state }: SidecarSettings, { budgets }: SidecarParts): string | undefined {
  const folder = state ?? budgets?.path;
  return folder === undefined ? undefined : resolve(folder, 'withheld');
}

/** What calls share, however they come. */
type SharedForCalls = Pick<
  GrpcContext,
  'governor' | 'clock' | 'observer' | 'workload' | 'tools' | 'roster' | 'nextDecisionId' | 'approvals'
> &
  Observed;

async function shareForCalls(
  settings: SidecarSettings,
  parts: SidecarParts,
  given: OtlpContext & { readonly approvals: ApprovalGate },
): Promise<SharedForCalls> {
  const { governor, clock, approvals } = given;
  const { workload } = parts;
  const ids = createDecisionIds(clock.wallMs());
  return {
    ...{ governor, clock, approvals },
    ...(await openOtlp(settings, parts, given)),
    workload,
    tools: new ToolMeter(),
    roster: new AgentRoster(workload.agents),
    nextDecisionId: () => ids.next(),
  };
}

/** Serves the gRPC API where it is asked for; its library is loaded only then, for it takes memory. */
async function serveGrpc(
  { grpcPort, grpcSocket, grace }: SidecarSettings,
  lifecycle: Lifecycle,
  context: GrpcContext,
): Promise<{ readonly target: string; openCalls(): number } | undefined> {
  if (grpcPort === undefined && grpcSocket === undefined) return undefined;
  const { GrpcServer } = await import('./grpc-api/grpc-server.ts');
  const server = new GrpcServer(context);
  lifecycle.onStop('grpc server', () => server.close(grace), grace + CLOSE_GRACE_MS);
  const socket = grpcSocket === undefined ? undefined : resolve(grpcSocket);
  const port = await server.listen({ port: grpcPort, socket });
  const target = socket === undefined ? `127.0.0.1:${port}` : `unix:${socket}`;
  return { target, openCalls: () => server.openCalls };
}

/** Its code is loaded only now. */
async function servePage(
  wish: PageWish,
  lifecycle: Lifecycle,
  {
    records,
    proxy,
    ...page
  }: Omit<PageParts, 'history' | 'activity'> & { records: CallRecords; proxy: HttpProxy },
): Promise<number> {
  const { history } = records;
  if (history === undefined) throw new Problem('UNSUPPORTED', 'the page is that of the control plane');
  const { serveOwnPage } = await import('./views/own-page.ts');
  const server = await serveOwnPage(wish, {
    ...page,
    history,
    activity: () => records.activity(proxy.openByAgent()),
  });
  lifecycle.onStop('page', () => server.close(0), CLOSE_GRACE_MS);
  return server.port;
}

async function serveHealth(
  settings: SidecarSettings,
  parts: SidecarParts,
  { clock, lifecycle }: Foundation,
  {
    proxy,
    governor,
    kept,
    telemetry,
    control,
  }: {
    proxy: HttpProxy;
    governor: Governor;
    kept: KeptUse;
    telemetry: Telemetry;
    control: ControlPlane | undefined;
  },
): Promise<number> {
  const health = await createHealthServer({
    host: settings.healthHost,
    port: settings.healthPort,
    clock,
    // A pod that is not ready loses its place behind its Services, and so do routes of the agent that call no model. It is
    // ready once there are policies to decide by; all else is reported.
    readiness: () => [
      proxy.isTakingCalls
        ? { name: 'calls', ok: true, detail: 'Calls are taken.' }
        : { name: 'calls', ok: false, detail: lifecycle.stopping ? 'Stopping.' : 'Starting.' },
      governor.revision > 0
        ? { name: 'policies', ok: true, detail: `Revision ${governor.revision} is in force.` }
        : { name: 'policies', ok: false, detail: 'No policies have been received yet.' },
      ...kept.checks,
      ...(control?.checks ?? []),
    ],
    scrape: () => telemetry.scrape(),
    onError: (error) => parts.log.warn('health server', { error }),
  });
  lifecycle.onStop('health server', () => health.close(CLOSE_GRACE_MS), CLOSE_GRACE_MS);
  return health.port;
}

/** Nothing is connected yet; undefined where the policies are this process's own. */
async function openControl(
  settings: SidecarSettings,
  { workload, version, log }: SidecarParts,
  { clock, lifecycle }: Foundation,
  told: Pick<ControlPlaneOptions, 'metrics' | 'stopsChanged'>,
): Promise<ControlPlane | undefined> {
  const { control, state } = settings;
  if (control === undefined) return undefined;
  if (state !== undefined) lifecycle.onStop('state lock', lockState(state), 0);
  // The library of gRPC takes memory, so only who wants it loads it.
  const { ControlPlane } = await import('./control/control-plane.ts');
  const plane = new ControlPlane({ control, settings, workload, version, clock, log, ...told });
  lifecycle.onStop('control plane', () => plane.close(), CLOSE_GRACE_MS);
  return plane;
}

function createMetricsFor(clock: Clock): { metrics: Metrics; telemetry: Telemetry } {
  const telemetry = createTelemetry(clock);
  const metrics = createMetrics(telemetry);
  observeProcess(metrics);
  return { metrics, telemetry };
}

/** Puts the first policies into force and every later good reading of them. */
async function followPolicies(
  settings: SidecarSettings,
  { source, policiesChanged, log }: SidecarParts,
  followers: {
    readonly governor: Governor;
    readonly metrics: Metrics;
    readonly lifecycle: Lifecycle;
    readonly control: ControlPlane | undefined;
    readonly kept: KeptUse;
    readonly stops: StopSources;
    readonly runaways: RunawayWatch;
    readonly approvals: ApprovalGate;
    readonly edits: PolicyEdits;
  },
): Promise<void> {
  const { governor, metrics, lifecycle, control, kept, stops } = followers;
  const agent = agentLabels(settings);
  const take = (load: PolicyLoad, revision: number): void => {
    const reach = control === undefined ? 'process' : 'cluster';
    if (load.kind === 'loaded') {
      const planned = planPolicySet(load.policies, agent, revision, reach);
      kept.prepare(planned.rules, governor.revision === 0);
      // First: new limits may let in a held call.
      stops.set('policies', planStops(load.policies, agent, revision, reach));
      const before = governor.priorities;
      followers.approvals.apply(planned);
      governor.apply(planned);
      followers.runaways.follow(planAnomaly(load.policies, agent, revision, reach));
      followers.edits.take(load, revision);
      logPriorities(log, before, governor.priorities);
    } else metrics.policyLoadFailures.at({}).add(1);
    policiesChanged(load, governor.revision);
  };
  if (control !== undefined) {
    await control.start(governor, take);
    return;
  }
  if (source === undefined) throw new Error('a sidecar without policies and without a control plane');
  const first = await source.load();
  take(first, 1);
  if (first.kind === 'broken') throw new Problem('INVALID', 'the policies are not valid');
  source.watch((load) => take(load, governor.revision + 1));
  lifecycle.onStop('policy source', () => source.close(), 0);
}
