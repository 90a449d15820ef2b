// A gateway's authentication in the test's own process, with signing keys and a store in memory.

import { generateKeyPairSync } from 'node:crypto';
import { onTestFinished } from 'vitest';
import { signToken, type TokenRequest } from '../../../../cli/gateway/sign-token.ts';
import type { KeyRecord } from '../../../../core/gateway/key-record.ts';
import { openCallerAccess } from '../../../../sidecar/front-ends/gateway/callers/caller-access.ts';
import type { GatewaySettings } from '../../../../sidecar/front-ends/gateway/settings.ts';
import { GatewayKeys, type KeySource } from '../../../../sidecar/state/gateway-keys.ts';
import type { RequestHead } from '../../../../sidecar/transport/http1/head.ts';
import { createFolder } from '../../../folder.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { defaultSettings } from '../../defaults.ts';

export function createSigner() {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519', {
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const sign = (request: Partial<TokenRequest> = {}) =>
    signToken({ user: 'ann', days: 1, ...request }, privateKey, 'the key');
  return { publicKey, privateKey, sign };
}

export async function openAccess(
  tokenKeys: string,
  { revoked = '', boundAgents = 'reserved' }: Partial<Pick<GatewaySettings, 'revoked' | 'boundAgents'>> = {},
) {
  const folder = createFolder({ keys: tokenKeys, revoked });
  onTestFinished(() => folder.remove());
  const clock = new VirtualClock();
  clock.setWall(Date.now());
  const keys = new GatewayKeys('default', clock);
  const stored: KeyRecord[] = [];
  const source: KeySource = {
    areKnown: true,
    store: async (records) => void stored.push(...records),
    isKnownToOwner: () => true,
  };
  keys.connect(source);
  // The cast is safe: the other settings of a gateway are optional.
  const own = {
    tokenKeys: folder.pathOf('keys'),
    revoked: folder.pathOf('revoked'),
    boundAgents,
  } as GatewaySettings;
  const watching = { clock, signal: AbortSignal.abort(), say: () => undefined };
  const access = await openCallerAccess(
    { ...defaultSettings(), ...own },
    watching,
    { current: undefined },
    keys,
  );
  const authenticate = (token: string) => {
    const head: Pick<RequestHead, 'target' | 'fields'> = {
      target: '/',
      fields: ['authorization', `Bearer ${token}`],
    };
    return access.authenticate(head as RequestHead, () => undefined);
  };
  const callerOf = async (token: string) => {
    const caller = await authenticate(token);
    if (caller.kind === 'rejected') throw new Error(caller.detail);
    return caller;
  };
  return { access, keys, source, stored, clock, authenticate, callerOf };
}
