// Finds the parts of a policy that have no effect in this cluster, for the admission webhook and for the status.

import type { HistoryQuery, HistoryRow } from '../../../core/history/usage-history.ts';
import { ListedModels } from '../../../core/names/listed-models.ts';
import {
  type KnownNames,
  type PodUpstreams,
  warnAboutExpired,
  warnAboutNames,
} from '../../../core/names/policy-warnings.ts';
import { namesIn, recentNamesQuery } from '../../../core/names/used-names.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { type LabelSet, matchesLabels } from '../../../core/policy/value/selector.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { within } from '../../../lib/runtime/wait.ts';
import { ADMISSION_WAIT_MS } from '../api/api-client.ts';
import { type AgentPod, byNamespace } from '../pods/agent-pod.ts';
import type { ClusterWatch } from '../pods/cluster-watch.ts';

/** The warning messages for one policy. */
export type FoundWarnings = { readonly names: readonly string[]; readonly expired: readonly string[] };

/** The minimum interval between two reads of the usage history. */
const READ_EVERY_MS = 60_000;

type Cluster = Pick<ClusterWatch, 'isSynced' | 'namespaceLabels' | 'pods' | 'version'>;

/**
 * Computes policy warnings. The usage history is read only if a policy has a name that is not found among the pods or
 * in the price list.
 */
export class PolicyWarnings {
  /** The usage history. It is undefined until the replica has started. */
  history: { usage(query: HistoryQuery): Promise<readonly HistoryRow[]> } | undefined;
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  readonly #listedModels = new ListedModels();
  #used: readonly HistoryRow[] = [];
  #reading: { readonly startedMs: number; readonly ended: Promise<void> } | undefined;
  #reads = 0;
  #agentPods:
    | { readonly version: string; readonly pods: ReadonlyMap<string, readonly AgentPod[]> }
    | undefined;

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  /** A version that changes at least once a minute, because warnings can change even if pods and policies do not. */
  get version(): string {
    return `${this.#reads} ${Math.floor(this.#clock.nowMs() / READ_EVERY_MS)}`;
  }

  /** Returns the warnings based on cached data. Names are not checked before the pods have been listed. */
  find(policy: Policy): FoundWarnings {
    const names = this.#cluster.isSynced ? warnAboutNames(policy, () => this.#knownTo(policy)) : [];
    if (names.length > 0) this.#readIfDue();
    return { names, expired: warnAboutExpired(policy, this.#clock.wallMs()) };
  }

  /** Like `find`, but waits briefly for the usage history if it might contain an unmatched name. Never rejects. */
  async findAtAdmission(policy: Policy): Promise<string[]> {
    if (this.find(policy).names.length > 0 && this.#reading !== undefined)
      await within(this.#clock, ADMISSION_WAIT_MS, this.#reading.ended);
    const { names, expired } = this.find(policy);
    return [...names, ...expired];
  }

  #readIfDue(): void {
    const startedMs = this.#clock.nowMs();
    const isRecent = this.#reading !== undefined && startedMs - this.#reading.startedMs < READ_EVERY_MS;
    if (this.history === undefined || isRecent) return;
    const ended = this.history.usage(recentNamesQuery(this.#clock.wallMs())).then(
      (rows) => {
        this.#used = rows;
        this.#reads += 1;
      },
      // Keep the previous rows. The replica itself reports an unavailable etcd.
      () => undefined,
    );
    this.#reading = { startedMs, ended };
  }

  /** Includes only the agents that the policy selects, so that warnings leak nothing about other namespaces. */
  #knownTo({ namespace, namespaceSelector, selector }: Policy): KnownNames {
    const namespaces = new Map(
      [...this.#cluster.namespaceLabels].filter(
        ([name, labels]) => (namespace ?? name) === name && matchesLabels(namespaceSelector, labels),
      ),
    );
    const pods = [...namespaces.keys()].flatMap((name) => this.#agentPodsIn(name));
    const selected = pods.filter(({ labels }) => matchesLabels(selector, labels));
    const used = this.#used.filter((row) => namespaces.has(row.namespace ?? ''));
    // The history has no labels, so it is used only for agents that have no pod now.
    const withPods = new Set(pods.flatMap(agentNamesOf));
    const withoutPods = namesIn(used, 'agent').filter((agent) => !withPods.has(agent));
    const agents = new Set([...selected.flatMap(agentNamesOf), ...withoutPods]);
    return {
      listedModels: this.#listedModels,
      usedModels: namesIn(used, 'model'),
      agents: [...agents],
      upstreams: upstreamsOf(
        selected,
        used.filter(({ agent = '' }) => agents.has(agent)),
      ),
      labels: valuesByLabel([...namespaces.values(), ...selected.map(({ labels }) => labels)]),
      isComplete: true,
    };
  }

  /**
   * Returns the agent pods in a namespace. Pending and terminated pods count too, because an agent may run only once an
   * hour.
   */
  #agentPodsIn(namespace: string): readonly AgentPod[] {
    const { version, pods } = this.#cluster;
    if (this.#agentPods?.version !== version)
      this.#agentPods = {
        version,
        pods: byNamespace([...pods.values()].filter(({ workload }) => workload !== undefined)),
      };
    return this.#agentPods.pods.get(namespace) ?? [];
  }
}

function agentNamesOf({ workload, claim }: AgentPod): string[] {
  const names = claim?.names ?? workload;
  return [names?.agent, names?.alias].filter((name) => name !== undefined);
}

/** Includes the upstreams of recent calls, because `flyball mcp`, `limited()` and gRPC callers declare none. */
function upstreamsOf(pods: readonly AgentPod[], used: readonly HistoryRow[]): PodUpstreams | undefined {
  const declared = pods.flatMap(({ upstreams }) => upstreams ?? []);
  if (declared.length === 0) return undefined;
  return {
    names: [...new Set([...declared.flatMap(({ names }) => names), ...namesIn(used, 'upstream')])],
    hasForwardProxy: declared.some(({ hasForwardProxy }) => hasForwardProxy),
  };
}

function valuesByLabel(all: readonly LabelSet[]): Map<string, string[]> {
  const pairs = Map.groupBy(all.flatMap(Object.entries<string>), ([key]) => key);
  return new Map([...pairs].map(([key, found]) => [key, [...new Set(found.map(([, value]) => value))]]));
}
