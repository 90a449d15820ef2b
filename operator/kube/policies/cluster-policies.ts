// The policy source of a cluster: watches RateLimitPolicy and ClusterRateLimitPolicy resources.

import { API_VERSION, type PolicyKind } from '../../../core/policy/description.ts';
import type { PolicyLoad, PolicySource } from '../../../core/policy/policy-source.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { ApiClient } from '../api/api-client.ts';
import { ResourceWatcher } from '../api/resource-watcher.ts';
import type { Deletions } from './deletions.ts';
import { POLICY_PLURALS, type PolicyResource, readPolicyResource } from './policy-resource.ts';

/** A policy source that starts watching when constructed, and stops on `close`. */
export class ClusterPolicies implements PolicySource {
  readonly #deletions: Pick<Deletions, 'authors'>;
  readonly #watchers: readonly ResourceWatcher<PolicyResource>[];
  readonly #first = Promise.withResolvers<void>();
  #changed: ((load: PolicyLoad) => void) | undefined;

  /** `secrets` has the same meaning as `Certificates.secrets`. */
  constructor(
    client: Pick<ApiClient, 'send' | 'watch'>,
    deletions: Pick<Deletions, 'authors'>,
    { clock, log }: { readonly clock: Clock; readonly log: Log },
    secrets: () => readonly string[],
  ) {
    this.#deletions = deletions;
    const kinds = Object.keys(POLICY_PLURALS) as PolicyKind[];
    this.#watchers = kinds.map(
      (kind) =>
        new ResourceWatcher({
          client,
          clock,
          log,
          path: `/apis/${API_VERSION}/${POLICY_PLURALS[kind]}`,
          toItem: (resource) => readPolicyResource(kind, resource, secrets()),
          changed: () => this.#notify(),
        }),
    );
  }

  /** True once both kinds have been listed. */
  get isSynced(): boolean {
    return this.#watchers.every(({ isSynced }) => isSynced);
  }

  /** See `ResourceWatcher.isStale`. */
  get isStale(): boolean {
    return this.#watchers.some(({ isStale }) => isStale);
  }

  /** See `ResourceWatcher.isWatching`. */
  get isWatching(): boolean {
    return this.#watchers.every(({ isWatching }) => isWatching);
  }

  /** See `ResourceWatcher.version`. */
  get version(): string {
    return this.#watchers.map(({ version }) => version).join(' ');
  }

  /** All policies, including invalid ones. */
  get resources(): readonly PolicyResource[] {
    return this.#watchers.flatMap(({ items }) => [...items.values()]);
  }

  /** Resolves to the policies once both kinds have been listed. */
  async load(): Promise<PolicyLoad> {
    await this.#first.promise;
    return this.#read();
  }

  watch(changed: (load: PolicyLoad) => void): void {
    this.#changed = changed;
  }

  /** The authors that the webhook has recorded. */
  async authors(): Promise<ReadonlyMap<string, string>> {
    const changed = this.resources.flatMap(({ id, changedBy }) =>
      changedBy === undefined ? [] : [[id, changedBy] as const],
    );
    return new Map([...(await this.#deletions.authors()), ...changed]);
  }

  close(): void {
    for (const watcher of this.#watchers) watcher.stop();
  }

  /**
   * Notifies the listeners even if only a status has changed, because any event proves that the cache is fresh. A new
   * publisher waits for this proof before it publishes any changes left over from its predecessor.
   */
  #notify(): void {
    if (!this.isSynced) return;
    this.#first.resolve();
    this.#changed?.(this.#read());
  }

  #read(): PolicyLoad {
    const valid = this.resources.flatMap(({ parsed, text }) =>
      parsed.kind === 'valid' ? [{ ...parsed, text }] : [],
    );
    const invalid = this.resources.filter(({ parsed }) => parsed.kind === 'invalid');
    return {
      kind: 'loaded',
      policies: valid.map(({ policy }) => policy),
      documents: valid.map(({ text }) => text),
      kept: invalid.map(({ id }) => id),
      standIns: invalid.flatMap(({ standIn }) => standIn ?? []),
      warnings: [],
    };
  }
}
