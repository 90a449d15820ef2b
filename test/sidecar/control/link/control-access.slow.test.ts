// Authentication between control replicas and sidecars, in both directions.

import { copyFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { SidecarSettings } from '../../../../sidecar/settings/settings.ts';
import { type Authority, type Certificate, createAuthority } from '../../../certificate.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { ControlWorld, type StartOptions } from '../../../operator/control-world.ts';
import { type Governed, policyOf } from '../../governed.ts';
import { until } from '../../until.ts';
import { readiness, startControlled } from '../controlled.ts';

const POLICY = policyOf(['{name: l, unit: Requests, rates: [{limit: 9, window: 1s}]}']);

let authority: Authority;
let stranger: Authority;
let server: Certificate;
let own: Certificate;
beforeAll(async () => {
  authority = await createAuthority();
  stranger = await createAuthority();
  server = await authority.issue('replica');
  own = await authority.issue('sidecar');
});
afterAll(() => {
  authority.remove();
  stranger.remove();
});

let folder: Folder;
let world: ControlWorld;
beforeEach(() => {
  folder = createFolder({ tokens: 'a-token-that-nobody-guesses\n' });
  world = new ControlWorld();
});
afterEach(async () => {
  await world.close();
  folder.remove();
});

/** A sidecar that connects to a replica with these settings. */
async function startSidecar(
  replica: StartOptions['settings'],
  settings: Partial<SidecarSettings>,
): Promise<Governed> {
  const tls = { tlsCert: server.certFile, tlsKey: server.keyFile };
  const { address } = await world.start(POLICY, { settings: { ...tls, ...replica } });
  const control = { addresses: [address], isEncrypted: true };
  return startControlled([], { settings: { control, controlCa: authority.certFile, ...settings } });
}

/** A sidecar starts without the control plane if connecting is slow. */
const becomeConnected = (sidecar: Governed): Promise<boolean> => until(() => isConnected(sidecar), Boolean);

async function isConnected(sidecar: Governed): Promise<boolean> {
  return (await readiness(sidecar)).details.control === '1 of 1 control replicas are connected.';
}

describe('a sidecar', () => {
  it('authenticates with a certificate, even when it connects to an IP address', async () => {
    const certificate = { controlCert: own.certFile, controlKey: own.keyFile };
    await becomeConnected(await startSidecar({ tlsCa: authority.certFile }, certificate));
  });

  it('reloads its certificate without a restart', async () => {
    const files = { cert: folder.pathOf('own.crt'), key: folder.pathOf('own.key') };
    const put = ({ certFile, keyFile }: Certificate): void => {
      copyFileSync(certFile, files.cert);
      copyFileSync(keyFile, files.key);
    };
    put(await stranger.issue('sidecar'));
    const certificate = { controlCert: files.cert, controlKey: files.key };
    const sidecar = await startSidecar({ tlsCa: authority.certFile }, certificate);
    expect(await isConnected(sidecar)).toBe(false);
    put(own);
    await becomeConnected(sidecar);
  });

  it('authenticates with a token', async () => {
    const tokenFile = folder.pathOf('tokens');
    await becomeConnected(await startSidecar({ tokenFile }, { controlToken: tokenFile }));
  });

  it.each([
    ['is for another address', { listen: { host: '127.0.0.2', port: 0 } }, () => authority],
    ['was signed by another CA', {}, () => stranger],
  ])('rejects a replica whose certificate %s', async (_, replica, trusted) => {
    const sidecar = await startSidecar(replica, { controlCa: trusted().certFile });
    expect(await isConnected(sidecar)).toBe(false);
  });
});
