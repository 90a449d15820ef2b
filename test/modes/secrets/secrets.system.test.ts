// No secret leaves Flyball in any mode. Every secret gets a marker, and the calls pass, wait and fail. No marker may then be
// in a log, metric, trace, file, notice, view or child process, or reach a server that it is not meant for.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { Etcd3 } from 'etcd3';
import { assert, expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { KEY_PLACEHOLDER } from '../../../lib/agent-env/key-placeholder.ts';
import { SIDECAR_SETTINGS } from '../../../sidecar/settings/settings.ts';
import { createAuthority } from '../../certificate.ts';
import { FLYBALL, type Running } from '../../cli/flyball.ts';
import { startEtcd } from '../../operator/store/etcd.ts';
import { toolCall } from '../../sidecar/mcp/sdks/messages.ts';
import { until } from '../../sidecar/until.ts';
import { type AgentReport, type CallReport, makeCalls } from './calls.ts';
import { findSecrets, isMarked, markerOf } from './markers.ts';
import { createWorld, type World } from './world.ts';

const OUTCOMES = {
  model: '200',
  'withheld tool call': '200',
  'rejected key': '401',
  tool: '200',
  webhook: '200',
  held: '200',
  'over budget': '429 BUDGET_EXHAUSTED',
  restricted: '403 TOOL_RESTRICTED',
  'awaits approval': '429 APPROVAL_PENDING',
  unreachable: expect.stringMatching(/^502/),
  reset: expect.stringMatching(/^502/),
  task: '202',
  about: '200',
  limits: '200',
  usage: '200',
};

const AGENT = [process.execPath, `${import.meta.dirname}/calls.ts`];
const FREE_PORTS = ['--port', '0', '--health-port', '0'];

/** These variables are the agent's too, so it inherits them. */
const SHARED_WITH_AGENT = ['OTEL_EXPORTER_OTLP_HEADERS', 'HTTPS_PROXY'];

/** A control plane sends the notices of its sidecars. */
const WITHOUT_NOTICES = {
  FLYBALL_NOTICE_SLACK: '',
  FLYBALL_NOTICE_ALERTMANAGER: '',
  FLYBALL_NOTICE_KEYS: '',
};

/** A joined run rejects the settings of a sidecar. */
const JOINED = Object.fromEntries(
  Object.values(SIDECAR_SETTINGS)
    .filter(({ parser }) => isMarked(parser))
    .map(({ env }) => [env, '']),
);

function sidecarFlags({ pathOf }: World, log: string): string[] {
  return [
    ...['--user-keys', pathOf('users.json'), '--user-audience', 'agents'],
    ...['--decision-log', pathOf(`written/${log}.jsonl`)],
  ];
}

function heldKeys({ pathOf }: World): NodeJS.ProcessEnv {
  return {
    FLYBALL_PROVIDER_KEYS: `anthropic=${pathOf('provider.key')},chat:x-chat-key=${pathOf('tool.key')}`,
  };
}

function checkCalls(world: World, { outcomes, seen }: CallReport): void {
  world.note('responses', seen);
  expect(outcomes).toMatchObject(OUTCOMES);
}

function noteEnvironment(world: World, env: NodeJS.ProcessEnv): void {
  const own = Object.entries(env).filter(([name]) => !SHARED_WITH_AGENT.includes(name.toUpperCase()));
  world.note("a child's environment", JSON.stringify(own));
}

/** Runs the agent, which keeps running until the world ends. */
async function runAgent(
  world: World,
  words: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<Running> {
  const key = { ANTHROPIC_API_KEY: `sk-ant-${markerOf('provider key')}` };
  const run = world.start(['run', '--hold-keys', ...words, '--', ...AGENT], { ...key, ...env });
  run.process.stdin?.write(`${JSON.stringify(world.secrets)}\n`);
  const report: AgentReport = JSON.parse(await run.printed('\n'));
  noteEnvironment(world, report.env);
  checkCalls(world, report);
  return run;
}

/** Starts `flyball serve`, and resolves once it is ready. */
async function serve(world: World, words: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const [port, health] = [await findFreePort(), await findFreePort()];
  const ports = ['--port', `${port}`, '--health-port', `${health}`];
  const flags = [...sidecarFlags(world, 'serve'), ...ports];
  const server = world.start(['serve', ...flags, ...words], { ...heldKeys(world), ...env });
  await server.said('listening on');
  await until(
    () => fetch(`http://127.0.0.1:${health}/readyz`),
    ({ ok }) => ok,
  );
  return { ...server, url: `http://127.0.0.1:${port}`, health: `http://127.0.0.1:${health}` };
}

async function callDirectly(world: World, base: string): Promise<void> {
  const credentials = { 'x-api-key': KEY_PLACEHOLDER, 'flyball-user-token': world.secrets.userToken };
  checkCalls(world, await makeCalls(base, world.secrets, credentials));
}

async function readMetrics(world: World, health: string): Promise<void> {
  const text = await (await fetch(`${health}/metrics`)).text();
  expect(text).toContain('flyball_');
  world.note('metrics', text);
}

/** Reads the views as the owner. `flags` select a control plane. */
async function readViews(world: World, ...flags: string[]): Promise<void> {
  const [top, approvals] = await Promise.all([
    world.view('top', '--json', ...flags),
    world.view('approvals', ...flags),
    until(() => world.outputs.has('requests to FLYBALL_NOTICE_SLACK'), Boolean),
  ]);
  expect(top).toContain('scarce');
  expect(approvals).toContain('/pay/');
}

async function readPage(world: World, url: string): Promise<void> {
  const read = async (path: string) => (await fetch(new URL(`/v1/page/${path}`, url))).text();
  world.note(
    'the web UI',
    await until(
      () => read('rows?by=tool'),
      (text) => text.includes('redacted-'),
    ),
  );
  world.note(
    'the web UI',
    await until(
      () => read('overview'),
      (text) => text.includes('/pay/'),
    ),
  );
}

/** Ends the world. `places` are patterns of outputs that must have been searched. */
async function expectNoLeaks(world: World, ...places: RegExp[]): Promise<void> {
  expect(await world.findLeaks()).toEqual([]);
  expect([...world.outputs.keys()]).toEqual(
    expect.arrayContaining(places.map((place) => expect.stringMatching(place))),
  );
}

/** Starts an etcd that requires the planted password. `readAll` resolves to its keys and values. */
async function startProtectedEtcd() {
  const etcd = await startEtcd(['--bcrypt-cost', '4']);
  onTestFinished(() => etcd.stop());
  const [hosts, password] = [etcd.url.origin, markerOf('FLYBALL_ETCD_PASSWORD')];
  const admin = new Etcd3({ hosts });
  await (await admin.user('root').create(password)).addRole(await admin.role('root').create());
  await admin.auth.authEnable();
  admin.close();
  const client = new Etcd3({ hosts, auth: { username: 'root', password } });
  onTestFinished(() => client.close());
  return {
    flags: ['--etcd', hosts, '--etcd-user', 'root'],
    readAll: async () => JSON.stringify(await client.getAll().strings()),
  };
}

const EXPORTS = [/to FLYBALL_OTLP_ENDPOINT/, /to FLYBALL_NOTICE_SLACK/, /to FLYBALL_NOTICE_ALERTMANAGER/];

it('flyball run', async () => {
  const world = await createWorld();
  const [health, BROWSER] = [await findFreePort(), world.pathOf('browser')];
  writeFileSync(BROWSER, `#!/bin/sh\nenv >"$0.draft" && mv "$0.draft" "$0.env"\n`, { mode: 0o755 });
  const flags = [
    '--policies',
    world.pathOf('policy.yaml'),
    '--open',
    '--port',
    '0',
    '--health-port',
    `${health}`,
  ];
  const run = await runAgent(world, [...flags, ...sidecarFlags(world, 'run')], { BROWSER });
  const [, page = ''] = /web UI is at (\S+)/.exec(await run.said('web UI is at')) ?? [];
  await Promise.all([
    readViews(world),
    readMetrics(world, `http://127.0.0.1:${health}`),
    readPage(world, page),
    world.view('doctor'),
  ]);
  await until(() => existsSync(`${BROWSER}.env`), Boolean);
  // The browser is the user's program, so it keeps the variables that the user has set for a provider.
  const { ANTHROPIC_BASE_URL: _, ...ofBrowser } = parseEnv(readFileSync(`${BROWSER}.env`, 'utf8'));
  noteEnvironment(world, ofBrowser);
  await expectNoLeaks(world, ...EXPORTS, /to FLYBALL_TASK_WEBHOOKS/, /withheld\//, /usage\.db/, /run\.jsonl/);
  const usage = await world.view('usage', '--since', '1d', '--by', 'tool', '--json');
  expect([usage, findSecrets(usage)]).toEqual([expect.stringContaining('redacted-'), []]);
});

it('a nested flyball run', async () => {
  const world = await createWorld();
  const inner = ['--', FLYBALL, 'run', '--budget', '5', ...sidecarFlags(world, 'inner')];
  await runAgent(world, ['--policies', world.pathOf('policy.yaml'), ...FREE_PORTS, ...inner]);
  await expectNoLeaks(world, ...EXPORTS);
});

it('flyball serve, and a run that joins it', async () => {
  const world = await createWorld();
  const { url, health } = await serve(world, [
    '--policies',
    world.pathOf('policy.yaml'),
    '--shared-state',
    '--page-port',
    'off',
  ]);
  await runAgent(world, ['--join', url], JOINED);
  await Promise.all([readViews(world), readMetrics(world, health)]);
  await expectNoLeaks(world, ...EXPORTS, /serve\.jsonl/);
});

it('a gateway', async () => {
  const world = await createWorld();
  const authority = await createAuthority();
  onTestFinished(authority.remove);
  const { certFile, keyFile } = await authority.issue('server');
  const gateway = await serve(world, [
    ...['--policies', world.pathOf('policy.yaml'), '--page-port', 'off'],
    ...['--listen', '127.0.0.1:0', '--tls-cert', certFile, '--tls-key', keyFile],
  ]);
  const [, url] = /can connect at (\S+)/.exec(await gateway.said('TOKEN COMMAND')) ?? [];
  assert(url);
  world.write('user.token', world.secrets.userToken);
  await runAgent(
    world,
    ['--join', url, '--ca', authority.certFile, '--token', world.pathOf('user.token')],
    JOINED,
  );
  await Promise.all([readViews(world), readMetrics(world, gateway.health)]);
  await expectNoLeaks(world, ...EXPORTS, /serve\.jsonl/);
});

it('flyball mcp', async () => {
  const world = await createWorld();
  const server = `echo "$(env)" >&2; exec cat`;
  const mcp = world.start(['mcp', '--policies', world.pathOf('policy.yaml'), '--', 'sh', '-c', server], {
    ANTHROPIC_BASE_URL: '',
    ...Object.fromEntries(SHARED_WITH_AGENT.map((name) => [name, ''])),
  });
  mcp.process.stdin?.write(['paced', 'paced', 'erase'].map((tool) => `${toolCall(tool)}\n`).join(''));
  world.note('responses', await mcp.printed('TOOL_RESTRICTED'));
  await mcp.said('PATH=');
  await expectNoLeaks(world, /log of flyball mcp/);
});

it("flyball control, with flyball run --control and a pod's sidecar", async () => {
  const [world, etcd] = await Promise.all([createWorld(), startProtectedEtcd()]);
  const control = world.start([
    ...['control', '--policies', world.pathOf('policy.yaml'), ...etcd.flags, '--page-port', 'off'],
    ...[
      '--listen',
      '127.0.0.1:0',
      '--health',
      '127.0.0.1:0',
      '--approval-key-file',
      world.pathOf('approval.key'),
    ],
  ]);
  const [, address, health = ''] =
    /sidecars on (\S+), metrics on (\S+)\/metrics/.exec(await control.said('/metrics\n')) ?? [];
  await until(
    () => fetch(`${health}/readyz`),
    ({ ok }) => ok,
  );
  const flags = ['--control', `http://${address}`];
  const [pod] = await Promise.all([
    serve(world, flags, { ...WITHOUT_NOTICES, FLYBALL_POD_STATE: world.pathOf('written/pod') }),
    runAgent(world, [...flags, ...FREE_PORTS, ...sidecarFlags(world, 'run')], WITHOUT_NOTICES),
  ]);
  await callDirectly(world, pod.url);
  await readMetrics(world, pod.health);
  await Promise.all([readViews(world, '--control', health), readMetrics(world, health)]);
  world.note('etcd', await etcd.readAll());
  await expectNoLeaks(world, ...EXPORTS, /to FLYBALL_APPROVAL_URL/);
});
