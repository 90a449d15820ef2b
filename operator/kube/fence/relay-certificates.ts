// Keeps a valid server certificate in the Secret of each relay. The chart creates the Secret without entries, so that
// the operator needs no permission to create Secrets in the namespaces of agents.

import { DAY_MS } from '../../../core/common/time-units.ts';
import { RELAY, relayHostOf } from '../../../lib/agent-env/fence.ts';
import type { ApiClient } from '../api/api-client.ts';
import { keepSecret } from '../api/shared-secret.ts';
import type { Certificates } from '../certificates/certificates.ts';

/** It is renewed after two thirds of this time, so a relay works for a month without any operator. */
const LASTS_MS = 90 * DAY_MS;

/**
 * Issues the certificate of a namespace's relay if it is missing, due for renewal, or no longer trusted.
 *
 * @throws If an API request fails.
 */
export async function renewRelayCertificate(
  client: Pick<ApiClient, 'send'>,
  certificates: Pick<Certificates, 'keep'>,
  namespace: string,
): Promise<void> {
  await keepSecret({ client, namespace, name: RELAY }, async (files) => {
    const present = { cert: files['tls.crt'] ?? '', key: files['tls.key'] ?? '' };
    const { cert, key } = await certificates.keep(present, {
      names: [relayHostOf(namespace)],
      lastsMs: LASTS_MS,
    });
    return { 'tls.crt': cert, 'tls.key': key };
  });
}
