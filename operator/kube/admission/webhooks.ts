// Starts the admission webhooks. Also maintains the certificates that let the API server and sidecars verify the
// operator.

import { mapOf } from '../../../core/common/plain-value.ts';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Lifecycle } from '../../../lib/runtime/lifecycle.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { InjectionSettings } from '../../inject/injection-settings.ts';
import {
  boundsIn,
  type LimitRange,
  type NamespaceBounds,
  type ResourceQuota,
} from '../../inject/namespace-bounds.ts';
import { readUidRange, type UidRange } from '../../inject/sidecar-uid.ts';
import type { AdminRequests } from '../admin/admin-requests.ts';
import type { ApiClient } from '../api/api-client.ts';
import type { Events } from '../api/events.ts';
import { repeat } from '../api/repeat.ts';
import type { Resource } from '../api/resource.ts';
import { ResourceWatcher } from '../api/resource-watcher.ts';
import type { Certificates } from '../certificates/certificates.ts';
import type { EtcdCertificates } from '../certificates/etcd-certificates.ts';
import type { OwnerReference } from '../certificates/owner-reference.ts';
import { TrustBundles } from '../certificates/trust-bundles.ts';
import { TrustKeeper } from '../certificates/trust-keeper.ts';
import type { OperatorMetrics } from '../metrics.ts';
import type { OperatorSettings } from '../operator-settings.ts';
import type { ClusterWatch } from '../pods/cluster-watch.ts';
import type { PodAccess } from '../pods/pod-access.ts';
import type { ClusterPolicies } from '../policies/cluster-policies.ts';
import type { Deletions } from '../policies/deletions.ts';
import type { PolicyWarnings } from '../status/policy-warnings.ts';
import { AdmissionServer } from './admission-server.ts';
import { PodAdmission } from './pod-admission.ts';
import { PolicyAdmission } from './policy-admission.ts';
import { admitUninstall } from './uninstall-admission.ts';

export type WebhookParts = {
  readonly settings: Pick<
    OperatorSettings,
    'namespace' | 'service' | 'webhook' | 'webhookClientCa' | 'ownEtcd' | 'fences'
  >;
  readonly injection: InjectionSettings;
  readonly client: ApiClient;
  readonly clock: Clock;
  readonly log: Log;
  /** Shuts down the components that this module starts. */
  readonly lifecycle: Lifecycle;
  readonly certificates: Certificates;
  readonly etcdCertificates: EtcdCertificates | undefined;
  readonly owner: OwnerReference;
  readonly access: PodAccess;
  readonly watch: ClusterWatch;
  readonly policies: ClusterPolicies;
  readonly warnings: Pick<PolicyWarnings, 'findAtAdmission'>;
  readonly deletions: Deletions;
  readonly events: Events;
  readonly metrics: OperatorMetrics;
  readonly adminRequests: AdminRequests;
};

/** How often CA bundles are distributed to namespaces. A new pod also triggers that for its namespace. */
const DISTRIBUTE_MS = 10_000;

/**
 * How often certificates and CA bundles are reconciled. The interval is short, because a replica that starts while the
 * Secret is missing would create a new CA.
 */
const TRUST_RECONCILE_MS = 5_000;

const CLOSE_GRACE_MS = 5_000;

const DRAIN = { quietMs: 3_000, maxMs: 10_000 };

/** The maximum webhook shutdown time. The chart's terminationGracePeriodSeconds includes it. */
export const WEBHOOKS_STOP_MS = DRAIN.maxMs + CLOSE_GRACE_MS;

/**
 * Starts the webhooks. Once the API server can call them, resolves to a function that drains their connections and
 * stops them.
 *
 * @throws Problem if an API request fails, or the system error if it cannot listen.
 */
export async function serveWebhooks(parts: WebhookParts): Promise<() => Promise<void>> {
  const { settings, injection, clock, log, lifecycle, metrics } = parts;
  const { certificates, access, watch, policies, deletions, events } = parts;
  const bundles = distributeTrust(parts);
  const labelsOf = (namespace: string): Promise<LabelSet> => watch.labelsOf(namespace);
  const bounds = new BoundsWatch(parts.client, log, parts.clock);
  lifecycle.onStop('bounds watch', () => bounds.close(), 0);
  const pods = new PodAdmission({
    settings: injection,
    fences: settings.fences,
    bundles,
    events,
    clock,
    log,
    metrics,
    labelsOf,
    boundsOf: (namespace) => bounds.boundsOf(namespace),
    uidRangeOf: (namespace) => bounds.uidRangeOf(namespace),
  });
  const exists = (id: string): boolean => policies.resources.some((policy) => policy.id === id);
  const changes = new PolicyAdmission({
    deletions,
    clock,
    log,
    exists,
    secrets: () => certificates.secrets,
    warningsOf: (policy) => parts.warnings.findAtAdmission(policy),
  });
  const server = new AdmissionServer({
    certificate: certificates.own,
    clientCa: settings.webhookClientCa,
    clock,
    log,
    metrics,
    handlers: {
      '/pods': (request) => pods.admit(request),
      '/policies': (request) => changes.admit(request),
      '/uninstall': (request) => admitUninstall(request, parts),
      '/admin': (request) => parts.adminRequests.admit(request),
    },
  });
  await server.listen(settings.webhook);
  lifecycle.onStop('admission server', () => server.close(CLOSE_GRACE_MS), CLOSE_GRACE_MS);
  const renewed = (): void => {
    server.renew(certificates.own);
    access.renew();
  };
  await keepTrust(new TrustKeeper({ ...parts, bundles, renewed }), parts);
  return async () => {
    await server.drain(DRAIN);
    await server.close(CLOSE_GRACE_MS);
  };
}

/**
 * Reconciles the certificates periodically. Resolves after the first reconcile, or rejects if it fails. Later failures
 * are logged, but only the first in a row.
 */
async function keepTrust(keeper: TrustKeeper, { clock, log, lifecycle }: WebhookParts): Promise<void> {
  await keeper.reconcile();
  let isFailing = false;
  const reconcile = async (): Promise<void> => {
    await keeper.reconcile();
    if (isFailing) log.warn('certificate renewal and distribution have recovered');
    isFailing = false;
  };
  const stop = repeat(clock, TRUST_RECONCILE_MS, reconcile, (error) => {
    if (!isFailing)
      log.error('failed to renew or distribute certificates: keeping the current ones', { error });
    isFailing = true;
  });
  lifecycle.onStop('certificates', stop, 0);
}

/** Distributes the CA bundle to the namespaces of sidecars, now and whenever it changes. */
function distributeTrust(parts: WebhookParts): TrustBundles {
  const { settings, client, clock, log, lifecycle, certificates, owner, watch } = parts;
  const bundles = new TrustBundles({
    client,
    log,
    owner,
    trusted: () => certificates.trusted,
    namespaces: () => [settings.namespace, ...watch.governedNamespaces()],
  });
  const distribute = (): Promise<void> => bundles.distribute(clock.nowMs());
  void distribute();
  const stop = repeat(clock, DISTRIBUTE_MS, distribute, (error) =>
    log.error('failed to distribute the CA bundle', { error }),
  );
  lifecycle.onStop('trust bundles', stop, 0);
  return bundles;
}

/** Watches LimitRanges and ResourceQuotas until `close`. */
export class BoundsWatch {
  readonly #ranges: ResourceWatcher<LimitRange>;
  readonly #quotas: ResourceWatcher<ResourceQuota>;
  readonly #namespaces: ResourceWatcher<{ readonly uidRange: UidRange | undefined }>;

  constructor(client: Pick<ApiClient, 'send' | 'watch'>, log: Log, clock: Clock) {
    this.#ranges = new ResourceWatcher({ client, clock, log, path: '/api/v1/limitranges', toItem: keepSpec });
    this.#quotas = new ResourceWatcher({
      client,
      clock,
      log,
      path: '/api/v1/resourcequotas',
      toItem: keepSpec,
    });
    this.#namespaces = new ResourceWatcher({
      client,
      clock,
      log,
      path: '/api/v1/namespaces',
      toItem: keepUidRange,
    });
  }

  boundsOf(namespace: string): NamespaceBounds {
    const limitRanges = [...this.#ranges.items.values()];
    return boundsIn(namespace, { limitRanges, resourceQuotas: [...this.#quotas.items.values()] });
  }

  uidRangeOf(namespace: string): UidRange | undefined {
    return this.#namespaces.items.get(namespace)?.uidRange;
  }

  close(): void {
    this.#namespaces.stop();
    this.#ranges.stop();
    this.#quotas.stop();
  }
}

function keepSpec({ metadata, spec }: Resource): LimitRange & ResourceQuota {
  const { name, namespace } = mapOf(metadata);
  return { metadata: { name: String(name), namespace: String(namespace) }, spec: mapOf(spec) };
}

function keepUidRange({ metadata }: Resource): { readonly uidRange: UidRange | undefined } {
  return { uidRange: readUidRange(mapOf(mapOf(metadata).annotations) as LabelSet) }; // Annotation values are always strings.
}
