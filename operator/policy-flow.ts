// The path of a policy through a replica, from top to bottom: source, publish, owners, sidecars, status.
//
// Every replica runs all five steps, but only the elected publisher writes to the registry in etcd. Owners and sidecars
// receive policies from the registry alone, so all replicas enforce the same revision whatever their sources hold.

import { LastGoodPolicies } from '../core/policy/last-good-policies.ts';
import type { Policy } from '../core/policy/policy.ts';
import type { PolicyLoad } from '../core/policy/policy-source.ts';
import { describeProblem } from '../core/policy/problem.ts';
import { toSidecarDocuments } from '../core/policy/sidecar-documents.ts';
import type { Lifecycle } from '../lib/runtime/lifecycle.ts';
import type { Steps } from '../lib/runtime/slices.ts';
import { StepQueue } from '../lib/runtime/step-queue.ts';
import type { SharedKeys } from './gateway/shared-keys.ts';
import type { ReplicaGrowth } from './notices/replica-growth.ts';
import { Publisher } from './registry/publisher.ts';
import { Registry, type RegistryState } from './registry/registry.ts';
import type { PublishedPolicies } from './registry/registry-reader.ts';
import type { ControlReplicaOptions } from './replica-options.ts';
import type { ReplicaState } from './replica-state.ts';
import type { OwnedShards } from './shards/owned-shards.ts';
import type { SidecarServer } from './sidecars/sidecar-server.ts';

/** The parts of a replica that receive policies. */
export type PolicyReceivers = {
  readonly owners: Pick<OwnedShards, 'apply'>;
  readonly sidecars: Pick<SidecarServer, 'setPolicies'>;
  readonly growth: Pick<ReplicaGrowth, 'setPolicies'>;
  /** Announces the digest of this replica's source to the other replicas. */
  announce(digest: string): void;
};

/** Connects the policy source to the registry, and the registry to shard owners and sidecars. */
export class PolicyFlow {
  /** The publisher, which writes only while the replica holds the publisher claim. */
  readonly publisher: Publisher;
  readonly #options: ControlReplicaOptions;
  readonly #receivers: PolicyReceivers;
  readonly #registry: Registry;
  readonly #keys: SharedKeys;
  readonly #lastGood = new LastGoodPolicies();
  /** The warnings that were already logged for the active revision. */
  #warnings: ReadonlySet<string> = new Set();
  /** Large policy sets are parsed incrementally, so that shard owners stay responsive. Superseded loads are skipped. */
  readonly #loads = new StepQueue();
  readonly #revisions = new StepQueue();
  #newestLoad: PolicyLoad | undefined;
  #newestPolicies: PublishedPolicies | undefined;
  #registryState: RegistryState | undefined;
  /** What the owners enforce, apart from the caps of gateways. */
  #enforced: readonly [policies: readonly Policy[], revision: number, isPartial: boolean] | undefined;

  constructor(options: ControlReplicaOptions, keys: SharedKeys, receivers: PolicyReceivers) {
    this.#keys = keys;
    this.#options = options;
    this.#receivers = receivers;
    this.#registry = new Registry(options.store, options.clock);
    this.publisher = new Publisher({ ...options, registry: this.#registry, replica: options.name });
  }

  /**
   * 1. Source: a directory of files, or the policy resources of a cluster (kube/policies/cluster-policies.ts).
   * Resolves after the first load, then watches the source and the registry. `onLoad` is called with every load.
   */
  async start(lifecycle: Lifecycle, onLoad: (load: PolicyLoad) => void): Promise<void> {
    const { source } = this.#options;
    const loaded = (load: PolicyLoad, isEdited: boolean): Promise<void> => {
      onLoad(load);
      this.#newestLoad = load;
      return this.#loads.run(this.#publish(load, isEdited));
    };
    await loaded(await source.load(), false);
    source.watch((load) => void loaded(load, true));
    for (const queue of [this.#loads, this.#revisions])
      lifecycle.onStop('policy changes', () => queue.close(), 0);
    lifecycle.onStop('policy source', () => source.close(), 0);
    const stopWatching = this.#registry.watch((state) => this.#registryChanged(state));
    lifecycle.onStop('registry', stopWatching, 0);
    this.#keys.onChange((change) => {
      if (change?.records.every(({ kind }) => kind !== 'cap')) return;
      if (this.#enforced !== undefined) this.#applyWithCaps(...this.#enforced);
      else if (this.#newestPolicies !== undefined)
        void this.#revisions.run(this.#activate(this.#newestPolicies));
    });
    lifecycle.onStop('key records', this.#keys.watch(), 0);
  }

  /** 2. Publish: the publisher validates the policies, and writes them to the registry as a new revision. */
  *#publish(load: PolicyLoad, isEdited: boolean): Steps {
    if (load !== this.#newestLoad) return;
    yield* this.publisher.prepare(load);
    this.publisher.setSource(load, isEdited);
    this.#receivers.announce(this.publisher.digest);
  }

  /** The registry watch delivers each revision to every replica, the publisher included. */
  #registryChanged(state: RegistryState): void {
    const { log } = this.#options;
    this.#registryState = state;
    this.publisher.setRegistry(state);
    this.#receivers.announce(this.publisher.digest);
    if (state.kind === 'doubtful') log.error('the registry failed verification', { problem: state.problem });
    if (state.kind !== 'current') return;
    this.#newestPolicies = state.policies;
    void this.#revisions.run(this.#activate(state.policies));
  }

  *#activate(policies: PublishedPolicies): Steps {
    // Without the key records, an owner would not count calls under a cap, and a gateway would accept revoked tokens.
    if (policies !== this.#newestPolicies || this.#keys.capPolicies === undefined) return;
    const load = yield* this.#lastGood.read(policies.revision, policies.documents);
    this.#options.log.info('policies are active', { revision: policies.revision });
    this.#applyToOwners(load, policies.revision);
    this.#sendToSidecars(policies);
  }

  /** 3. Owners: the shards of this replica enforce the shared limits of the new revision. */
  #applyToOwners(load: PolicyLoad, revision: number): void {
    const { log } = this.#options;
    // Continue even if this replica cannot read the policies, because sidecars of a newer version may understand them.
    const [unread] = load.kind === 'broken' ? load.problems : (load.unread ?? []);
    const problem = unread === undefined ? '' : `${unread.where}: ${describeProblem(unread)}`;
    if (load.kind === 'broken') {
      log.error('the newest policies are not enforced by this replica', { revision, problem });
      return;
    }
    if (problem !== '')
      log.error('failed to parse a policy: this replica enforces the remaining policies', { problem });
    for (const warning of load.warnings)
      if (!this.#warnings.has(warning)) log.warn('a stored policy needs to be updated', { problem: warning });
    this.#warnings = new Set(load.warnings);
    this.#applyWithCaps(load.policies, revision, problem !== '');
    this.#receivers.growth.setPolicies(load.policies);
  }

  #applyWithCaps(policies: readonly Policy[], revision: number, isPartial: boolean): void {
    this.#enforced = [policies, revision, isPartial];
    this.#receivers.owners.apply([...policies, ...(this.#keys.capPolicies ?? [])], revision, isPartial);
  }

  /** 4. Sidecars: each one receives the documents, parses them, and reports the revision that it enforces. */
  #sendToSidecars(policies: PublishedPolicies): void {
    this.#receivers.sidecars.setPolicies({
      ...policies,
      documents: policies.documents.flatMap((text) => toSidecarDocuments(text)),
    });
  }

  /**
   * 5. Status: how far the policies have propagated. `/readyz`, `/v1/control` and the metrics show it. On a cluster,
   *    kube/status/start-status.ts adds the revisions that sidecars report, and writes the status of each policy.
   */
  get status(): Pick<ReplicaState, 'source' | 'isPublisher' | 'registry'> {
    const { state: source, isActive: isPublisher } = this.publisher;
    return { source, isPublisher, registry: this.#registryState };
  }
}
