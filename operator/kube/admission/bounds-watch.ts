// The LimitRanges and ResourceQuotas of all namespaces, so that the webhook has them without asking the API server.

import { mapOf } from '../../../core/common/plain-value.ts';
import type { Log } from '../../../runtime/log.ts';
import {
  boundsIn,
  type LimitRange,
  type NamespaceBounds,
  type ResourceQuota,
} from '../../inject/namespace-bounds.ts';
import type { ApiClient } from '../api/api-client.ts';
import type { Resource } from '../api/resource.ts';
import { ResourceWatcher } from '../api/resource-watcher.ts';

/** Watches from construction until `close`. Without the RBAC permission it finds none, and logs a warning. */
export class BoundsWatch {
  readonly #ranges: ResourceWatcher<LimitRange>;
  readonly #quotas: ResourceWatcher<ResourceQuota>;

  constructor(client: Pick<ApiClient, 'send' | 'watch'>, log: Log) {
    this.#ranges = new ResourceWatcher({ client, log, path: '/api/v1/limitranges', toItem: keepSpec });
    this.#quotas = new ResourceWatcher({ client, log, path: '/api/v1/resourcequotas', toItem: keepSpec });
  }

  boundsOf(namespace: string): NamespaceBounds {
    const limitRanges = [...this.#ranges.items.values()];
    return boundsIn(namespace, { limitRanges, resourceQuotas: [...this.#quotas.items.values()] });
  }

  close(): void {
    this.#ranges.stop();
    this.#quotas.stop();
  }
}

function keepSpec({ metadata, spec }: Resource): LimitRange & ResourceQuota {
  const { name, namespace } = mapOf(metadata);
  return { metadata: { name: String(name), namespace: String(namespace) }, spec: mapOf(spec) };
}
