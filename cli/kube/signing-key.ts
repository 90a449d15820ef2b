// The key that signs the tokens of a namespace's gateway. It is kept in a Secret, of which the gateway mounts only the
// public key. The chart cannot generate it, because `helm template` would replace it on every run.

import { generateKeyPairSync } from 'node:crypto';
import { GATEWAY } from '../../operator/inject/gateway-caller.ts';
import type { Kubectl } from './kubectl.ts';

export const TOKEN_SECRET = `${GATEWAY}-tokens`;

/**
 * Returns the private key in PEM format, and creates it on first use.
 *
 * @throws Problem (UNAVAILABLE) if the Secret cannot be read or created.
 */
export async function ensureSigningKey(
  kubectl: Pick<Kubectl, 'run' | 'runWith'>,
  namespace: string,
): Promise<{ readonly pem: string; readonly isNew: boolean }> {
  const read = async (): Promise<string> => {
    const flags = [
      `--namespace=${namespace}`,
      '--ignore-not-found',
      '--output=jsonpath={.data.signing\\.key}',
    ];
    return Buffer.from(await kubectl.run('get', 'secret', TOKEN_SECRET, ...flags), 'base64').toString();
  };
  const existing = await read();
  if (existing !== '') return { pem: existing, isNew: false };
  const { publicKey, privateKey } = generateKeyPairSync('ed25519', {
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: TOKEN_SECRET, namespace },
    stringData: { 'signing.key': privateKey, 'keys.pem': publicKey },
  };
  try {
    await kubectl.runWith(JSON.stringify(secret), ['create', '--filename=-']);
    return { pem: privateKey, isNew: true };
  } catch (error) {
    // A concurrent command may have created it first.
    const pem = await read();
    if (pem === '') throw error;
    return { pem, isNew: false };
  }
}
