// Opens the store for `flyball control`. The store is either the user's own etcd or the etcd that the chart installs
// for a hub.

import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { type CertificateSources, toEtcdSources } from '../../operator/certificate-metrics.ts';
import { keepEtcdCertificates } from '../../operator/kube/certificates/hub-etcd.ts';
import { InstallationStore, STANDALONE } from '../../operator/membership/installation-store.ts';
import type { EtcdAddress } from '../../operator/store/etcd-client.ts';
import { createEtcdStore } from '../../operator/store/etcd-store.ts';
import type { Store } from '../../operator/store/store.ts';

export type ControlStore = {
  readonly store: Store;
  readonly certificates: CertificateSources;
  /** Stops renewing certificates. The replica closes the store itself. */
  close(): Promise<void>;
};

/**
 * Opens the store.
 *
 * @throws Problem if `ownEtcd` is set and the etcd Secret cannot be written to the API server.
 */
export async function openControlStore(
  given: EtcdAddress,
  { ownEtcd: name, namespace }: { readonly ownEtcd: string | undefined; readonly namespace: string },
  log: Log,
  clock: Clock,
): Promise<ControlStore> {
  const own = name === undefined ? undefined : await keepEtcdCertificates({ namespace, name }, log, clock);
  const address = own === undefined ? given : { ...given, readTls: () => own.certificates.files };
  return {
    store: new InstallationStore(createEtcdStore({ address, clock }), STANDALONE, log, clock),
    certificates: toEtcdSources(address, own?.certificates),
    close: async () => own?.close(),
  };
}
