// Assembles and starts one sidecar: policies, governor, proxy, records and servers.

import { resolve } from 'node:path';
import { type AgentActivity, withWaits } from '../../core/page/agent-activity.ts';
import type { PlanView } from '../../core/subscriptions/plan-view.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { watchClock } from '../../lib/runtime/clock-watch.ts';
import { reportFull } from '../../lib/runtime/full-tables.ts';
import { observeProcess } from '../../lib/runtime/instruments.ts';
import {
  CLOSE_GRACE_MS,
  createLifecycle,
  type Lifecycle,
  type ProcessContext,
} from '../../lib/runtime/lifecycle.ts';
import { createTelemetry, type Telemetry } from '../../lib/runtime/telemetry.ts';
import type { ActiveRules } from '../call/active-rules.ts';
import { createCapacityRecorder, type RecordCapacityDenial } from '../call/capacity-denials.ts';
import { createDecisionIds } from '../call/decision-id.ts';
import { createMetrics, type Metrics } from '../call/metrics.ts';
import type { ControlPeers } from '../control/control-peers.ts';
import type { Captured } from '../front-ends/capture/captured.ts';
import type { OwnerStore } from '../front-ends/gateway/objects/owner-store.ts';
import type { GrpcContext } from '../front-ends/grpc/grpc-context.ts';
import type { RelayFrontEnd } from '../front-ends/http/forward-front-end.ts';
import { HttpProxy } from '../front-ends/http/http-proxy.ts';
import type { NextSidecar } from '../front-ends/http/next-sidecar.ts';
import type { RequestPath } from '../front-ends/http/request-router.ts';
import type { OpenSockets } from '../front-ends/http/socket-front-end.ts';
import { AgentRoster } from '../identity/agent-roster.ts';
import type { SidecarTokens } from '../identity/user-tokens.ts';
import { openLocalJobs, openSharedJobs } from '../jobs/open-jobs.ts';
import { openBypassWatch } from '../observe/bypass/open-bypass-watch.ts';
import { watchGrowth } from '../observe/notices/watch-growth.ts';
import { openOtlp } from '../observe/otlp/open-otlp.ts';
import type { CallObservation, OtlpContext } from '../observe/otlp/otlp-context.ts';
import { type CallRecords, openCallRecords } from '../observe/records/call-records.ts';
import type { LogEntry } from '../observe/records/decision-log.ts';
import { type UsageRow, withSellers } from '../observe/records/usage-totals.ts';
import type { LimitsView, OwnLimitStatus, ViewQuery } from '../observe/views/limits-view.ts';
import type { OwnPageOptions } from '../observe/views/own-page.ts';
import { withScopes } from '../observe/views/own-standing.ts';
import { createOwnViews } from '../observe/views/own-views.ts';
import { createModelMeter } from '../protocol/meter/model-meter.ts';
import type { PriceIdentity } from '../protocol/meter/open-prices.ts';
import { ToolMeter } from '../protocol/meter/tool-meter.ts';
import { openSettings } from '../settings/open-settings.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import { type CallRecordPlace, JOINED, openState, type State } from '../state/open-state.ts';
import type { OwnBudgets } from '../state/usage/own-budgets.ts';
import { openSavedLimits } from '../state/usage/saved-limits.ts';
import type { OwnApprovals } from '../steps/approvals/open-approvals.ts';
import { mergeNotes } from '../steps/notes/note-record.ts';
import { RecordStore } from '../steps/record-store.ts';
import type { SendWholeRequest } from '../transport/http1/local-transfer.ts';
import { openUpstreams, toEgress, type UpstreamTable, withStoredKeys } from '../upstream/upstream-table.ts';
import { toPortAccess } from './allowed-accounts.ts';
import { createGate } from './create-gate.ts';
import { followLocalRestrictions, openGatewayStores } from './gateway-stores.ts';
import { moveUsage, prepareMove } from './move-usage.ts';
import { openGovernor, watchPolicies } from './open-governor.ts';
import { serveCalls, serveGrpc, serveHealth, servePage } from './side-servers.ts';
import { toAdminRoutes } from './sidecar-admin.ts';
import type { OpenedParts, SidecarParts } from './sidecar-parts.ts';
import { openTools } from './tool-protocols.ts';

/** A running sidecar. */
export type Sidecar = {
  readonly port: number;
  readonly healthPort: number;
  /** The target of the gRPC API, in the form that gRPC libraries take. Undefined if the API is off. */
  readonly grpcTarget: string | undefined;
  /** The running capture; undefined unless capture is enabled. */
  readonly captured: Captured | undefined;
  readonly upstreams: UpstreamTable['upstreams'];
  readonly state: State;
  readonly requestPath: RequestPath;
  /** Sends a request from this process to `port`, without a socket. */
  readonly send: SendWholeRequest;
  readonly userTokens: SidecarTokens;
  readonly recordCapacityDenial: RecordCapacityDenial;
  readonly metrics: Pick<Metrics, 'gatewayAuthFailures' | 'tableFull'>;
  readonly active: Pick<ActiveRules, 'policies' | 'stops' | 'onChange'>;
  readonly priceIdentity: PriceIdentity;
  /** Calls in progress: being read, held, or waiting for the end of their response. */
  readonly openCalls: number;
  /** Finds and changes the budgets that this process manages. Needs no confirmation code. */
  readonly budgets: Pick<OwnBudgets, 'find' | 'act'>;
  readonly approvals: OwnApprovals;
  /** Finds the other replicas of a gateway; undefined without a control plane. */
  readonly discovery: ControlPeers | undefined;
  /** The owners of the objects that a gateway's callers have stored at providers. */
  readonly objectOwners: OwnerStore;
  /** False until the first policies are active. */
  hasPolicies(): boolean;
  /** The usage so far, by agent, upstream and model or tool. */
  usage(): readonly UsageRow[];
  /** The subscription plans that the runs of this process have seen, the most recent last. */
  plans(): readonly PlanView[];
  limits(query: ViewQuery): LimitsView;
  /** The same limits as `limits`, as raw statuses. */
  limitStatuses(query: ViewQuery): OwnLimitStatus[];
  /** Looks up a decision and the outcome of its call. Only the last 10,000 decisions are available. */
  decision(id: string): LogEntry | undefined;
  /**
   * Serves the web UI until the sidecar closes, and resolves to its port.
   * @throws Problem (as a rejection) if the UI fails to start, or if the sidecar uses a control plane.
   */
  servePage(options: OwnPageOptions): Promise<number>;
  /** Reopens the decision log by path after a rotation. No line is lost. Never throws. */
  reopenLog(): void;
  /** Drains open calls within the configured grace period, and flushes all records. */
  close(): Promise<void>;
};

/**
 * Starts a sidecar with the current policies of its source.
 *
 * @throws A Problem (INVALID) if the policies are invalid or a file cannot be read, or a system error if a port is in
 * use.
 * @example
 * ```ts
 * const sidecar = await startSidecar(settings, parts);
 * process.once('SIGTERM', () => void sidecar.close());
 * ```
 */
export async function startSidecar(settings: SidecarSettings, parts: SidecarParts): Promise<Sidecar> {
  const { clock } = parts;
  const lifecycle = createLifecycle(clock);
  lifecycle.onStop('clock', watchClock(clock, parts.log), 0);
  try {
    return await start(
      settings,
      { ...parts, state: openState(settings, parts.userFolder) },
      { clock, lifecycle },
    );
  } catch (error) {
    await lifecycle.stop(CLOSE_GRACE_MS);
    throw error;
  }
}

async function start(
  settings: SidecarSettings,
  parts: OpenedParts,
  { clock, lifecycle }: ProcessContext,
): Promise<Sidecar> {
  const { metrics, telemetry } = createMetricsFor(clock);
  const context = { clock, lifecycle, metrics, log: parts.log, egress: toEgress(settings, parts.log) };
  const bypass = openBypassWatch(settings, parts, context);
  const { state, policyPaths: paths = [] } = parts;
  const project = parts.projectOf?.({ pod: parts.workload.pod, run: undefined });
  const saved = openSavedLimits(state, { ...parts, ...context, paths, project });
  const { notes, withheld } = openRecordStores(parts, clock);
  const governorParts = await openGovernor(settings, parts, { ...context, saved, notes });
  const { governor, control } = governorParts;
  const objectOwners = openGatewayStores(settings, parts, control, context);
  const { prices, priceIdentity, userTokens } = await openSettings(settings, parts, control, {
    ...context,
    requirePolicy: (needsPolicy) => governor.active.requirePolicy(needsPolicy),
  });
  const records = openRecords(settings, parts, { ...governorParts, ...context });
  governor.toolFacts.onListed = parts.onToolListed;
  const source =
    parts.source && records.history ? saved.prepare(parts.source, records.history) : parts.source;
  await watchPolicies(settings, { ...parts, source }, { ...governorParts, metrics, lifecycle, saved });
  if (control !== undefined) {
    followLocalRestrictions(parts, context);
    await moveUsage(settings, parts, { control, governor }, context);
  }
  prepareMove(parts, governor, context);
  if (state.kind === 'unusable')
    parts.onEvent({
      kind: 'saving-changed',
      level: 'warn',
      sentence: `the usage history is not saved: ${state.problem.message}`,
    });
  const { table, forward, relay } = await openDestinations(settings, parts, lifecycle);
  const { upstreams, catalog, providers } = table;
  const shared = await shareForCalls(settings, parts, {
    ...governorParts,
    ...context,
    telemetry,
    records,
    hasStartedJobs: (): boolean => settlements.hasStartedJobs,
  });
  const jobContext = { ...parts, ...shared, ...context };
  const { settlements, openJobs } =
    control === undefined
      ? openLocalJobs(callRecordPlaceOf(parts), jobContext)
      : openSharedJobs(control.jobs, jobContext);
  const usage = () => withSellers(records.usage(), upstreams);
  const plans = () => governorParts.plans.views();
  const activity = (): AgentActivity[] => records.activity(proxy.openByAgent());
  const own = createOwnViews({
    version: parts.version,
    governor,
    workload: parts.workload,
    userTokens,
    clock,
    upstreams,
    providers,
    usage,
    plans,
    decision: records.decision,
    isForwardProxy: settings.forwardProxy,
    hasHistory: (parts.confirmation && records.history) !== undefined,
    namesAgent: parts.namesAgent,
    lastMinute: records.lastMinute,
    openByAgent: () => proxy.openByAgent(),
    activity,
  });
  const access = toPortAccess(settings, parts, [...upstreams.values()]);
  const proxy = new HttpProxy({
    ...shared,
    meter: createModelMeter(saved.estimator, prices, settings.strictCaps),
    prices,
    settlements,
    plans: governorParts.plans,
    upstreams,
    catalog,
    providers,
    forward,
    next: await openNextSidecar(settings, parts, table, lifecycle),
    relay: settings.podState === undefined ? relay : undefined,
    log: parts.log,
    own,
    userTokens,
    maxBodyBytes: settings.maxBody,
    longDenials: settings.longDenials,
    measuresCacheLoss: parts.measuresCacheLoss,
    onToolsOffered: parts.onToolsOffered,
    memoryLimitBytes: parts.memoryLimitBytes ?? process.constrainedMemory(),
    isGateway: !!parts.gateway,
    signing: settings,
    clientSeen: bypass?.clientSeen,
    admin: toAdminRoutes({ ...governorParts, openJobs }, records.history, parts.confirmation),
    access,
    withheld,
    ...openTools(settings, control?.tasks, {
      ...shared,
      ...context,
      state,
      upstreams,
      own,
      isGateway: !!parts.gateway,
      isJoined: !!parts.joined,
    }),
    headersTimeoutMs: settings.headersTimeout,
    requestTimeoutMs: settings.requestTimeout,
    openSockets: settings.websockets === 'on' ? openSockets : undefined,
  });
  governor.active.onChange(() => proxy.interruptStopped());
  control?.usage.start({
    sums: records.sums,
    activity: () => withScopes(withWaits(activity(), governorParts.approvals.held()), governor),
  });
  // Start the health server first so that it stops last, and still serves probes and scrapes while calls drain.
  const watched = { ...governorParts, proxy, saved, telemetry, userTokens };
  const healthPort = await serveHealth(settings, parts, { clock, lifecycle }, watched);
  await bypass?.start({ upstreams, control, ownPort: healthPort, hasCalled: () => activity().length > 0 });
  const { port, captured } = await serveCalls(settings, parts, { clock, lifecycle }, { proxy, table });
  forward?.checkNextHop(port);
  const { limitStatuses } = own;
  const grpcContext = { ...shared, prices, upstreams, limitStatuses, userTokens, access };
  const grpc = access.servesCalls ? await serveGrpc(settings, lifecycle, grpcContext) : undefined;
  // Registered last, so that it runs first, and its time counts towards the grace period.
  if (parts.gateway) lifecycle.onStop('gateway', parts.gateway.drain, settings.grace + CLOSE_GRACE_MS);
  return {
    port,
    captured,
    upstreams,
    state,
    requestPath: proxy.requestPath,
    send: proxy.connectLocally(),
    userTokens,
    recordCapacityDenial: shared.recordCapacityDenial,
    metrics,
    active: governor.active,
    priceIdentity,
    healthPort,
    grpcTarget: grpc?.target,
    reopenLog: records.reopenLog,
    get openCalls() {
      return proxy.openCalls + (grpc?.openCalls() ?? 0);
    },
    budgets: governorParts.budgets,
    approvals: governorParts.approvals,
    discovery: control?.peers,
    objectOwners,
    hasPolicies: () => governor.active.policies.revision > 0,
    usage,
    plans,
    limits: own.limits,
    limitStatuses,
    decision: records.decision,
    servePage: (options) =>
      servePage(options, lifecycle, {
        ...governorParts,
        openJobs,
        parts,
        clock,
        records,
        proxy,
        accounts: access.admins,
      }),
    close: () => stop(settings, parts, lifecycle),
  };
}

/**
 * Sets up the upstreams, and the forward proxy for all other hosts. The forward proxy code is loaded only if it is
 * enabled.
 */
async function openDestinations(settings: SidecarSettings, parts: SidecarParts, lifecycle: Lifecycle) {
  const opened = openUpstreams(settings, parts.providers, parts.upstreams, parts.log);
  const table =
    parts.heldKeys === undefined ? opened : withStoredKeys(opened, parts.heldKeys, settings, parts.log);
  lifecycle.onStop('upstreams', table.close, CLOSE_GRACE_MS);
  let relayed: RelayFrontEnd | undefined;
  const relay = async (): Promise<RelayFrontEnd> => {
    const { openRelay } = await import('../front-ends/capture/relayed-requests.ts');
    relayed ??= openRelay(table, parts.gateway !== undefined);
    return relayed;
  };
  lifecycle.onStop('relay', async () => relayed?.close(), CLOSE_GRACE_MS);
  if (!settings.forwardProxy) return { table, relay, forward: undefined };
  const forward = new (await import('../front-ends/forward-proxy/forward-proxy.ts')).ForwardProxy(
    table,
    parts.joined?.proxy,
  );
  lifecycle.onStop('forward proxy', () => forward.close(), CLOSE_GRACE_MS);
  return { table, relay, forward };
}

/** Opens the hop to the joined sidecar, if there is one. */
async function openNextSidecar(
  { userTokenHeader: tokenHeader }: SidecarSettings,
  { joined, log, capture }: SidecarParts,
  table: UpstreamTable,
  lifecycle: Lifecycle,
): Promise<NextSidecar | undefined> {
  if (joined === undefined) return undefined;
  const { JoinedHop } = await import('../front-ends/join/joined-hop.ts');
  const hop = new JoinedHop(joined, { table, tokenHeader, log, observer: capture?.observer });
  lifecycle.onStop('joined sidecar', () => hop.close(), CLOSE_GRACE_MS);
  return hop;
}

/** Loaded on first use: most sidecars never see a WebSocket. */
const openSockets: OpenSockets = async (context, start) =>
  new (await import('../front-ends/websocket/sockets.ts')).Sockets(context, start);

async function stop({ grace }: SidecarSettings, { log }: SidecarParts, lifecycle: Lifecycle): Promise<void> {
  for (const { name, error } of await lifecycle.stop(grace + 4 * CLOSE_GRACE_MS))
    log.error('failed to stop a component', { name, error });
}

function callRecordPlaceOf({ state, joined }: OpenedParts): CallRecordPlace {
  return { folder: state.folder, prefix: joined === undefined ? '' : JOINED };
}

/**
 * Opens the call records, and connects the watches to them. The usage history is saved next to the budgets. Under a
 * control plane, the control plane stores both.
 */
function openRecords(
  { decisionLog }: SidecarSettings,
  parts: OpenedParts,
  {
    clock,
    lifecycle,
    governor,
    metrics,
    runaways,
    plans,
  }: ProcessContext & Awaited<ReturnType<typeof openGovernor>>,
): CallRecords {
  const { kind, folder } = parts.state;
  const historyStorage = kind === 'control' ? undefined : { folder };
  const { workload, log, onEvent, onDecided: decided, isRecordedElsewhere } = parts;
  const records = openCallRecords({
    clock,
    lifecycle,
    governor,
    metrics,
    closeGraceMs: CLOSE_GRACE_MS,
    decisionLog,
    historyStorage,
    totals: parts.gateway?.totals,
    namespace: workload.tenant,
    onEvent,
    decided,
    coveredByPlan: parts.onCoveredByPlan,
    isRecordedElsewhere,
    projectOf: historyStorage && parts.projectOf,
    policyPaths: parts.policyPaths,
  });
  runaways.onCacheLoss = records.lostToCache;
  plans.onGap = records.lackedPlanReading;
  const { history } = records;
  if (history !== undefined) watchGrowth({ clock, lifecycle, log, metrics, runaways, history, folder });
  return records;
}

/** Opens the stores of what Flyball has changed in conversations. */
function openRecordStores(parts: OpenedParts, clock: Clock): Record<'notes' | 'withheld', RecordStore> {
  // Nested sidecars use separate folders, or each would also add the other's notes to a call.
  const notesFolder = recordsFolder(parts, parts.outerPids?.length ? 'notes/nested' : 'notes');
  const notes = new RecordStore(notesFolder, clock, parts.log, 'notes for models');
  const withheld = new RecordStore(recordsFolder(parts, 'withheld'), clock, parts.log);
  parts.gateway?.shareRecords('notes', notes, mergeNotes);
  parts.gateway?.shareRecords('withheld', withheld);
  return { notes, withheld };
}

/**
 * The folder for withheld tool calls or notes. `flyball run` saves them because a later run may resume the session.
 */
function recordsFolder(parts: OpenedParts, name: string): string | undefined {
  const { folder, prefix } = callRecordPlaceOf(parts);
  return folder === undefined ? undefined : resolve(folder, prefix + name);
}

/** The dependencies that the HTTP proxy and the gRPC API share. */
type SharedForCalls = Pick<
  GrpcContext,
  | 'governor'
  | 'clock'
  | 'observer'
  | 'workload'
  | 'gate'
  | 'tools'
  | 'roster'
  | 'remedyOf'
  | 'hasStartedJobs'
  | 'nextDecisionId'
  | 'steps'
  | 'recordCapacityDenial'
> &
  CallObservation;

async function shareForCalls(
  settings: SidecarSettings,
  parts: SidecarParts,
  given: OtlpContext & Pick<GrpcContext, 'steps' | 'hasStartedJobs'>,
): Promise<SharedForCalls> {
  const { governor, clock, steps } = given;
  const { workload } = parts;
  const ids = createDecisionIds(clock.wallMs());
  const roster = parts.gateway?.roster ?? new AgentRoster(workload.agents, workload.claim);
  roster.onFull = () => reportFull(given.metrics, 'agents');
  return {
    governor,
    clock,
    steps,
    ...(await openOtlp(settings, parts, given)),
    workload,
    recordCapacityDenial: createCapacityRecorder(given.metrics, parts.log, clock),
    gate: createGate(settings, workload, governor.active, clock),
    tools: new ToolMeter(),
    roster,
    remedyOf: parts.remedyOf,
    hasStartedJobs: given.hasStartedJobs,
    nextDecisionId: () => ids.next(),
  };
}

function createMetricsFor(clock: Clock): { metrics: Metrics; telemetry: Telemetry } {
  const telemetry = createTelemetry(clock);
  const metrics = createMetrics(telemetry);
  observeProcess(metrics);
  return { metrics, telemetry };
}
