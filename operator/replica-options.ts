// The options that a control plane replica and its parts share.

import type { ClusterLabels } from '../core/budgets/selected-rows.ts';
import type { BudgetShares } from '../core/lease/owner/hourly-usage.ts';
import type { ToCommand } from '../core/notices/notice.ts';
import type { MissedPod } from '../core/notices/sidecar-notices.ts';
import type { BudgetLoss } from '../core/notices/write-off-notices.ts';
import type { AgentActivity } from '../core/page/agent-activity.ts';
import type { PolicySource } from '../core/policy/policy-source.ts';
import type { AdminListener } from '../lib/admin/admin-event.ts';
import type { Clock } from '../lib/runtime/clock.ts';
import type { Log } from '../lib/runtime/log.ts';
import type { RecordedPod } from './agent-records.ts';
import type { HubLink } from './clusters/hub-link.ts';
import type { ControlMetrics } from './metrics.ts';
import type { NoticeParts } from './notices/replica-notices.ts';
import type { HubPlace } from './shards/shard-draws.ts';
import type { LabelSource } from './sidecars/label-push.ts';
import type { SidecarIdentity } from './sidecars/sidecar-hello.ts';
import type { SidecarServerOptions } from './sidecars/sidecar-server.ts';
import type { Store } from './store/store.ts';

export type ControlReplicaOptions = AdminListener & {
  readonly clusters?: HubPlace['clusters'];
  readonly hubLink?: HubLink | undefined;
  /** The replica's name, which must be unique among the replicas. */
  readonly name: string;
  /** The author recorded for policy changes in the audit log. */
  readonly actor: string;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: ControlMetrics;
  readonly source: PolicySource;
  /** How budgets are divided into shares. Defaults to `by-use`. */
  readonly budgetShares?: BudgetShares;
  /** Lists agent pods. Set only for an operator. */
  readonly agentPods?: (() => readonly RecordedPod[]) | undefined;
  /** Returns the labels of namespaces and pods, and throws while they are unknown. Set only for an operator. */
  readonly clusterLabels?: (() => ClusterLabels) | undefined;
  /** Lists the running pods that lack a requested sidecar. Set only for an operator. */
  readonly missedPods?: (() => readonly MissedPod[]) | undefined;
  /** The labels of the sidecars' pods. Without it, sidecars keep their own labels. */
  readonly podLabels?: LabelSource | undefined;
  /** Whether concurrency slots are leased to sidecars as shares. Defaults to `on`. */
  readonly concurrencyShares?: 'on' | 'off';
  readonly toCommand: ToCommand;
  /** Called when a share of a budget that this replica owns is lost with its sidecar. */
  readonly onBudgetLoss?: ((loss: BudgetLoss) => void) | undefined;
  /** Called with each activity report, while this replica is the publisher. */
  readonly onActivity?: ((sidecar: SidecarIdentity, agents: readonly AgentActivity[]) => void) | undefined;
  readonly onRunaway?: NoticeParts['onRunaway'];
  readonly workloadOf?: SidecarServerOptions['workloadOf'];
};
