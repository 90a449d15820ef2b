// Which accounts each kind of port trusts, with and without --accounts.

import { createServer } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { streamLsofSockets } from '../../../lib/runtime/sockets/lsof-table.ts';
import { SocketAccounts } from '../../../lib/runtime/sockets/socket-accounts.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { flyball, nodeCommand, startFlyball, startServe } from '../flyball.ts';
import { get, modelCall, NOBODY, sendAs } from './probe.ts';
import type { Probe } from './stranger.ts';

let folder: Folder;
let provider: Awaited<ReturnType<typeof createProvider>>;
beforeAll(async () => {
  provider = await createProvider({});
  folder = createFolder({
    'p.yaml': policyOf(['{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}']),
    key: 'sk-dummy-provider-key-0123456789',
  });
});
afterAll(async () => {
  await provider.close();
  folder.remove();
});

/** Resolves to the statuses of a call, an agent's view and an admin view for another account. */
async function statusesAt(words: readonly string[], env: NodeJS.ProcessEnv): Promise<unknown[]> {
  const server = await startServe(['--policies', folder.pathOf('p.yaml'), '--page-port', 'off', ...words], {
    OPENAI_BASE_URL: provider.openaiBaseUrl,
    ...env,
  });
  onTestFinished(() => server.stop());
  const port = Number(new URL(server.url).port);
  const probes = [modelCall(port), get(port, '/v1/limits'), get(port, '/v1/approvals')];
  const results = await sendAs(NOBODY, probes);
  return probes.map(({ path }) => results.find((each) => each.path === path)?.status);
}

it.each([
  ['nothing', [], {}, [200, 403, 403]],
  ["a proxy's password", [], { HTTPS_PROXY: 'http://ann:secret@127.0.0.1:1' }, [403, 403, 403]],
  [
    'a URL with a token',
    ['--upstream', 'zap=http://127.0.0.1:1/s/9f86d081884c7d659a2feaa0c55ad015/mcp'],
    {},
    [403, 403, 403],
  ],
  ['an AWS role', ['--aws-signing', 'any'], {}, [403, 403, 403]],
])('a sidecar that lends %s', async (_, words, env, expected) => {
  expect(await statusesAt(words, env)).toEqual(expected);
});

it.each([
  [
    ['--accounts', '1000'],
    [403, 403, 403],
  ],
  [
    ['--accounts', `1000,${NOBODY}`],
    [200, 200, 200],
  ],
  [
    ['--accounts', 'any', '--confirmation', 'none'],
    [200, 200, 403],
  ],
])('a sidecar with a key and %j', async (words, expected) => {
  expect(await statusesAt(words, { FLYBALL_PROVIDER_KEYS: `openai=${folder.pathOf('key')}` })).toEqual(
    expected,
  );
});

/**
 * Starts a server of another account that describes itself as a sidecar, and resolves to its port. It responds to other
 * routes with `status` and `headers`.
 */
async function startImpostor(status = 404, headers = {}): Promise<number> {
  const real = await startServe(['--policies', folder.pathOf('p.yaml'), '--page-port', 'off']);
  const about = await (await fetch(`${real.url}/v1/about`)).text();
  await real.stop();
  const [, ...words] = nodeCommand(`
    import { createServer } from 'node:http';
    process.setuid(${NOBODY});
    const respond = ({ url }, response) => response.writeHead(url.endsWith('/about') ? 200 : ${status}, ${JSON.stringify(headers)}).end(${JSON.stringify(about)});
    const server = createServer(respond).listen(0, '127.0.0.1', () => console.log(server.address().port));`);
  const impostor = startFlyball(words, { file: process.execPath });
  onTestFinished(() => impostor.stop());
  return Number(await impostor.printed('\n'));
}

it("run and mcp join another account's server only if it is listed, or is their pod's sidecar", async () => {
  const url = `http://127.0.0.1:${await startImpostor()}`;
  const join = (command: string, more: string[] = [], env = {}) =>
    flyball([command, '--join', url, ...more, '--', 'true'], { env });
  const refused = {
    code: 125,
    err: expect.stringContaining(`if you trust that account, pass --accounts ${NOBODY}`),
  };
  const inPod = { FLYBALL_URL: url, KUBERNETES_SERVICE_HOST: '10.96.0.1' };
  expect(
    await Promise.all([
      join('run'),
      join('mcp'),
      join('run', ['--accounts', `${NOBODY}`]),
      join('run', [], inPod),
    ]),
  ).toMatchObject([refused, refused, { code: 0 }, { code: 0 }]);
});

it('a run does not join a server that denies its account the usage, and says what that server must list', async () => {
  const url = `http://127.0.0.1:${await startImpostor(403, { 'flyball-reason': 'ACCOUNT_NOT_ALLOWED' })}`;
  expect(await flyball(['run', '--join', url, '--accounts', `${NOBODY}`, '--', 'true'])).toMatchObject({
    code: 125,
    err: expect.stringContaining('have your uid (0) added to its --accounts'),
  });
});

it("a run that has denied another account's call does not blame the base URL", async () => {
  const agent = nodeCommand(`
    process.setuid(${NOBODY});
    console.log((await fetch(process.env.OPENAI_BASE_URL + '/models')).status);`);
  const { out, err } = await flyball(['run', '--hold-keys', '--capture', 'off', '--', ...agent], {
    env: { OPENAI_BASE_URL: provider.openaiBaseUrl, OPENAI_API_KEY: 'sk-dummy-provider-key-0123456789' },
  });
  expect(out).toBe('403\n');
  expect(err).not.toContain('must read its base URL');
});

it('lsof, which macOS uses, finds the account of a connection', async () => {
  const accounts = new SocketAccounts(streamLsofSockets);
  const found = Promise.withResolvers();
  const server = createServer(async (socket) => {
    const far = { address: '127.0.0.1', port: socket.remotePort ?? 0 };
    found.resolve(await accounts.uidOf(far, { address: '127.0.0.1', port }));
    socket.destroy();
  });
  onTestFinished(() => void server.close());
  const port = await listen(server, '127.0.0.1', 0);
  await sendAs(NOBODY, [get(port, '/')]);
  expect(await found.promise).toBe(NOBODY);
});

async function serve(isLending: boolean) {
  const words = [
    '--policies',
    folder.pathOf('p.yaml'),
    '--page-port',
    'off',
    '--grpc-port',
    '0',
    '--forward-proxy',
  ];
  const server = await startServe(words, {
    OPENAI_BASE_URL: provider.openaiBaseUrl,
    ...(isLending && { FLYBALL_PROVIDER_KEYS: `openai=${folder.pathOf('key')}` }),
  });
  onTestFinished(() => server.stop());
  const [, grpcPort] = /FLYBALL_GRPC=\S+:(\d+)/.exec(await server.said('HTTPS_PROXY')) ?? [];
  return { port: Number(new URL(server.url).port), grpcPort: Number(grpcPort) };
}

it('a process that is not root trusts its own account and root, and no other', async () => {
  const urlOf = (name: string) => import.meta.resolve(`../../../lib/runtime/${name}`);
  const [, ...words] = nodeCommand(`
    import { createClock } from '${urlOf('clock.ts')}';
    import { createHealthServer } from '${urlOf('health-server.ts')}';
    process.setuid(1000);
    const views = { '/v1/view': () => ({}) };
    console.log((await createHealthServer({ host: '127.0.0.1', port: 0, views, clock: createClock(), onError: console.error })).port);`);
  const server = startFlyball(words, { file: process.execPath });
  onTestFinished(() => server.stop());
  const probe = get(Number(await server.printed('\n')), '/v1/view');
  const results = await Promise.all([1000, 0, 1001].map((uid) => sendAs(uid, [probe])));
  expect(results.flat().map(({ status }) => status)).toEqual([200, 200, 403]);
});

it("the owner's browser borrows no key for a page that another port has served", async () => {
  const { port } = await serve(true);
  const call = modelCall(port);
  const statusWith = async (headers: Probe['headers']) =>
    (await sendAs(0, [{ ...call, headers: { ...call.headers, ...headers } }]))[0]?.status;
  const sent: Probe['headers'][] = [
    { origin: `http://127.0.0.1:${port}` },
    { origin: 'http://127.0.0.1:8000' },
    { 'sec-fetch-site': 'same-site' },
  ];
  expect(await Promise.all(sent.map(statusWith))).toEqual([200, 403, 403]);
});

it.each([
  [false, ['Check', 'Watch']],
  [true, ['Check', 'Reserve', 'Settle', 'ShouldRateLimit', 'Watch']],
])(
  'the gRPC API, if the sidecar lends a key (%s), denies another account %j',
  async (isLending, expected) => {
    const { grpcPort: port } = await serve(isLending);
    const paths = [
      ...['Check', 'Reserve', 'Settle', 'Watch'].map((name) => `/flyball.v1.LimitsService/${name}`),
      '/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit',
    ];
    const grpc = {
      port,
      protocol: 'h2',
      method: 'POST',
      headers: { 'content-type': 'application/grpc' },
    } as const;
    const deniedFor = async (uid: number) =>
      (
        await sendAs(
          uid,
          paths.map((path) => ({ ...grpc, path, body: '\0\0\0\0\0' })),
        )
      )
        .filter(({ reason }) => reason === 'grpc-status 7')
        .map(({ path }) => path.replace(/.*\//, ''))
        .sort();
    expect(await Promise.all([NOBODY, 0].map(deniedFor))).toEqual([expected, []]);
  },
);

it("a lending sidecar's forward proxy denies another account", async () => {
  const { port } = await serve(true);
  const [result] = await sendAs(NOBODY, [get(port, `${provider.openaiBaseUrl}/models`)]);
  expect(result).toMatchObject({ status: 403, reason: 'ACCOUNT_NOT_ALLOWED' });
});
