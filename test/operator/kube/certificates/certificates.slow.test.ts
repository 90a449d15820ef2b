// Certificate trust over several years of an installation.

import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:tls';
import { beforeEach, describe, expect, it } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { DAY_MS, HOUR_MS } from '../../../../core/common/time-units.ts';
import type { Resource } from '../../../../operator/kube/api/resource.ts';
import type { KeyPair } from '../../../../operator/kube/certificates/certificate-authority.ts';
import { Certificates } from '../../../../operator/kube/certificates/certificates.ts';
import { EtcdCertificates } from '../../../../operator/kube/certificates/etcd-certificates.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { FakeApi } from '../fake-api.ts';

const SECRETS = '/api/v1/namespaces/flyball/secrets';
const AUTHORITY = `${SECRETS}/flyball-authority`;

let api: FakeApi;
let clock: VirtualClock;
beforeEach(() => {
  api = new FakeApi();
  clock = new VirtualClock();
});

const open = (): Promise<Certificates> =>
  Certificates.open({
    client: api,
    clock,
    namespace: 'flyball',
    names: ['flyball.flyball.svc', '127.0.0.1'],
  });

/** Whether the certificate is currently valid and signed by a trusted CA. */
function isTrusted({ cert }: KeyPair, trusted: string): boolean {
  const own = new X509Certificate(cert);
  const authorities = trusted.split(/(?<=-----END CERTIFICATE-----)\n*/).filter((pem) => pem !== '');
  return (
    Date.parse(own.validFrom) < clock.wallMs() &&
    Date.parse(own.validTo) > clock.wallMs() &&
    authorities.some((pem) => own.verify(new X509Certificate(pem).publicKey))
  );
}

/** Resolves to the handshake error, or undefined on success. */
async function shake({ cert, key }: KeyPair, ca: string, servername: string): Promise<string | undefined> {
  const server = createServer({ cert, key }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const socket = connect({ host: '127.0.0.1', port, ca, ...(servername !== '' && { servername }) });
  const problem = await new Promise<string | undefined>((resolve) => {
    socket.once('secureConnect', () => resolve(undefined));
    socket.once('error', (error: NodeJS.ErrnoException) => resolve(error.code));
  });
  socket.destroy();
  server.close();
  return problem;
}

const certificatesIn = (secret: Resource | undefined): number =>
  Buffer.from(String(mapOf(secret?.data)['ca.crt']), 'base64')
    .toString()
    .split('BEGIN').length - 1;

/** The CA bundle, as it was distributed over time. */
class Hearsay {
  readonly #told: { readonly atMs: number; readonly trusted: string }[];

  constructor(atMs: number, trusted: string) {
    this.#told = [{ atMs, trusted }];
  }

  tell(atMs: number, trusted: string): void {
    if (this.#told.at(-1)?.trusted !== trusted) this.#told.push({ atMs, trusted });
  }

  get changes(): number {
    return this.#told.length;
  }

  get changedMs(): number {
    return this.#told.at(-1)?.atMs ?? 0;
  }

  /** The bundle that a client would have fetched at `atMs`, or the initial one. */
  asOf(atMs: number): string {
    return (this.#told.findLast((each) => each.atMs <= atMs) ?? this.#told[0])?.trusted ?? '';
  }
}

describe("a replica's certificates", () => {
  it('are valid only for its names and addresses', async () => {
    clock.setWall(Date.now());
    const { own, trusted } = await open();
    expect(await shake(own, trusted, 'flyball.flyball.svc')).toBeUndefined();
    expect(await shake(own, trusted, '')).toBeUndefined();
    expect(await shake(own, trusted, 'flyball.other.svc')).toBe('ERR_TLS_CERT_ALTNAME_INVALID');
  });

  // These tests take half a minute on a busy machine.
  const slow = { timeout: 240_000 };
  it('stay trusted for 500 days by clients whose CA bundle is an hour out of date', slow, async () => {
    const replicas = [await open(), await open()];
    const startMs = clock.wallMs();
    const heard = new Hearsay(startMs, replicas[0]?.trusted ?? '');
    const own = new Set<string>();
    for (let nowMs = startMs; nowMs < startMs + 500 * DAY_MS; nowMs = clock.wallMs()) {
      for (const replica of replicas) {
        await replica.renew();
        heard.tell(nowMs, replica.trusted);
        own.add(replica.own.cert);
        const isBelieved = isTrusted(replica.own, heard.asOf(nowMs - HOUR_MS));
        expect(isBelieved, `after ${(nowMs - startMs) / DAY_MS} days`).toBe(true);
      }
      // Use smaller time steps just after a change.
      clock.advance(nowMs - heard.changedMs < 2 * HOUR_MS ? 300_000 : 2 * DAY_MS);
    }
    expect(own.size).toBeGreaterThan((2 * 500) / 7);
    expect(heard.changes).toBeGreaterThan(3);
    expect(certificatesIn(api.at(AUTHORITY))).toBeLessThanOrEqual(2);
  });

  it('are all signed by one CA when replicas start concurrently', async () => {
    const replicas = await Promise.all([open(), open(), open()]);
    expect(new Set(replicas.map(({ trusted }) => trusted)).size).toBe(1);
    expect(certificatesIn(api.at(AUTHORITY))).toBe(1);
  });

  it.each<[string, (secret: Resource) => void]>([
    ['deleted', () => api.delete(AUTHORITY)],
    ['emptied', (secret) => api.put(AUTHORITY, { ...secret, data: {} })],
    ['truncated', (secret) => api.put(AUTHORITY, { ...secret, data: cutShort(secret) })],
    ['given a mismatched key', (secret) => api.put(AUTHORITY, { ...secret, data: swapped(secret) })],
  ])('stay trusted when their Secret is %s', async (_what, damage) => {
    const replica = await open();
    const { own, trusted } = replica;
    const secret = api.at(AUTHORITY) ?? {};
    damage(secret);
    await replica.renew();
    expect([replica.own, replica.trusted]).toEqual([own, trusted]);
    expect(mapOf(api.at(AUTHORITY)).data).toEqual(secret.data);
    const next = await open();
    expect(isTrusted(next.own, trusted)).toBe(true);
  });

  it('are recreated if no replica has a copy of the Secret', async () => {
    await open();
    const secret = api.at(AUTHORITY) ?? {};
    api.put(AUTHORITY, { ...secret, data: cutShort(secret) });
    const { own, trusted } = await open();
    expect(isTrusted(own, trusted)).toBe(true);
  });
});

function cutShort({ data }: Resource): Resource {
  return Object.fromEntries(
    Object.entries(mapOf(data)).map(([name, text]) => [name, String(text).slice(0, 100)]),
  );
}

/** The certificate with a mismatched key. */
function swapped({ data }: Resource): Resource {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return {
    ...mapOf(data),
    'ca.key': Buffer.from(privateKey.export({ type: 'pkcs8', format: 'pem' })).toString('base64'),
  };
}

describe('the certificates of the bundled etcd', () => {
  const MEMBERS = `${SECRETS}/flyball-etcd`;
  const create = (): EtcdCertificates =>
    new EtcdCertificates({ client: api, namespace: 'flyball', name: 'flyball-etcd' });
  const fileOf = (name: string): string =>
    Buffer.from(String(mapOf(api.at(MEMBERS)?.data)[name]), 'base64').toString();

  it('are issued to members and operators by one long-lived CA', async () => {
    const operators = [create(), create()];
    await Promise.all(operators.map((operator) => operator.renew(clock.wallMs())));
    const authority = fileOf('ca.crt');
    const members = new Set<string>();
    for (let days = 0; days < 365; days += 10) {
      for (const operator of operators) await operator.renew(clock.wallMs());
      members.add(fileOf('tls.crt'));
      for (const { own } of operators.map(({ files }) => files))
        expect(isTrusted({ cert: String(own?.cert), key: '' }, authority)).toBe(true);
      expect(isTrusted({ cert: fileOf('tls.crt'), key: '' }, authority)).toBe(true);
      clock.advance(10 * DAY_MS);
    }
    expect(fileOf('ca.crt')).toBe(authority);
    expect(members.size).toBeGreaterThan(4);
  });

  it('are reissued by the same CA if the member certificate or all certificates are corrupt', async () => {
    const operator = create();
    await operator.renew(clock.wallMs());
    const authority = fileOf('ca.crt');
    const secret = api.at(MEMBERS) ?? {};
    api.put(MEMBERS, { ...secret, data: { ...mapOf(secret.data), 'tls.key': '' } });
    await create().renew(clock.wallMs());
    expect(fileOf('ca.crt')).toBe(authority);
    expect(isTrusted({ cert: fileOf('tls.crt'), key: '' }, authority)).toBe(true);
    api.put(MEMBERS, { ...secret, data: {} });
    await operator.renew(clock.wallMs());
    expect(fileOf('ca.crt')).toBe(authority);
  });
});
