// Tests gateway authentication, user identity, and which routes are local only.

import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { createServer, type RequestOptions, request } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { SIDECAR_SETTINGS } from '../../../sidecar/settings/settings.ts';
import { createAuthority } from '../../certificate.ts';
import { readStatus } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { createIssuer } from '../../sidecar/identity/token-issuer.ts';
import { serve } from '../../sidecar/tasks/world.ts';
import { until } from '../../sidecar/until.ts';
import { flyball } from '../flyball.ts';
import { CHAT, chat, type Gateway, startGateway } from './gateway.ts';

const TWO_EACH = policyOf([
  '{name: own, per: [user], unit: Requests, rates: [{limit: 2, window: 744h}], onLimit: {action: Deny}}',
]);

let gateway: Gateway;
beforeAll(async () => {
  gateway = await startGateway(TWO_EACH, ['--confirmation', 'none', '--forward-proxy']);
});
afterAll(() => gateway.close());

const relayOf = async (user: string) => gateway.relay({ token: await gateway.tokenFile(user) });

/** Sends a request directly to the server, without a relay. */
function direct(options: RequestOptions): Promise<IncomingMessage> {
  const ca = readFileSync(gateway.authority.certFile);
  return new Promise((resolve, reject) => {
    request(gateway.url, { ca, agent: false, ...options }, (answer) => resolve(answer.resume()))
      .on('error', reject)
      .end();
  });
}

describe('a caller', () => {
  it("is limited by its own tags and by its token's claims, verified against the identity provider's keys", async () => {
    const issuer = createIssuer('one');
    const keys = await serve((_request, response) => response.end(JSON.stringify({ keys: [issuer.jwk] })));
    const limit =
      '{name: own, per: ["claim:team", "tag:job"], unit: Requests, budget: {limit: 1, period: Total}}';
    const own = await startGateway(policyOf([limit]), [
      '--user-keys',
      keys.href,
      '--user-audience',
      'agents',
    ]);
    onTestFinished(own.close);
    const ask = async (sub: string, claim: string, job: string) => {
      own.folder.write(sub, await issuer.sign({ sub, team: claim, aud: 'agents' }));
      const { base } = await own.relay({ token: own.folder.pathOf(sub) });
      return readStatus(chat(base, { 'flyball-tag-job': job }));
    };
    expect([await ask('ann', 'búsqueda', 'a'), await ask('ann', 'búsqueda', 'a')]).toEqual([200, 429]);
    expect([await ask('ann', 'búsqueda', 'b'), await ask('ann', 'sales', 'a')]).toEqual([200, 200]);
  });

  it('must have the claim set by --user-required-claim, which silences the Google issuer warning, and may have 200 groups', async () => {
    const [issuer, iss] = [createIssuer('one'), 'https://accounts.google.com'];
    const keys = await serve((_request, response) => response.end(JSON.stringify({ keys: [issuer.jwk] })));
    const limit = '{name: own, per: ["claim:groups"], unit: Requests, budget: {limit: 1, period: Total}}';
    const flags = ['--user-keys', keys.href, '--user-audience', 'agents', '--user-issuer', iss];
    const [open, own] = await Promise.all([
      startGateway(policyOf([limit]), flags),
      startGateway(policyOf([limit]), [...flags, '--user-required-claim', 'hd=example.com']),
    ]);
    onTestFinished(open.close);
    onTestFinished(own.close);
    expect(await open.server.said('can connect at')).toMatch(/warning: Google .* --user-required-claim hd=/);
    expect(await own.server.said('can connect at')).not.toContain('Google signs');
    const join = async (sub: string, claims: object) => {
      own.folder.write(sub, await issuer.sign({ sub, iss, aud: 'agents', ...claims }));
      return (await own.relay({ token: own.folder.pathOf(sub) })).base;
    };
    await expect(join('stranger', {})).rejects.toThrow('is missing the claim hd');
    const groups = Array.from({ length: 200 }, (_, at) => String(at).padEnd(170, 'x'));
    const ann = await join('ann', { hd: 'example.com', groups });
    const ben = await join('ben', { hd: 'example.com', groups: groups.slice(-1) });
    expect([await readStatus(chat(ann)), await readStatus(chat(ben))]).toEqual([200, 429]);
  });

  it('is identified by its token, regardless of headers and bodies', async () => {
    const [ann, ben] = [await relayOf('ann'), await relayOf('ben')];
    const bensToken = readFileSync(gateway.folder.pathOf('ben.token'), 'utf8');
    expect(await readStatus(chat(ann.base, { 'flyball-user': 'ben' }))).toBe(401);
    expect(await readStatus(chat(ann.base, {}, { ...CHAT, user: 'ben' }))).toBe(200);
    expect(await readStatus(chat(ann.base, { 'flyball-user-token': bensToken }))).toBe(200);
    expect(await readStatus(chat(ann.base))).toBe(429);
    expect([await readStatus(chat(ben.base)), await readStatus(chat(ben.base))]).toEqual([200, 200]);
  });

  it.each(['utf8', 'latin1'] as const)(
    'can send its user name and session encoded as %s',
    async (encoding) => {
      const { base } = await relayOf('José');
      const [user = '', session = ''] = ['José', 'voilà'].map((name) =>
        Buffer.from(name, encoding).toString('latin1'),
      );
      const answer = await chat(base, { 'flyball-user': user, 'flyball-session': session });
      expect(answer.status).toBe(200);
      const found = await fetch(`${base}/v1/decisions/${answer.headers.get('flyball-decision')}`);
      expect(await found.json()).toMatchObject({ decision: { user: 'José', session: 'voilà' } });
    },
  );

  it("is identified by its certificate's common name until the serial number is revoked", async () => {
    const { certFile, keyFile } = await gateway.authority.issue('cleo');
    const { base } = await gateway.relay({ cert: certFile, key: keyFile });
    const id = (await chat(base)).headers.get('flyball-decision');
    expect(await (await fetch(`${base}/v1/decisions/${id}`)).json()).toMatchObject({
      decision: { user: 'cleo', userVerified: true },
    });
    // Use the format printed by `openssl x509 -noout -serial`.
    gateway.folder.write('revoked', `serial=${new X509Certificate(readFileSync(certFile)).serialNumber}\n`);
    await until(
      // The revocation may abort an in-flight request.
      () => readStatus(fetch(`${base}/v1/limits`)).catch(() => 0),
      (status) => status === 401,
    );
  });

  it('sees only its own decisions and usage', async () => {
    const [dora, emil] = [await relayOf('dora'), await relayOf('emil')];
    const answer = await chat(dora.base);
    await answer.text();
    const path = `/v1/decisions/${answer.headers.get('flyball-decision')}`;
    const statuses = [dora.base, emil.base, emil.origin].map((base) => readStatus(fetch(base + path)));
    expect(await Promise.all(statuses)).toEqual([200, 404, 404]);
    expect(await (await fetch(`${dora.base}/v1/usage`)).json()).toMatchObject({ usage: [{ admitted: 1 }] });
    expect(await (await fetch(`${emil.base}/v1/usage`)).json()).toMatchObject({ usage: [] });
  });

  it.each([
    ['GET', '/v1/top'],
    ['GET', '/v1/stops'],
    ['GET', '/v1/approvals'],
    ['POST', '/v1/resume'],
    ['POST', '/v1/approvals/approve'],
    ['POST', '/v1/budget'],
    ['GET', '/v1/history'],
  ])("cannot %s %s, which is allowed only from the server's machine", async (method, path) => {
    const { origin } = await relayOf('finn');
    const reasonAt = async (base: string) =>
      (await fetch(base + path, { method, headers: { 'flyball-code': 'any' } })).headers.get(
        'flyball-reason',
      );
    expect([await reasonAt(origin), await reasonAt(gateway.server.url)]).toEqual(['UNKNOWN_ROUTE', null]);
  });

  it('cannot use the forward proxy or reach a local route through path traversal', async () => {
    const token = readFileSync(await gateway.tokenFile('gus'), 'utf8');
    const headers = { host: '127.0.0.1', 'flyball-user-token': token };
    const status = async (path: string) => (await direct({ path, headers, servername: '' })).statusCode;
    const paths = [
      '/v1/about',
      `${gateway.provider.url}/tools/x`,
      '/v1/tasks/../stops',
      '/v1/tasks/%2e%2e/stops',
    ];
    expect(await Promise.all(paths.map(status))).toEqual([200, 400, 400, 400]);
    const { hostname, port } = gateway.url;
    const ca = readFileSync(gateway.authority.certFile);
    const path = new URL(gateway.provider.url).host;
    const tunnel = request({ hostname, port, ca, method: 'CONNECT', path, headers, agent: false }).end();
    const [response, socket] = await once(tunnel, 'connect');
    socket.destroy();
    expect(response.statusCode).toBe(400);
  });

  it("is protected against web pages that try to use the caller's token", async () => {
    const { base } = await relayOf('hana');
    expect(await readStatus(chat(base, { origin: 'https://site.example' }))).toBe(400);
  });
});

describe('the server rejects', () => {
  it('a request without a credential, and one without TLS', async () => {
    expect((await direct({ path: '/v1/about' })).statusCode).toBe(401);
    await expect(fetch(`http://${gateway.url.host}/v1/about`)).rejects.toThrow();
  });

  it('an expired token, a token signed with another key, and a certificate from another CA', async () => {
    const other = await createAuthority();
    onTestFinished(other.remove);
    const { certFile: cert, keyFile: key } = await other.issue('ida');
    await expect(gateway.relay({ cert, key })).rejects.toThrow('The client certificate was rejected');
    const expired = await gateway.tokenFile('ida', { expires: '-1h' });
    await expect(gateway.relay({ token: expired })).rejects.toThrow('The user token has expired');
    const token = await gateway.tokenFile('ida', { key: generateKeyPairSync('ed25519').privateKey });
    await expect(gateway.relay({ token })).rejects.toThrow('has an invalid signature');
    await expect(gateway.relay({ token, ca: other.certFile })).rejects.toThrow(
      'specify its CA with --ca FILE',
    );
    await expect(gateway.relay({ token: key })).rejects.toThrow('no token found in');
    await expect(gateway.relay({ token, ca: token })).rejects.toThrow('no certificate found in');
  });

  it('a certificate or key in a binary format, with instructions to convert it', async () => {
    const der = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'der' });
    gateway.folder.write('binary', der);
    const [token, binary] = [await gateway.tokenFile('ida'), gateway.folder.pathOf('binary')];
    await expect(gateway.relay({ token, ca: binary })).rejects.toThrow(
      /expected PEM format; it is binary.*openssl x509[^;]*$/,
    );
  });

  it('a key passed instead of a file path, without printing the key', async () => {
    const key = '-----BEGIN PRIVATE KEY-----\nSECRET\n-----END PRIVATE KEY-----';
    const { code, err } = await flyball(['token', 'ida', '--key', key]);
    expect([code, err]).toEqual([
      2,
      expect.stringContaining('--key: expected a path, but got the contents of a file'),
    ]);
    expect(err).not.toContain('SECRET');
  });

  it('a revoked token immediately, aborting its stream, but accepts a replacement token in the same run', async () => {
    const { base } = await relayOf('jo');
    const stream = await chat(base, { 'x-provider-fault': 'stall:2' }, { ...CHAT, stream: true });
    gateway.folder.write('revoked', Buffer.from('\ufeffid-of-jo  # lost laptop\r\n', 'utf16le'));
    await expect(stream.text()).rejects.toThrow();
    const denied = await chat(base);
    expect([denied.status, await denied.json()]).toMatchObject([
      401,
      { error: { message: expect.stringContaining('Your access has been revoked') } },
    ]);
    await gateway.tokenFile('jo', { id: 'second' });
    await until(
      () => readStatus(fetch(`${base}/v1/limits`)),
      (status) => status === 200,
    );
  });
});

it('a replaced key or CA is no longer accepted, even on an open connection', async () => {
  const own = await startGateway(TWO_EACH);
  const other = await createAuthority();
  onTestFinished(() => own.close().then(other.remove));
  const { certFile: cert, keyFile: key } = await own.authority.issue('lea');
  own.folder.write('ca.pem', readFileSync(own.authority.certFile));
  const ca = own.folder.pathOf('ca.pem');
  const relays = [
    await own.relay({ ca, cert, key }),
    await own.relay({ ca, token: await own.tokenFile('lea') }),
  ];
  const statuses = () => Promise.all(relays.map(({ base }) => readStatus(fetch(`${base}/v1/limits`))));
  expect(await statuses()).toEqual([200, 200]);
  for (const file of [own.authority.certFile, own.folder.pathOf('keys.pem')]) {
    copyFileSync(other.certFile, file);
    await own.server.said(`reloaded ${file}`);
  }
  expect(await statuses()).toEqual([401, 401]);
});

it('a renewed certificate is served without a restart, and a partial renewal changes nothing', async () => {
  const { certFile, keyFile } = await gateway.authority.issue('renewed', 'DNS:localhost');
  const token = await gateway.tokenFile('kim');
  copyFileSync(certFile, gateway.tls.certFile);
  await gateway.server.said(
    `does not match the certificate ${gateway.tls.certFile}; continuing with the last valid contents`,
  );
  expect(await readStatus(chat((await gateway.relay({ token })).base))).toBe(200);
  copyFileSync(keyFile, gateway.tls.keyFile);
  await gateway.server.said(`reloaded ${gateway.tls.certFile} and ${gateway.tls.keyFile}`);
  await expect(gateway.relay({ token })).rejects.toThrow('its certificate is for a different host name');
});

it.each([
  ['serve --policies p --listen 127.0.0.1:0 --user-keys k', '--listen requires TLS'],
  [
    'serve --policies p --listen 127.0.0.1:0 --tls-cert c --tls-key k',
    'requires authentication by token or client certificate',
  ],
  [
    'serve --policies p --listen 127.0.0.1:0 --tls-cert c --tls-key k --user-keys k --aws-signing any',
    "would let every caller use this machine's AWS credentials",
  ],
  ['serve --policies p --revoked r', 'cannot be used without --listen'],
  ['run --join http://team.example --token t -- true', 'only over TLS'],
  ['mcp wrap --join https://127.0.0.1:1 none.json', 'start the client under flyball run --join'],
  ['token alice', 'specify one USER and --key FILE'],
  ['run --join https://127.0.0.1:1 -- true', 'set --token FILE'],
  ['run --join https://127.0.0.1:1 --token t --forward-proxy -- true', 'cannot be used with a gateway'],
])('refuses to start with unsafe or incomplete settings: flyball %s', async (line, sentence) => {
  expect(await flyball(line.split(' '))).toMatchObject({ code: 2, err: expect.stringContaining(sentence) });
});

describe('a gateway with an identity provider behind a private CA', () => {
  const issuer = createIssuer('one');
  const POLICY = policyOf([
    '{name: own, per: ["claim:groups"], unit: Requests, budget: {limit: 1, period: Total}}',
  ]);

  /** `caFile`: which of the CA's files is given as --upstream-ca. */
  async function startWith(caFile: 'certFile' | 'keyFile') {
    const authority = await createAuthority();
    onTestFinished(authority.remove);
    const { certFile, keyFile } = await authority.issue('provider');
    const provider = createServer(
      { cert: readFileSync(certFile), key: readFileSync(keyFile) },
      (_, response) => response.end(JSON.stringify({ keys: [issuer.jwk] })),
    );
    await new Promise<void>((resolve) => provider.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void provider.close());
    const keys = `https://127.0.0.1:${(provider.address() as AddressInfo).port}/keys`;
    const flags = ['--user-keys', keys, '--user-audience', 'agents', '--upstream-ca', authority[caFile]];
    const own = await startGateway(POLICY, flags);
    onTestFinished(own.close);
    const [, health] = /metrics on (\S+)\/metrics/.exec(await own.server.said('metrics on')) ?? [];
    const join = async (sub: string, claims: object = {}) => {
      own.folder.write(sub, await issuer.sign({ sub, aud: 'agents', ...claims }));
      return (await own.relay({ token: own.folder.pathOf(sub) })).base;
    };
    return { own, join, readiness: () => fetch(`${health}/readyz`) };
  }

  it('reports an untrusted CA to both its administrator and its callers', async () => {
    const { own, join, readiness } = await startWith('keyFile');
    await expect(join('ann')).rejects.toThrow('This is a server problem, not a token problem');
    const log = await own.server.said('failed to fetch user keys');
    expect(log).toMatch(/^(?=.*rejecting all user tokens).*with --upstream-ca/m);
    expect(log.match(/--upstream-ca contains no PEM certificate/g)).toHaveLength(1);
    expect(log).not.toMatch(/use-system-ca|PRIVATE KEY/);
    const response = await readiness();
    expect(response.status).toBe(200);
    expect(await response.text()).toMatch(/"name":"user keys","ok":false,"advisory":true.*--upstream-ca/);
  });

  it('names the group in each limit warning, and can revoke a user by email address when the user id is numeric', async () => {
    const { own, join, readiness } = await startWith('certFile');
    const bob = await join('1042', { email: 'Bob@example.com', groups: ['team-a', 'team-b'] });
    const ann = await join('1043', { email: 'ann@example.com', groups: ['team-c'] });
    expect(await (await readiness()).text()).toContain('"name":"user keys","ok":true');
    expect([await readStatus(chat(bob)), await readStatus(chat(ann))]).toEqual([200, 200]);
    for (const name of ['team-a', 'team-b', 'team-c'])
      await own.server.said(`100 % of the limit test/own is used for claim:groups ${name}`);
    own.folder.write('revoked', 'bob@example.com\n');
    await until(
      // The revocation aborts an in-flight call.
      () => readStatus(chat(bob)).catch(() => undefined),
      (status) => status === 401,
    );
    expect(await readStatus(chat(ann))).toBe(429);
  });
});

it("the guide's settings for Google admit a verified user of the domain, under either spelling of the issuer", async () => {
  const guide = readFileSync(new URL('../../../docs/guides/gateway-sign-in.md', import.meta.url), 'utf8');
  const variables = new Map(
    [...guide.matchAll(/^(FLYBALL_USER_\w+)=(.*)$/gm)].map(([, name, value]) => [name, value]),
  );
  const issuer = createIssuer('one');
  const keys = await serve((_request, response) => response.end(JSON.stringify({ keys: [issuer.jwk] })));
  variables.set('FLYBALL_USER_KEYS', keys.href);
  const flags = Object.values(SIDECAR_SETTINGS).flatMap((setting) => {
    const value = variables.get(setting.env);
    return value !== undefined && 'flag' in setting ? [setting.flag, value] : [];
  });
  expect(flags).toHaveLength(2 * variables.size);
  const own = await startGateway(
    policyOf(['{name: own, per: [user], unit: Requests, budget: {limit: 1, period: Total}}']),
    flags,
  );
  onTestFinished(own.close);
  const ask = async (claims: object) => {
    const aud = variables.get('FLYBALL_USER_AUDIENCE');
    const bob = { sub: '1042', email: 'bob@example.com', email_verified: true, hd: 'example.com' };
    own.folder.write(
      'token',
      await issuer.sign({ iss: 'https://accounts.google.com', aud, ...bob, ...claims }),
    );
    return readStatus(chat((await own.relay({ token: own.folder.pathOf('token') })).base));
  };
  expect([await ask({}), await ask({ iss: 'accounts.google.com' })]).toEqual([200, 429]);
  await expect(ask({ hd: 'other.example' })).rejects.toThrow('claim hd');
  await expect(ask({ email_verified: false })).rejects.toThrow('claim email_verified');
  expect(await own.server.said('is used for user bob@example.com')).not.toContain('Google signs');
});
