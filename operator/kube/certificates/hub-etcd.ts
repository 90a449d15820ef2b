// Certificates for the etcd that the chart installs with a hub. In a cluster, the operator's TrustKeeper renews them.

import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { POD_API } from '../api/api-address.ts';
import { ApiClient } from '../api/api-client.ts';
import { repeat } from '../api/repeat.ts';
import { EtcdCertificates } from './etcd-certificates.ts';

/** The renewal interval. It is short so that a deleted Secret is restored before a starting hub creates a new CA. */
const RENEW_MS = 5_000;

/**
 * Creates the certificates, and renews them until `close`.
 *
 * @throws If an API request fails.
 */
export async function keepEtcdCertificates(
  secret: { readonly namespace: string; readonly name: string },
  log: Log,
  clock: Clock,
): Promise<{ readonly certificates: EtcdCertificates; close(): Promise<void> }> {
  const client = await ApiClient.open(POD_API);
  const certificates = new EtcdCertificates({ client, ...secret });
  let isFailing = false;
  const renew = async (): Promise<void> => {
    await certificates.renew(clock.wallMs());
    isFailing = false;
  };
  try {
    await renew();
  } catch (error) {
    await client.close();
    throw error;
  }
  const stop = repeat(clock, RENEW_MS, renew, (error) => {
    if (!isFailing) log.error('failed to renew the certificates of etcd', { error });
    isFailing = true;
  });
  return {
    certificates,
    close: async () => {
      stop();
      await client.close();
    },
  };
}
