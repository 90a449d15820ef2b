// Sends every route to every port of each kind of process: as another account, and as an agent under the owner's account
// that lacks the confirmation code. The ports come from the kernel, and the routes from the source.

import { hash } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ACTIONS, ROUTES } from '../../../lib/admin/admin.ts';
import { ControlService } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { LimitsService } from '../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { type Etcd, startEtcd } from '../../operator/store/etcd.ts';
import { sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { flyball, nodeCommand, type Running, startFlyball, startServe } from '../flyball.ts';
import { prepareGatewayFiles } from '../gateway/gateway.ts';
import { modelCall, NOBODY, portsOf, sendAs } from './probe.ts';
import type { Probe, Probed } from './stranger.ts';

const ROOT = join(import.meta.dirname, '../../..');
const SECRET = 'customer-4711';
const CODE = 'a long code of my own';
const CONFIRMATION = ['--confirmation', `sha256:${hash('sha256', CODE)}`];
const ANY_PORTS = ['--port', '0', '--health-port', '0'];
const WAIT = nodeCommand("console.log('started'); process.stdin.resume()");

function matchesIn(glob: string, pattern: RegExp): string[] {
  const source = globSync(glob, { cwd: ROOT }).map((file) => readFileSync(join(ROOT, file), 'utf8'));
  return [...source.join().matchAll(pattern)].map(([, found = '']) => found);
}

const SERVERS =
  '{lib/admin,lib/runtime,operator,web/server,sidecar/{tasks,mcp,a2a,upstream,front-ends/http}}/**/*.ts';
const OWN_PATHS = [
  ...matchesIn(SERVERS, /'(\/(?:v1\/[a-z/-]+|healthz|readyz|metrics))'/g),
  ...matchesIn('web/server/page-routes.ts', /(?:\['(?:POST |DELETE )?|route === ')([a-z]+\/?)'/g).map(
    (name) => `/v1/page/${name}`,
  ),
].map((path) => path.replace(/\/$/, '/last-denial'));
const PATHS = new Set([
  '/',
  ...OWN_PATHS,
  '/v1/reservations?tool=x',
  '/@coder/v1/usage',
  '/run/x/@coder/v1/top',
  '/@coder/../v1/approvals',
]);
const GRPC_PATHS = [LimitsService, ControlService].flatMap(({ typeName, methods }) =>
  methods.map(({ name }) => `/${typeName}/${name}`),
);

function probesOf(port: number, methods: readonly string[]): Probe[] {
  const headers = { 'content-type': 'application/json', 'flyball-code': 'guessed' };
  const routes = [...PATHS]
    .flatMap((path) => methods.map((method) => ({ method, path })))
    .filter(({ method, path }) => method !== 'DELETE' || path.startsWith('/v1/page/'));
  const grpc = { method: 'POST', headers: { 'content-type': 'application/grpc' }, body: '\0\0\0\0\0' };
  return [
    ...(['http/1.1', 'h2'] as const).flatMap((protocol) => [
      ...routes.map((route) => ({ port, protocol, headers, ...route })),
      modelCall(port, protocol),
    ]),
    ...GRPC_PATHS.map((path): Probe => ({ port, protocol: 'h2', path, ...grpc })),
    { port, protocol: 'http/1.1', method: 'CONNECT', path: `127.0.0.1:${port}` },
  ];
}

const PROBES = { '^GET /(?:healthz|readyz|metrics)$': 'Probes and metrics contain no user and no argument.' };
const PAGE = { '^GET /$': "The web UI's files contain no data." };
const CALLS = {
  '^GET /v1/about$': 'It says what the port is, and where it sends calls.',
  '^POST /openai/': 'A container agent has another account, and brings its own key.',
  '^\\w+ /v1/(?:reservations|tasks/|captured|mcp/)':
    'These are parts of calls, and a task needs its random id.',
};

/** What another account may do, by a pattern of the method and path, with the reason. */
const PUBLIC = {
  run: { ...PROBES, ...PAGE, ...CALLS },
  'run --hold-keys': PROBES,
  'run --join': {},
  'run --join with limits': PROBES,
  serve: {
    ...PROBES,
    ...PAGE,
    ...CALLS,
    '^POST /flyball.v1.LimitsService/(?:Reserve|Settle|Renew)$': 'The gRPC API makes calls too.',
  },
  'serve with a key': { ...PROBES, ...PAGE },
  gateway: { ...PROBES, ...PAGE },
  mcp: { ...PROBES, ...CALLS },
  page: PAGE,
  control: { ...PROBES, ...PAGE },
};
type Mode = keyof typeof PUBLIC;

/** What an agent may change without the code. */
const WITHOUT_CODE = {
  '^\\w+ (?:/openai/|/v1/(?:reservations|tasks|captured|mcp/)|/flyball.v1.)':
    'Agents and sidecars make calls.',
  '^POST /v1/page/code$': 'It checks a code.',
};

const running = new Map<Mode, Running>();
let files: Awaited<ReturnType<typeof prepareGatewayFiles>>;
let etcd: Etcd;
let joined: Running;
let serveUrl: string;
let control: string[];
let env: NodeJS.ProcessEnv;

async function start(mode: Mode, words: readonly string[], more: NodeJS.ProcessEnv = {}): Promise<Running> {
  const started = startFlyball(words, { env: { ...files.env, ...more }, keepsInput: true });
  running.set(mode, started);
  await (words.includes('--')
    ? started.printed('started')
    : started.said(mode === 'page' ? 'Showing' : 'web UI'));
  return started;
}

beforeAll(async () => {
  [files, etcd] = await Promise.all([prepareGatewayFiles(), startEtcd()]);
  const { folder, provider } = files;
  folder.write(
    'p.yaml',
    policyOf(
      ['{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}'],
      '  requireApproval: [{tools: [refund]}]\n',
    ),
  );
  folder.write('openai.key', 'sk-dummy-provider-key-0123456789');
  folder.write('approval.key', `whsec_${Buffer.alloc(32, 1).toString('base64')}`);
  env = { ...files.env, XDG_STATE_HOME: folder.pathOf('state'), BROWSER: 'true' };
  const policies = ['--policies', folder.pathOf('p.yaml'), ...CONFIRMATION];
  const serve = [...policies, '--page-port', '0', '--upstream', `shop=${provider.url}/api`];
  const key = { FLYBALL_PROVIDER_KEYS: `openai=${folder.pathOf('openai.key')}` };
  // The gateway's own port asks for credentials, which test/cli/gateway/access.slow.test.ts checks for TLS.
  const listen = ['--listen', '127.0.0.1:0', '--plain-http', '--token-keys', folder.pathOf('keys.pem')];
  const remote = await files.start('0', [...policies, '--page-port', 'off']);
  joined = remote.server;
  const join = [
    'run',
    '--join',
    remote.url.origin,
    '--token',
    await files.tokenFile('ann'),
    '--ca',
    files.authority.certFile,
  ];
  const open = await startServe([...serve, '--grpc-port', '0'], env);
  running.set('serve', open);
  serveUrl = open.url;
  const [replica] = await Promise.all([
    start('control', [
      ...[
        'control',
        ...policies,
        '--etcd',
        etcd.url.origin,
        '--listen',
        '127.0.0.1:0',
        '--health',
        '127.0.0.1:0',
      ],
      ...[
        '--page-port',
        '0',
        '--approval-key-file',
        folder.pathOf('approval.key'),
        '--approval-listen',
        '127.0.0.1:0',
      ],
    ]),
    start('run', ['run', ...policies, ...ANY_PORTS, '--open', '--capture', 'all', '--', ...WAIT], {
      BROWSER: 'true',
    }),
    start('run --hold-keys', ['run', ...policies, ...ANY_PORTS, '--hold-keys', '--', ...WAIT], {
      OPENAI_API_KEY: 'sk-dummy-held-key-0123456789',
    }),
    start('run --join', [...join, '--', ...WAIT]),
    start('run --join with limits', [...join, '--budget', '2', ...CONFIRMATION, '--', ...WAIT]),
    start('serve with a key', ['serve', ...ANY_PORTS, ...serve], key),
    start('gateway', ['serve', ...ANY_PORTS, ...serve, ...listen], { ...key, FLYBALL_GRPC_PORT: '0' }),
    start('page', ['page'], env),
    start('mcp', [
      'mcp',
      ...policies,
      '--',
      ...nodeCommand(`console.log('{"jsonrpc":"2.0","method":"started"}'); process.stdin.resume()`),
    ]),
  ]);
  control = ['--control', /metrics on (\S+)\/metrics/.exec(await replica.said('/metrics'))?.[1] ?? ''];
  void sendCall(`${serveUrl}/@coder/upstream/shop/refund`, { customer: SECRET }).catch(() => undefined);
  await until(
    async () => (await fetch(`${serveUrl}/v1/approvals`)).text(),
    (text) => text.includes(SECRET),
  );
}, 120_000);

afterAll(async () => {
  await Promise.all([...running.values(), joined].map((each) => each.stop()));
  await Promise.all([etcd.stop(), files.remove()]);
});

/** Whether the request was denied, or the port has no such route. gRPC says so with the status 7 or 12. */
function isDenied({ status, reason }: Probed): boolean {
  return /^grpc-status (?:7|12)$/.test(reason) || [0, 400, 401, 403, 404, 405, 415, 426].includes(status);
}

async function probe(mode: Mode, uid: number, methods: readonly string[]): Promise<Probed[]> {
  const ports = await portsOf(running.get(mode) as Running);
  expect(ports).not.toEqual([]);
  return sendAs(
    uid,
    ports.flatMap((port) => probesOf(port, methods)),
  );
}

function unlisted(results: readonly Probed[], listed: object): string[] {
  const patterns = Object.keys(listed).map((pattern) => new RegExp(pattern));
  return results
    .filter((result) => !isDenied(result))
    .filter(({ method, path }) => !patterns.some((pattern) => pattern.test(`${method} ${path}`)))
    .map(({ protocol, method, path, status }) => `${protocol} ${method} ${path}: ${status}`);
}

it('finds the admin routes, the views and the routes of the web UI in the source', () => {
  const known = [
    '/v1/top',
    '/v1/forget',
    '/v1/page/overview',
    '/v1/page/undo',
    '/v1/page/session',
    '/metrics',
  ];
  expect([...PATHS]).toEqual(
    expect.arrayContaining([...ACTIONS.flatMap((each) => ROUTES[each].paths), ...known]),
  );
});

describe.each(Object.keys(PUBLIC) as Mode[])('%s', (mode) => {
  it('denies another account every route that is not listed as public', async () => {
    const results = await probe(mode, NOBODY, ['GET', 'POST', 'DELETE']);
    expect(unlisted(results, PUBLIC[mode])).toEqual([]);
    const served = unlisted(results, {}).map((line) => line.replace(/^\S+ |: \d+$/g, ''));
    const unused = Object.keys(PUBLIC[mode]).filter(
      (each) => !served.some((line) => new RegExp(each).test(line)),
    );
    expect(unused).toEqual([]);
    expect(results.filter(({ text }) => text.includes(SECRET))).toEqual([]);
  });

  it('denies an agent without the code every change that is not listed', async () => {
    const results = await probe(mode, 0, ['POST', 'DELETE']);
    const changes = results.filter(({ method }) => method !== 'CONNECT');
    expect(unlisted(changes, WITHOUT_CODE)).toEqual([]);
  });
});

it('the same requests show the waiting call to the owner', async () => {
  const shown = (await probe('serve', 0, ['GET'])).filter(({ text }) => text.includes(SECRET));
  expect(shown.map(({ protocol, path }) => `${protocol} ${path}`).sort()).toEqual([
    'h2 /v1/approvals',
    'http/1.1 /v1/approvals',
    'http/1.1 /v1/page/overview',
  ]);
});

it('the call that waited is still waiting, and the owner can approve it with the code', async () => {
  const { id, state } = JSON.parse((await flyball(['approvals', '--json'], { env })).out);
  expect(state).toBe('open');
  expect((await flyball(['approve', id], { env, input: `${CODE}\n` })).code).toBe(0);
});

it("a gateway denies its owner's call without a token, on every port", async () => {
  const ports = await portsOf(running.get('gateway') as Running);
  const results = await sendAs(
    0,
    ports.map((port) => modelCall(port)),
  );
  expect(results.filter(({ status }) => status === 401)).toHaveLength(2);
  expect(results.filter(({ status }) => status === 200)).toEqual([]);
});

it('a control replica takes a stop without its code, but lifts or shortens it only with the code', async () => {
  const type = (words: string[], input = '') =>
    flyball([...words, '--agent', 'coder', ...control], { input });
  expect((await type(['stop'])).code).toBe(0);
  for (const words of [['resume'], ['stop', '--for', '1s']])
    expect(await type(words, 'guessed\n')).toMatchObject({
      code: 125,
      err: expect.stringMatching(/incorrect confirmation code\n.*requires its confirmation code.*pipe it/),
    });
  expect((await flyball(['stops', ...control])).out).toContain('coder');
  expect((await type(['resume'], `${CODE}\n`)).code).toBe(0);
  expect((await flyball(['stops', ...control])).out).not.toContain('coder');
});
