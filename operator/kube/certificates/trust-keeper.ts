// Renews certificates, and reconciles the objects that hold them: Secrets, CA bundles, and the caBundle of the
// webhooks.
// It polls, because a watch would need the permission to list Secrets.

import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { toProblem } from '../../../lib/runtime/problem.ts';
import { type ApiClient, undefinedIfAbsent } from '../api/api-client.ts';
import type { OperatorSettings } from '../operator-settings.ts';
import { AUTHORITY_SECRET, type Certificates } from './certificates.ts';
import type { EtcdCertificates } from './etcd-certificates.ts';
import { type OwnerReference, ownSecrets, readOwner } from './owner-reference.ts';
import type { TrustBundles } from './trust-bundles.ts';

export type TrustKeeperOptions = {
  readonly settings: Pick<OperatorSettings, 'namespace' | 'service' | 'ownEtcd'>;
  readonly client: Pick<ApiClient, 'apply' | 'send'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly certificates: Certificates;
  /** The etcd certificates; undefined for an external etcd. */
  readonly etcdCertificates: EtcdCertificates | undefined;
  readonly bundles: TrustBundles;
  /** The owner reference at startup. */
  readonly owner: OwnerReference;
  /** Called when this replica has a new certificate. */
  renewed(): void;
};

const RESTORED = 'recreated a deleted or corrupt Secret with the same CA';

/**
 * A caBundle set by another writer is corrected at most this often, so that the two writers cannot overwrite each other
 * in a tight loop.
 */
const CORRECT_MS = 60_000;

const API = 'admissionregistration.k8s.io/v1';
const MANAGER = 'flyball';

export class TrustKeeper {
  readonly #options: TrustKeeperOptions;
  #owner: OwnerReference;
  #hasWebhooks = true;
  #corrected = { trusted: '', atMs: 0 };

  constructor(options: TrustKeeperOptions) {
    this.#options = options;
    this.#owner = options.owner;
  }

  /**
   * Writes only objects that are missing or due for renewal.
   *
   * @throws If an API request fails.
   */
  async reconcile(): Promise<void> {
    const { settings, client } = this.#options;
    // Check the ClusterRole first. If it is missing, the chart may have been uninstalled, and objects created now would
    // never be deleted.
    await this.#reconcileOwner();
    await this.#renewOwn();
    await this.#renewEtcd();
    await ownSecrets(client, this.#owner, settings);
    await this.#trustWebhooks();
  }

  async #reconcileOwner(): Promise<void> {
    const { settings, client, log } = this.#options;
    const owner = await readOwner(client, settings.service);
    if (owner.uid === this.#owner.uid) return;
    this.#owner = owner;
    const fields = { name: settings.service };
    log.warn('the ClusterRole was replaced: Secrets and CA bundles now belong to the new one', fields);
    this.#rewriteBundles();
  }

  async #renewOwn(): Promise<void> {
    const { certificates, log, renewed } = this.#options;
    const { own, trusted } = certificates;
    if ((await certificates.renew()).isRestored) log.warn(RESTORED, { name: AUTHORITY_SECRET });
    if (certificates.trusted !== trusted) this.#rewriteBundles();
    if (certificates.own !== own) renewed();
  }

  async #renewEtcd(): Promise<void> {
    const { settings, etcdCertificates, clock, log } = this.#options;
    const renewal = await etcdCertificates?.renew(clock.wallMs());
    if (renewal?.isRestored) log.warn(RESTORED, { name: String(settings.ownEtcd) });
  }

  #rewriteBundles(): void {
    const { bundles, clock } = this.#options;
    bundles.renew(this.#owner);
    // Do not await: thousands of namespaces take minutes, and the Secrets must not wait for them.
    void bundles.distribute(clock.nowMs());
  }

  async #trustWebhooks(): Promise<void> {
    const { settings, client, certificates, clock, log } = this.#options;
    const now = { trusted: certificates.trusted, atMs: clock.nowMs() };
    const isRecent = now.trusted === this.#corrected.trusted && now.atMs < this.#corrected.atMs + CORRECT_MS;
    const hasWebhooks = await trustWebhooks(client, settings.service, now.trusted, isRecent);
    const validating = { kind: 'ValidatingWebhookConfiguration', name: settings.service } as const;
    await setCaBundle(client, validating, now.trusted, isRecent);
    if (!isRecent) this.#corrected = now;
    if (this.#hasWebhooks && !hasWebhooks)
      log.error('webhook configuration not found: new pods will not get a sidecar', {
        name: settings.service,
      });
    this.#hasWebhooks = hasWebhooks;
  }
}

// Sets the caBundle with which the API server verifies the operator's webhooks.
//
// It avoids server-side apply, which would make the operator a co-owner of each webhook. If a later chart dropped a
// webhook, its name and caBundle would remain. That is an invalid webhook, so the API server would reject the chart.

/**
 * Sets `caBundle` on every webhook in the named configuration. Returns false if the configuration is missing, since
 * deleting it is the first thing that users try when pods do not start. With `sparesOthers`, any non-empty `caBundle` is
 * left unchanged.
 *
 * @throws If an API request fails.
 */
export function trustWebhooks(
  client: Pick<ApiClient, 'send'>,
  name: string,
  trusted: string,
  sparesOthers = false,
): Promise<boolean> {
  return setCaBundle(client, { kind: 'MutatingWebhookConfiguration', name }, trusted, sparesOthers);
}

async function setCaBundle(
  client: Pick<ApiClient, 'send'>,
  {
    kind,
    name,
  }: { readonly kind: `${'Mutating' | 'Validating'}WebhookConfiguration`; readonly name: string },
  trusted: string,
  sparesOthers: boolean,
): Promise<boolean> {
  const path = `/apis/${API}/${kind.toLowerCase()}s/${name}`;
  const found = await client.send({ method: 'GET', path }).catch(undefinedIfAbsent);
  if (found === undefined) return false;
  const webhooks = listOf(found.webhooks).map(mapOf);
  const caBundle = Buffer.from(trusted).toString('base64');
  const { resourceVersion } = mapOf(found.metadata);
  const present = webhooks.map(({ clientConfig }) => mapOf(clientConfig).caBundle);
  const isWritten = present.every((each) => each === caBundle || (sparesOthers && Boolean(each)));
  if (isWritten) return true;
  try {
    await client.send({
      method: 'PATCH',
      path,
      query: { fieldManager: MANAGER },
      // Use a merge patch. Server-side apply would have to name each webhook, which would make the operator a co-owner
      // of it.
      isMerge: true,
      body: {
        apiVersion: 'admissionregistration.k8s.io/v1',
        kind,
        metadata: { resourceVersion },
        webhooks: webhooks.map((webhook) => ({ name: webhook.name, clientConfig: { caBundle } })),
      },
    });
    return true;
  } catch (error) {
    if (toProblem(error).code !== 'CONFLICT') throw error;
    return setCaBundle(client, { kind, name }, trusted, sparesOthers);
  }
}
