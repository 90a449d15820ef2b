// What injected sidecars trust the control plane by: a ConfigMap in each namespace that has any.

import { mapOf } from '../../../core/common/plain-value.ts';
import type { Log } from '../../../runtime/log.ts';
import { CA_CONFIG_MAP } from '../../inject/sidecar-container.ts';
import type { ApiClient } from '../api/api-client.ts';
import type { Resource } from '../api/resource.ts';
import { ResponseCache } from '../api/response-cache.ts';
import type { Owner } from './owner-reference.ts';

/** Somebody may have deleted it: it is written again after this time. */
const SURE_MS = 60_000;

/** Also where no pod starts. Operators may not read ConfigMaps, so only a write finds out. */
const REWRITE_MS = 600_000;

/** Namespaces that are remembered. */
const MAX_REMEMBERED = 10_000;

const LABELS = { 'app.kubernetes.io/managed-by': 'flyball' };

export type TrustBundlesOptions = {
  readonly client: Pick<ApiClient, 'apply'>;
  readonly log: Log;
  /** Until `renew` names another. */
  readonly owner: Owner;
  /** The certificates to trust now, in PEM. */
  trusted(): string;
  /** The namespaces that need them now. */
  namespaces(): Iterable<string>;
};

export class TrustBundles {
  readonly #options: TrustBundlesOptions;
  /** By namespace. */
  readonly #written = new ResponseCache<Resource>(SURE_MS, MAX_REMEMBERED);
  /** Of the ConfigMaps, by namespace. */
  readonly #uids = new Map<string, unknown>();
  #owner: Owner;
  #rewrittenMs: number | undefined;

  constructor(options: TrustBundlesOptions) {
    this.#options = options;
    this.#owner = options.owner;
  }

  /** Pods of this namespace find it. Rejects with the Problems of the API server. */
  async ensure(namespace: string, nowMs: number): Promise<void> {
    await this.#written.get(namespace, nowMs, () => this.#write(namespace));
  }

  /** Something else is to be trusted, or they have another owner: `spread` writes them everywhere. */
  renew(owner = this.#owner): void {
    this.#owner = owner;
    this.#written.clear();
  }

  /** Writes it to every namespace that needs it and has not got it from us lately. Never rejects. */
  async spread(nowMs: number): Promise<void> {
    this.#rewrittenMs ??= nowMs;
    if (nowMs >= this.#rewrittenMs + REWRITE_MS) {
      this.#rewrittenMs = nowMs;
      this.renew();
    }
    for (const namespace of new Set(this.#options.namespaces()))
      if (!this.#written.has(namespace))
        await this.ensure(namespace, nowMs).catch((error: unknown) =>
          this.#options.log.error('sidecars were not told whom to trust', { name: namespace, error }),
        );
  }

  async #write(namespace: string): Promise<Resource> {
    const { client, log, trusted } = this.#options;
    const written = await client.apply(`/api/v1/namespaces/${namespace}/configmaps/${CA_CONFIG_MAP}`, {
      ...{ apiVersion: 'v1', kind: 'ConfigMap' },
      metadata: { name: CA_CONFIG_MAP, namespace, labels: LABELS, ownerReferences: [this.#owner] },
      data: { 'ca.crt': `${trusted()}\n` },
    });
    const { uid } = mapOf(written.metadata);
    if ((this.#uids.get(namespace) ?? uid) !== uid)
      log.warn('a CA bundle was deleted, and was made again', { name: namespace });
    if (this.#uids.size >= MAX_REMEMBERED) this.#uids.clear();
    this.#uids.set(namespace, uid);
    return written;
  }
}
