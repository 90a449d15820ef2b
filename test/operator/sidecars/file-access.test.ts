import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { connect as connectTls } from 'node:tls';
import { Metadata, status } from '@grpc/grpc-js';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { createTlsChannel, type TlsFiles } from '../../../lib/runtime/grpc-tls.ts';
import { type AccessSettings, FileAccess } from '../../../operator/sidecars/file-access.ts';
import { type Authority, type Certificate, createAuthority } from '../../certificate.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { SILENT } from '../../silent-log.ts';
import { testClock } from '../../time/test-clock.ts';
import { ControlWorld } from '../control-world.ts';
import { ControlClient } from './control-client.ts';

const POLICY = policyOf(['{name: calls, unit: Requests, rates: [{limit: 100, window: 1s}]}']);
const TOKEN = 'a-token-that-nobody-guesses';

let authority: Authority;
let stranger: Authority;
let server: Certificate;
beforeAll(async () => {
  authority = await createAuthority();
  stranger = await createAuthority();
  server = await authority.issue('replica');
});
afterAll(() => {
  authority.remove();
  stranger.remove();
});

let folder: Folder;
let world: ControlWorld;
const clients: ControlClient[] = [];
beforeEach(() => {
  folder = createFolder({ tokens: `older-token-0123456789\n${TOKEN}\n` });
  world = new ControlWorld();
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await world.close();
  folder.remove();
});

/** Connects and sends Hello with this token. Uses plaintext if `tls` is omitted. */
function connect(address: string, tls?: TlsFiles, token?: string, namespace = 'default'): ControlClient {
  const metadata = new Metadata();
  if (token !== undefined) metadata.set('authorization', `Bearer ${token}`);
  const client = new ControlClient(address, {
    metadata,
    ...(tls && { channel: createTlsChannel('127.0.0.1', tls) }),
  });
  clients.push(client);
  client.hello({ namespace });
  return client;
}

/** The files of a sidecar. */
function filesOf(own: Certificate | undefined): TlsFiles {
  const pair = own && { cert: readFileSync(own.certFile), key: readFileSync(own.keyFile) };
  return { ca: readFileSync(authority.certFile), own: pair };
}

const tls = () => ({ tlsCert: server.certFile, tlsKey: server.keyFile });

describe('a replica with a client CA for sidecars', () => {
  it('accepts only certificates signed by that CA', async () => {
    const { address } = await world.start(POLICY, { settings: { ...tls(), tlsCa: authority.certFile } });
    await connect(address, filesOf(await authority.issue('sidecar'))).hear('welcome');
    for (const wrong of [undefined, await stranger.issue('sidecar')])
      expect((await connect(address, filesOf(wrong)).ended).code).toBe(status.UNAVAILABLE);
    expect((await connect(address).ended).code).toBe(status.UNAVAILABLE);
  });

  // The sidecar claims to be default/pod-1.
  it.each<[string, string | undefined]>([
    ['URI:spiffe://example.com/ns/default/pod/pod-1', undefined],
    ['URI:spiffe://example.com/ns/default/sa/agents', undefined],
    ['DNS:agents.example.com,URI:https://example.com/ns/other', undefined],
    ['URI:spiffe://example.com/ns/default/pod/pod-2', 'pod-2, but the sidecar claims to be default/pod-1'],
    [
      'URI:spiffe://example.com/ns/other/pod/pod-1',
      'other/pod/pod-1, but the sidecar claims to be default/pod-1',
    ],
    ['URI:spiffe://example.com/ns/other', 'ns/other, but the sidecar claims to be default/pod-1'],
    [
      'URI:spiffe://a/ns/default/pod/pod-1,URI:spiffe://a/ns/other/pod/pod-2',
      'must have exactly one valid SPIFFE ID',
    ],
  ])("checks a sidecar's claimed identity against %s", async (subject, problem) => {
    const { address } = await world.start(POLICY, { settings: { ...tls(), tlsCa: authority.certFile } });
    const client = connect(address, filesOf(await authority.issue('sidecar', subject)));
    if (problem === undefined) await client.hear('welcome');
    else
      expect(await client.ended).toMatchObject({
        code: status.PERMISSION_DENIED,
        details: expect.stringContaining(problem),
      });
  });
});

describe('a replica with tokens', () => {
  it('accepts only sidecars that send a valid token', async () => {
    const tokenFile = folder.pathOf('tokens');
    const { address } = await world.start(POLICY, { settings: { ...tls(), tokenFile } });
    await connect(address, filesOf(undefined), TOKEN).hear('welcome');
    for (const wrong of [undefined, '', `${TOKEN}x`])
      expect((await connect(address, filesOf(undefined), wrong).ended).code).toBe(status.UNAUTHENTICATED);
  });
});

const LOOPBACK = { host: '127.0.0.1', port: 0 };
const NOTHING: AccessSettings = {
  listen: LOOPBACK,
  tlsCert: undefined,
  tlsKey: undefined,
  tlsCa: undefined,
  tokenFile: undefined,
};

describe('replica access control', () => {
  it.each<[string, () => Partial<AccessSettings>, RegExp]>([
    [
      'a public address without TLS',
      () => ({ listen: { host: '0.0.0.0', port: 0 } }),
      /other machines.*--tls-cert/,
    ],
    [
      'a public address without authentication',
      () => ({ listen: { host: '::', port: 0 }, ...tls() }),
      /without authentication.*--tls-ca or --token-file/,
    ],
    [
      'an externally reachable host name without protection',
      () => ({ listen: { host: 'control.example', port: 0 } }),
      /other machines/,
    ],
    ['a certificate without its key', () => ({ tlsCert: server.certFile }), /must be used together/],
    ['a client CA without a server certificate', () => ({ tlsCa: authority.certFile }), /--tls-ca requires/],
    [
      'a key that does not match the certificate',
      () => ({ ...tls(), tlsKey: stranger.keyFile }),
      /matching key/,
    ],
    ['a missing file', () => ({ tokenFile: folder.pathOf('missing') }), /failed to read/],
    ['a guessable token', () => ({ tokenFile: folder.pathOf('short') }), /at least 16/],
    ['a file without tokens', () => ({ tokenFile: folder.pathOf('empty') }), /at least 16/],
  ])('rejects %s', async (_what, settings, message) => {
    writeFileSync(folder.pathOf('short'), 'secret\n');
    writeFileSync(folder.pathOf('empty'), '\n');
    await expect(FileAccess.open({ ...NOTHING, ...settings() }, SILENT, testClock())).rejects.toThrow(
      message,
    );
  });

  it('reloads its files, and keeps the old settings while they are invalid', async () => {
    const tokenFile = folder.pathOf('tokens');
    const access = await FileAccess.open({ ...NOTHING, tokenFile }, SILENT, testClock());
    const admits = (token: string): Promise<boolean> => {
      const metadata = new Metadata();
      metadata.set('authorization', `Bearer ${token}`);
      return access.identify(metadata).then(
        () => true,
        () => false,
      );
    };
    writeFileSync(tokenFile, 'another-token-0123456789');
    await access.reload();
    expect(await Promise.all([admits(TOKEN), admits('another-token-0123456789')])).toEqual([false, true]);
    writeFileSync(tokenFile, '');
    await access.reload();
    expect(await admits('another-token-0123456789')).toBe(true);
    access.close();
  });

  it('uses a new certificate for new connections', async () => {
    const [cert, key] = [folder.pathOf('tls.crt'), folder.pathOf('tls.key')];
    const install = ({ certFile, keyFile }: Certificate): void => {
      copyFileSync(certFile, cert);
      copyFileSync(keyFile, key);
    };
    install(await stranger.issue('old'));
    const settings = { ...NOTHING, tlsCert: cert, tlsKey: key };
    const access = await FileAccess.open(settings, SILENT, testClock());
    const names: string[] = [];
    const listener = access.createServer((socket) => socket.destroy());
    await new Promise<void>((resolve) => listener.listen(0, '127.0.0.1', resolve));
    const look = async (): Promise<void> => {
      const { port } = listener.address() as { port: number };
      await new Promise<void>((resolve) => {
        const socket = connectTls({ port, rejectUnauthorized: false, ALPNProtocols: ['h2'] }, () => {
          names.push(String(socket.getPeerCertificate().subject.CN));
          socket.destroy();
          resolve();
        });
      });
    };
    await look();
    install(server);
    await access.reload();
    await look();
    expect(names).toEqual(['old', 'replica']);
    access.close();
    await new Promise((resolve) => listener.close(resolve));
  });
});
