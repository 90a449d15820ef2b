// The dependencies needed to start a sidecar.

import type { Call } from '../../core/call/call.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { PolicySource } from '../../core/policy/policy-source.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { ReadinessCheck } from '../../lib/runtime/health-server.ts';
import type { Accounts } from '../../lib/runtime/sockets/local-peer.ts';
import type { ConcludedCall } from '../call/call-observer.ts';
import type { HostProgram } from '../call/host-program.ts';
import type { FindOuterCharges } from '../call/outer-charges.ts';
import type { CaptureOptions } from '../front-ends/capture/captured.ts';
import type { JoinedAddress } from '../front-ends/join/joined-routes.ts';
import type { AgentRoster } from '../identity/agent-roster.ts';
import type { ProjectOf } from '../observe/records/call-history.ts';
import type { UsageTotals } from '../observe/records/usage-totals.ts';
import type { GatewayKeys } from '../state/gateway-keys.ts';
import type { State } from '../state/open-state.ts';
import type { TrustKeys } from '../steps/approvals/trust-keys.ts';
import type { OnToolsOffered } from '../steps/model-tools/offered-tools.ts';
import type { MergeRecords, RecordStore } from '../steps/record-store.ts';
import type { StoredKey } from '../upstream/stored-keys.ts';

/** Everything that a sidecar needs besides its settings. */
export type SidecarParts = HostProgram & {
  /** The time and the timers of every decision. Only the timeouts of sockets do not use it. */
  readonly clock: Clock;
  /** The source of policies. Undefined if they come from a control plane. */
  readonly source: PolicySource | undefined;
  /** Whether any policy names this agent. Omitted when using a control plane. */
  readonly namesAgent?: ((agent: string) => boolean) | undefined;
  /** The URLs of the built-in upstreams, by name. Settings may replace them. */
  readonly upstreams: ReadonlyMap<string, URL>;
  /** The absolute paths of the policy files and folders that the user has named. */
  readonly policyPaths?: readonly string[] | undefined;
  /** Whether another sidecar saves this limit for the same calls. Saving it here too would charge them twice. */
  readonly isSavedElsewhere?: ((rule: LimitRule) => boolean) | undefined;
  /** Set if calls may also pass through a sidecar that saves its usage in the same folder. */
  readonly findOuterCharges?: FindOuterCharges | undefined;
  /** Without it, the sidecar ignores the approvals that other processes remember after it has started. */
  readonly trustKeys?: TrustKeys | undefined;
  /** Measure the cost of cache misses even if no policy detects runaways. That takes some CPU time in each model call. */
  readonly measuresCacheLoss?: boolean | undefined;
  /** Whether a call also passes through another sidecar, which then adds it to the usage history. */
  readonly isRecordedElsewhere?: ((call: Call) => boolean) | undefined;
  /** Only the usage history on this machine receives a project's name. It is not part of a call, so nothing exports it. */
  readonly projectOf?: ProjectOf | undefined;
  /** The sidecar that the run has joined. It receives the calls that this sidecar allows. */
  readonly joined?: JoinedAddress | undefined;
  /** This user's other sidecars that calls also pass through, by process id. They may use the same state folder. */
  readonly outerPids?: readonly number[] | undefined;
  /** Whether a call passes through one of those sidecars. */
  readonly isForwarded?: ((call: Call) => boolean) | undefined;
  /** The accounts that are trusted besides the owner's. See allowed-accounts.ts. */
  readonly accounts?: Accounts | undefined;
  /** Defaults to the process's memory limit. */
  readonly memoryLimitBytes?: number | undefined;
  /** Capture options. If undefined, nothing is captured. */
  readonly capture?: CaptureOptions | undefined;
  /** The API keys that replace the agent's placeholder keys. In a pod, the `providerKeys` setting is used instead. */
  readonly heldKeys?: readonly StoredKey[] | undefined;
  /** Called for each allowed, denied or abandoned call, off the request path. Must not throw. */
  readonly onDecided?: ((result: ConcludedCall) => void) | undefined;
  /** Called after each call whose response shows that a subscription plan has covered it. Must not throw. */
  readonly onCoveredByPlan?: (() => void) | undefined;
  /** Called for each model request while a rule applies to the tools that a model calls. */
  readonly onToolsOffered?: OnToolsOffered | undefined;
  /** See `ToolFacts.onListed`. */
  readonly onToolListed?: ((tool: Call) => void) | undefined;
  /** Set in a gateway, which authenticates users itself, and tracks totals and agent names per user. */
  readonly gateway?:
    | {
        readonly totals: UsageTotals;
        readonly roster: AgentRoster;
        /** The sidecar connects them to their store, and enforces their caps. */
        readonly keys: GatewayKeys;
        /** Copies a store to the gateway's other replicas, which know it by `name`. */
        shareRecords(name: string, store: RecordStore, merge?: MergeRecords): void;
        readiness(): ReadinessCheck;
        /** The first step of a graceful shutdown. The sidecar serves calls as usual until it resolves. */
        drain(): Promise<void>;
      }
    | undefined;
};

/** The parts of a sidecar whose state is open. */
export type OpenedParts = SidecarParts & { readonly state: State };
