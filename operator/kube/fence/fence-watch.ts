// Watches the NetworkPolicies of fenced namespaces, and renews the certificates of their relays.

import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Lifecycle } from '../../../lib/runtime/lifecycle.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { ApiClient } from '../api/api-client.ts';
import { repeat } from '../api/repeat.ts';
import { ResourceWatcher } from '../api/resource-watcher.ts';
import type { Certificates } from '../certificates/certificates.ts';
import type { Fences } from '../fence-settings.ts';
import type { NetworkPolicy } from '../pods/control-route.ts';
import type { FenceView } from './fence-gaps.ts';
import { renewRelayCertificate } from './relay-certificates.ts';

export type FenceWatchOptions = {
  readonly client: Pick<ApiClient, 'send' | 'watch'>;
  readonly certificates: Pick<Certificates, 'keep'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly lifecycle: Lifecycle;
};

const RENEW_MS = 30_000;

/** The state of all fences. It works from its construction until the lifecycle stops. */
export class FenceWatch {
  readonly #fences: Fences;
  readonly #policies: ReadonlyMap<string, ResourceWatcher<NetworkPolicy>>;

  constructor(fences: Fences, { client, certificates, clock, log, lifecycle }: FenceWatchOptions) {
    this.#fences = fences;
    this.#policies = new Map(
      [...fences.keys()].map((namespace) => {
        const path = `/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`;
        // The cast is safe: the API server validates NetworkPolicies.
        const watcher = new ResourceWatcher({
          client,
          clock,
          log,
          path,
          toItem: (item) => item as NetworkPolicy,
        });
        const renew = (): Promise<void> => renewRelayCertificate(client, certificates, namespace);
        const failed = (error: unknown): void =>
          log.error('failed to renew the certificate of a relay: apply the chart again', {
            name: namespace,
            error,
          });
        void renew().catch(failed);
        lifecycle.onStop('relay certificate', repeat(clock, RENEW_MS, renew, failed), 0);
        lifecycle.onStop('network policy watch', () => watcher.stop(), 0);
        return [namespace, watcher];
      }),
    );
  }

  /** True once the NetworkPolicies of every fenced namespace have been listed. */
  get isSynced(): boolean {
    return [...this.#policies.values()].every(({ isSynced }) => isSynced);
  }

  /** See `ResourceWatcher.isWatching`. */
  get isWatching(): boolean {
    return [...this.#policies.values()].every(({ isWatching }) => isWatching);
  }

  /** Changes whenever a NetworkPolicy does. */
  get version(): string {
    return Array.from(this.#policies.values(), ({ version }) => version).join(' ');
  }

  viewOf(namespace: string): FenceView {
    return {
      rules: this.#fences.get(namespace),
      policies: [...(this.#policies.get(namespace)?.items.values() ?? [])],
    };
  }
}
