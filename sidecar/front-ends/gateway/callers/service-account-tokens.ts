// Verifies the tokens of a namespace's service accounts with the cluster's public keys. Every service account may read
// those keys, whereas a TokenReview would need permissions and a request for each token.

import { join } from 'node:path';
import type { Log } from '../../../../lib/runtime/log.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { writeHostPort } from '../../../../lib/runtime/setting-parsers.ts';
import { type WatchOptions, watchFiles } from '../../../../lib/runtime/watched-files.ts';
import { ProviderTokens } from '../../../identity/provider-tokens.ts';

export type ServiceAccountSource = {
  /** The folder with the token and the CA of this pod's own service account. */
  readonly folder: string;
  readonly namespace: string;
  readonly audience: string;
  readonly env: NodeJS.ProcessEnv;
};

/**
 * Starts to fetch the cluster's keys.
 * @throws Problem (INVALID) outside a pod, or if a file cannot be read.
 */
export async function openServiceAccountTokens(
  { folder, namespace, audience, env }: ServiceAccountSource,
  watching: WatchOptions,
  log: Pick<Log, 'warn'>,
): Promise<ProviderTokens> {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = env;
  const url = host && URL.parse(`https://${writeHostPort({ host, port: Number(port) })}/openid/v1/jwks`);
  if (!url)
    throw new Problem(
      'INVALID',
      'verifying service account tokens requires KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT, which are set in a pod',
    );
  const credentials = await watchFiles(
    [join(folder, 'token'), join(folder, 'ca.crt')],
    ([token = '', ca]) => ({ headers: { authorization: `Bearer ${token.trim()}` }, tls: { ca } }),
    watching,
  );
  const settings = {
    userTokenHeader: 'authorization',
    userClaim: 'sub',
    userIssuer: undefined,
    userAudience: audience,
    userRequiredClaims: new Map([['kubernetes.io.namespace', [namespace]]]),
  };
  return new ProviderTokens(url, settings, {
    ...watching,
    credentials,
    egress: { cas: [], proxy: undefined },
    log,
  });
}
