// Starts a sidecar in this process for `run`, `serve` or `mcp`, and reports its events on the terminal.

import { hostname } from 'node:os';
import { resolve } from 'node:path';
import type { Call } from '../../core/call/call.ts';
import { formatRunName } from '../../core/call/pod-name.ts';
import { namesAgent } from '../../core/policy/named-agent.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { Confirmation } from '../../lib/admin/confirmation.ts';
import { HOOK_FOLDER_PREFIX } from '../../lib/agent-env/capture-variables.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { createLog } from '../../lib/runtime/log.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { Accounts } from '../../lib/runtime/sockets/local-peer.ts';
import type { LimitedCall, OnEvent, SidecarEvent } from '../../sidecar/call/host-program.ts';
import type { Workload } from '../../sidecar/identity/identity.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { type Sidecar, startSidecar } from '../../sidecar/start/sidecar.ts';
import type { SidecarParts } from '../../sidecar/start/sidecar-parts.ts';
import { NO_STATE, toStatePlace } from '../../sidecar/state/open-state.ts';
import { TrustKeys } from '../../sidecar/steps/approvals/trust-keys.ts';
import { findProxy } from '../../sidecar/upstream/upstream-table.ts';
import { openPolicySource } from '../always-on/open-policies.ts';
import type { Terminal } from '../command/command.ts';
import { userStateFolder } from '../command/state-folder.ts';
import { type ConfirmationSetting, chooseConfirmation, describeCode } from '../confirm/shown-code.ts';
import { savesIn } from '../machine/machine.ts';
import {
  findLocalSidecars,
  followLimits,
  type LocalSidecar,
  markOverlap,
  type Registration,
  registerApprovals,
  registerLimits,
  registerPagePort,
  registerThisProcess,
} from '../machine/registry.ts';
import type { PolicyFile } from '../policy/policy-yaml.ts';
import { listGuardedStops } from '../stops/machine-reach.ts';
import { writerOf } from '../terminal/terminal-writer.ts';
import { createTextLog } from '../terminal/text-log.ts';
import { allUpstreams } from './environment.ts';
import { OuterLimits } from './outer-limits.ts';
import { describeOuter, findOuterSidecars, type OuterSidecar, receives } from './outer-sidecars.ts';
import { announcePolicies } from './output/policy-notes.ts';
import { type ApprovalListener, reportEvent } from './output/sidecar-events.ts';
import type { TopUpAdviser } from './output/usage-warning.ts';
import type { PolicyMatches } from './policy-matches.ts';
import { formatPublishedLimits, pricingOf } from './published-limits.ts';
import { probeStateFolder } from './state-probe.ts';

/** The options of `startStandalone`. */
export type StandaloneOptions = {
  /**
   * Without `confirmation`, this process has no admin routes, and follows the user's files. `flyball mcp` omits it
   * behind the agent's own sidecar, which asks for its code.
   */
  readonly settings: SidecarSettings & {
    readonly confirmation?: ConfirmationSetting | undefined;
    readonly accounts?: Accounts | undefined;
  };
  /** Passed to the sidecar: see `HostProgram`. */
  readonly lacksApprover?: boolean | undefined;
  /** The name of the process in messages, such as `flyball serve`. */
  readonly name: string;
  readonly workload: Workload;
  /** Whether the sidecar governs only the command that this process starts. */
  readonly isForOneCommand?: boolean;
  /** Pairs of ports, tried in order until one is free. */
  readonly ports: readonly Pick<SidecarSettings, 'port' | 'healthPort'>[];
  readonly version: string;
  readonly terminal: Terminal;
  /** The terminal log format: human-readable text or JSON lines. */
  readonly logForm: 'text' | 'json';
  /** A policy that applies in addition to the policy files. */
  readonly flagPolicy?: PolicyFile | undefined;
  /** The folder of the user's always-on policies, if they apply too. */
  readonly alwaysOnFolder?: string | undefined;
  /** Passed to the sidecar: see `SidecarParts`. */
  readonly isSavedElsewhere?: SidecarParts['isSavedElsewhere'];
  /** Passed to the sidecar: see `SidecarParts`. */
  readonly measuresCacheLoss?: boolean | undefined;
  /** Passed to the sidecar: see `SidecarParts`. */
  readonly gateway?: SidecarParts['gateway'];
  /** Passed to the sidecar: see `SidecarParts`. */
  readonly capture?: SidecarParts['capture'];
  /** Passed to the sidecar: see `SidecarParts`. */
  readonly heldKeys?: SidecarParts['heldKeys'];
  /** Passed to the sidecar: see `SidecarParts`. */
  readonly remedyOf?: SidecarParts['remedyOf'];
  readonly onCoveredByPlan?: SidecarParts['onCoveredByPlan'];
  /** Passed to the sidecar: see `SidecarParts`. */
  readonly joined?: SidecarParts['joined'];
  /** Passed to the sidecar: see `SidecarParts`. */
  readonly projectOf?: SidecarParts['projectOf'];
  /** Receives the active policies and every decided call. */
  readonly matches?: PolicyMatches | undefined;
  /** Handles the `call-limited` event. */
  callLimited?(call: LimitedCall): void;
  /** Called for each decided call, off the request path. */
  readonly onCall?: ((call: Call) => void) | undefined;
  /** Says how to top up a budget that runs low. */
  readonly topUps?: TopUpAdviser | undefined;
  /** Is told of approval requests and their verdicts. */
  readonly approvals?: ApprovalListener | undefined;
  /** If true, the confirmation code is not shown at the start, but only when a command asks for it. */
  readonly showsCodeOnDemand?: boolean | undefined;
  /** Called with the loaded policies once the sidecar has started, before the confirmation code is shown. */
  readonly onStarted?: ((policies: readonly Policy[]) => void) | undefined;
};

export type StandaloneStart =
  /** `policies` contains the policies from the policy files. It is empty when a control plane is used. */
  | { readonly kind: 'started'; readonly sidecar: Sidecar; readonly policies: readonly Policy[] }
  /** One entry for each problem. */
  | { readonly kind: 'failed'; readonly problems: readonly string[] };

/** Returns the pod name for this process. The default name is stable across restarts only if the port is fixed. */
export function podName({ pod, port }: Pick<SidecarSettings, 'pod' | 'port'>): string {
  return pod ?? (port === 0 ? formatRunName(hostname(), process.pid) : `${hostname()}:${port}`);
}

/** Starts the sidecar. Messages about its policies go to the terminal, now and after each change. */
export async function startStandalone(standalone: StandaloneOptions): Promise<StandaloneStart> {
  const upstreams = allUpstreams(standalone.terminal.env, standalone.settings.containers);
  if (upstreams.kind === 'invalid') return { kind: 'failed', problems: upstreams.problems };
  const place = toStatePlace(standalone.settings, userFolderOf(standalone));
  const hang = await probeStateFolder(place.folder);
  if (hang !== undefined) return { kind: 'failed', problems: [hang] };
  const { terminal, settings, joined } = standalone;
  if (joined !== undefined) return startOnFreePorts(standalone, toJoinedRoutes(joined, standalone, place));
  const outer = settings.podState ? [] : findOuterSidecars(terminal.env, upstreams.urls, settings.upstreams);
  const recording = place.kind === 'folder' ? outer.filter((each) => savesIn(each, place.folder)) : [];
  const outerLimits = openOuterLimits(outer, standalone, place);
  const routes = {
    upstreams: upstreams.urls,
    isRecordedTwice: outer.length > recording.length,
    isRecordedElsewhere: (call: Call) => recording.some((sidecar) => receives(sidecar, call)),
    outerPids: outer.flatMap(({ pid, outerPids }) => [pid, ...outerPids]),
    isForwarded: (call: Call) =>
      outer.some((sidecar) => receives(sidecar, call)) || outerLimits?.captures(call) === true,
    outerLimits,
  };
  const started = await startOnFreePorts(standalone, routes);
  if (started.kind === 'started' && standalone.logForm === 'text')
    for (const sidecar of outer) terminal.err(describeOuter(sidecar));
  return started;
}

type Routes = Pick<
  SidecarParts,
  'upstreams' | 'isRecordedElsewhere' | 'outerPids' | 'isForwarded' | 'joined'
> & {
  readonly isRecordedTwice?: boolean;
  readonly outerLimits: OuterLimits | undefined;
};

type StatePlace = ReturnType<typeof toStatePlace>;

/** Returns undefined unless one of the outer sidecars saves its usage in the same folder. */
function openOuterLimits(
  outer: readonly OuterSidecar[],
  { terminal: { env }, settings, joined }: StandaloneOptions,
  place: StatePlace,
): OuterLimits | undefined {
  const isSharing = (sidecar: LocalSidecar): boolean =>
    place.kind === 'folder' && savesIn(sidecar, place.folder) && !sidecar.isGateway;
  const sharing = outer.filter(isSharing).map(({ origin, captures }) => ({
    port: Number(origin.port),
    isJoined: joined !== undefined && origin.port === joined.url.port,
    isHooked: captures && env.NODE_OPTIONS?.includes(HOOK_FOLDER_PREFIX) === true,
    proxy: findProxy(settings),
    read: followLimits(env, Number(origin.port), isSharing),
  }));
  // A joined run connects only to the sidecar that it has joined.
  const reached = sharing.filter(({ isJoined }) => isJoined || joined === undefined);
  return reached.length === 0 ? undefined : new OuterLimits(reached);
}

/** The settings already name all upstreams of the joined sidecar, which records the calls that it receives. */
function toJoinedRoutes(
  joined: NonNullable<Routes['joined']>,
  standalone: StandaloneOptions,
  place: StatePlace,
): Routes {
  const outer = findOuterSidecars(standalone.terminal.env, new Map([['joined', joined.url]]));
  return {
    joined,
    upstreams: new Map(),
    isRecordedElsewhere: () => true,
    isForwarded: ({ origin }) => origin !== undefined,
    outerLimits: openOuterLimits(outer, standalone, place),
    outerPids: outer.flatMap(({ pid, outerPids }) => [pid, ...outerPids]),
  };
}

async function startOnFreePorts(standalone: StandaloneOptions, routes: Routes): Promise<StandaloneStart> {
  const announce = announcePolicies(standalone);
  let policies: readonly Policy[] = [];
  const confirmation = confirmationOf(standalone);
  const earlierKeys = findLocalSidecars(standalone.terminal.env).flatMap(({ trustKey }) => trustKey ?? []);
  const trustKeys = new TrustKeys(confirmation, earlierKeys, Date.now());
  let sidecar: Sidecar | undefined;
  const onEvent: OnEvent = (event) => {
    recordApprovals(event, sidecar, standalone.terminal);
    if (event.kind !== 'policies-changed') {
      reportEvent(event, standalone, confirmation);
      return;
    }
    const { load, revision, agent } = event;
    if (load.kind === 'loaded' && standalone.settings.control === undefined) policies = load.policies;
    const reach = standalone.settings.control ? 'cluster' : 'process';
    if (load.kind === 'loaded')
      standalone.matches?.loaded(load.policies, agent, reach, standalone.workload.agent);
    announce(load, revision, agent);
  };
  let failure: unknown;
  for (const ports of standalone.ports) {
    try {
      const parts: SidecarParts = {
        ...toParts(standalone, routes, onEvent),
        confirmation,
        trustKeys,
        findOuterCharges: routes.outerLimits?.toFinder(
          () => sidecar && { upstreams: sidecar.upstreams, pricing: pricingOf(sidecar, standalone.version) },
        ),
        namesAgent: standalone.settings.control
          ? undefined
          : (agent) => policies.some((policy) => namesAgent(policy, agent)),
      };
      sidecar = await startSidecar({ ...standalone.settings, ...ports }, parts);
      standalone.onStarted?.(policies);
      const offered = confirmation
        ? offer(sidecar, { confirmation, trustKeys }, standalone, routes)
        : sidecar;
      return { kind: 'started', sidecar: offered, policies };
    } catch (error) {
      failure = error;
      if (portInUseOf(error) === undefined) break;
    }
  }
  return { kind: 'failed', problems: [startProblem(failure, standalone.settings)] };
}

/** Updates the registry if the event has changed the open approval requests. */
function recordApprovals({ kind }: SidecarEvent, sidecar: Sidecar | undefined, { env }: Terminal): void {
  if (kind === 'approval-asked' || kind === 'approval-answered')
    void sidecar?.approvals.listOpen().then((open) => registerApprovals(env, open));
}

function confirmationOf({
  settings: { confirmation, podState },
  terminal,
}: StandaloneOptions): Confirmation | undefined {
  // A sidecar container has no interactive user to enter a confirmation code.
  return confirmation === undefined || podState !== undefined
    ? undefined
    : chooseConfirmation(confirmation, terminal);
}

/**
 * Shows the confirmation code, and registers the sidecar so that the user's other commands can find it until it is
 * closed.
 */
function offer(
  sidecar: Sidecar,
  { confirmation, trustKeys }: { readonly confirmation: Confirmation; readonly trustKeys: TrustKeys },
  standalone: StandaloneOptions,
  { outerPids = [], isRecordedTwice }: Routes,
): Sidecar {
  const { terminal, name, settings } = standalone;
  if (!standalone.showsCodeOnDemand) terminal.err(describeCode(confirmation));
  const { kind, folder } = sidecar.state;
  const storage = kind === 'unusable' ? 'memory' : kind;
  const isAlwaysOn = standalone.alwaysOnFolder !== undefined;
  const self: Registration = {
    name,
    storage,
    folder,
    isAlwaysOn,
    isGateway: standalone.gateway !== undefined,
    outerPids,
    trustKey: trustKeys.publicKey,
  };
  const unlist = registerThisProcess(terminal.env, sidecar.port, self, settings.state !== NO_STATE);
  const publish = (): void =>
    registerLimits(terminal.env, formatPublishedLimits(sidecar, standalone.workload, standalone.version));
  if (storage === 'folder') {
    publish();
    sidecar.active.onChange(publish);
    sidecar.priceIdentity.onChange(publish);
  }
  if (isRecordedTwice && storage !== 'control')
    markOverlap(terminal.env, folder === userFolderOf(standalone) ? outerPids : [process.pid]);
  const { close, servePage } = sidecar;
  const serveAndRegister: Sidecar['servePage'] = async (options) => {
    const listOtherStops = () =>
      listGuardedStops(findLocalSidecars(terminal.env).filter(({ pid }) => pid !== process.pid));
    const port = await servePage({ ...options, listOtherStops });
    registerPagePort(terminal.env, port);
    return port;
  };
  return Object.assign(sidecar, { close: () => close().finally(unlist), servePage: serveAndRegister });
}

function userFolderOf({ settings, terminal }: StandaloneOptions): string | undefined {
  return settings.podState === undefined ? userStateFolder(terminal.env) : undefined;
}

function toParts(standalone: StandaloneOptions, routes: Routes, onEvent: OnEvent): SidecarParts {
  const { settings, workload, version, terminal, logForm, gateway, capture, heldKeys, matches } = standalone;
  return {
    clock: createClock(),
    version,
    source:
      settings.control === undefined ? openPolicySource(settings.policies ?? [], standalone) : undefined,
    workload,
    log: logOf(terminal, logForm),
    providers: PROVIDERS,
    ...routes,
    userFolder: userFolderOf(standalone),
    policyPaths: settings.policies?.map((path) => resolve(path)),
    lacksApprover: standalone.lacksApprover,
    accounts: settings.accounts,
    onEvent,
    onDecided:
      (matches ?? standalone.onCall) &&
      ((result) => {
        matches?.decided(result);
        standalone.onCall?.(result.call);
      }),
    onToolsOffered: matches && ((tools) => matches.offered(tools)),
    onToolListed: matches && ((tool) => matches.toolCoverage.add(tool)),
    isSavedElsewhere: standalone.isSavedElsewhere,
    measuresCacheLoss: standalone.measuresCacheLoss,
    projectOf: standalone.projectOf,
    remedyOf: standalone.remedyOf,
    onCoveredByPlan: standalone.onCoveredByPlan,
    gateway,
    capture,
    heldKeys,
  };
}

/** Creates a sidecar log that writes to this terminal. */
export function logOf(terminal: Terminal, form: StandaloneOptions['logForm']): SidecarParts['log'] {
  return form === 'text'
    ? createTextLog(terminal)
    : createLog({ process: 'sidecar', level: 'warn', writer: writerOf(terminal) });
}

/** The port that is already in use; undefined if the error has another cause. */
function portInUseOf(error: unknown): number | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code, port } = error as NodeJS.ErrnoException & { readonly port?: number };
  return code === 'EADDRINUSE' ? (port ?? 0) : portInUseOf(error.cause);
}

function startProblem(error: unknown, { podState, grpcPort }: SidecarSettings): string {
  const port = portInUseOf(error);
  if (port !== undefined && podState !== undefined)
    return `port ${port} is in use by another container in the pod; change that container's port`;
  if (port !== undefined && port === grpcPort)
    return `port ${port} is already in use; choose another with --grpc-port (0 = any)`;
  if (port !== undefined)
    return `port ${port} is already in use; choose other ports with --port and --health-port (0 = any)`;
  if (error instanceof Problem) return error.message;
  return error instanceof Error ? error.message : 'failed to start';
}
