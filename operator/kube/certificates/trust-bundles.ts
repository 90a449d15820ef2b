// Distributes the control plane's CA bundle, as a ConfigMap in each namespace that has sidecars.

import { mapOf } from '../../../core/common/plain-value.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { CA_CONFIG_MAP } from '../../inject/sidecar-container.ts';
import type { ApiClient } from '../api/api-client.ts';
import type { Resource } from '../api/resource.ts';
import { ResponseCache } from '../api/response-cache.ts';
import type { OwnerReference } from './owner-reference.ts';

/**
 * When a pod is created, the ConfigMap is rewritten if its last write is older than this, in case it was deleted.
 * Deleting a namespace takes longer than this, so the first pod of a recreated namespace always gets its ConfigMap.
 */
const SURE_MS = 5_000;

/**
 * How often a ConfigMap is rewritten when no new pods appear. The operator has no permission to read these ConfigMaps,
 * so it can detect a deletion only by writing.
 */
const REWRITE_MS = 600_000;

/** The maximum number of namespaces in the cache. */
const MAX_REMEMBERED = 10_000;

const LABELS = { 'app.kubernetes.io/managed-by': 'flyball' };

export type TrustBundlesOptions = {
  readonly client: Pick<ApiClient, 'apply'>;
  readonly log: Log;
  /** The owner of the ConfigMaps, until `renew` sets another. */
  readonly owner: OwnerReference;
  /** The certificates to trust now, in PEM. */
  trusted(): string;
  /** The namespaces that currently need the CA bundle. */
  namespaces(): Iterable<string>;
};

export class TrustBundles {
  readonly #options: TrustBundlesOptions;
  /** Recent writes, by namespace. */
  readonly #written = new ResponseCache<Resource>(SURE_MS, MAX_REMEMBERED);
  /** The uid of each ConfigMap, by namespace. */
  readonly #uids = new Map<string, unknown>();
  #owner: OwnerReference;
  #rewrittenMs: number | undefined;

  constructor(options: TrustBundlesOptions) {
    this.#options = options;
    this.#owner = options.owner;
  }

  /**
   * Ensures that this namespace has the ConfigMap.
   *
   * @throws If an API request fails.
   */
  async ensure(namespace: string, nowMs: number): Promise<void> {
    await this.#written.get(namespace, nowMs, () => this.#write(namespace));
  }

  /** Makes the next `distribute` rewrite every ConfigMap. Call it when the CAs or the owner have changed. */
  renew(owner = this.#owner): void {
    this.#owner = owner;
    this.#written.clear();
  }

  /**
   * Writes the ConfigMap to every namespace that needs it, skipping those that were written recently. Never rejects.
   */
  async distribute(nowMs: number): Promise<void> {
    this.#rewrittenMs ??= nowMs;
    if (nowMs >= this.#rewrittenMs + REWRITE_MS) {
      this.#rewrittenMs = nowMs;
      this.renew();
    }
    for (const namespace of new Set(this.#options.namespaces()))
      if (!this.#written.has(namespace))
        await this.ensure(namespace, nowMs).catch((error: unknown) =>
          this.#options.log.error('failed to write the CA bundle of a namespace', { name: namespace, error }),
        );
  }

  async #write(namespace: string): Promise<Resource> {
    const { client, log, trusted } = this.#options;
    const written = await client.apply(`/api/v1/namespaces/${namespace}/configmaps/${CA_CONFIG_MAP}`, {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: CA_CONFIG_MAP, namespace, labels: LABELS, ownerReferences: [this.#owner] },
      data: { 'ca.crt': `${trusted()}\n` },
    });
    const { uid } = mapOf(written.metadata);
    if ((this.#uids.get(namespace) ?? uid) !== uid)
      log.warn('recreated a deleted CA bundle', { name: namespace });
    if (this.#uids.size >= MAX_REMEMBERED) this.#uids.clear();
    this.#uids.set(namespace, uid);
    return written;
  }
}
