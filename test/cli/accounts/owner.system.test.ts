// Who counts as the owner at each kind of port.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { nodeCommand, startFlyball, startServe } from '../flyball.ts';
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
  const urlOf = (name: string) => pathToFileURL(join(import.meta.dirname, '../../../lib/runtime', name));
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
