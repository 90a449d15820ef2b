// Tests `flyball doctor`. Each test has its own environment, whose only upstreams are test servers.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { dirname } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { Diagnosis } from '../../../cli/doctor/check.ts';
import { doctor } from '../../../cli/doctor/laptop/command.ts';
import { stop } from '../../../cli/stops/commands.ts';
import { suspend } from '../../../e2e/suspend.ts';
import { createCertificate } from '../../certificate.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { FLYBALL, flyball, startServe } from '../flyball.ts';
import { startGateway } from '../gateway/gateway.ts';
import { invoke } from '../invoke.ts';

const CALLS = '{name: calls, unit: Requests, rates: [{limit: 10, window: 1m}]}';
const ALWAYS_ON = { '.config/flyball/policies/p.yaml': policyOf([CALLS]) };
const pricesOf = (date: string): string =>
  JSON.stringify({ date, models: { m: { inputPerMTok: '1', outputPerMTok: '1' } } });

type Setup = {
  readonly files?: Record<string, string>;
  readonly env?: NodeJS.ProcessEnv;
  readonly flags?: string;
};

/** In a flag or variable, `~` expands to the test's home folder. */
function laptop(files: Setup['files'] = {}) {
  const home = folderOf({ 'p.yaml': policyOf([CALLS]), 'prices.json': pricesOf('2999-01-01') });
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(home.pathOf(name)), { recursive: true });
    writeFileSync(home.pathOf(name), text, { mode: 0o755 });
  }
  const examine = async (flags = '', variables: NodeJS.ProcessEnv = {}) => {
    const ports = flags.includes('--port') ? '' : '--port 0';
    const words = `--json --policies ~/p.yaml --prices ~/prices.json --health-port 0 ${ports} ${flags}`;
    const env = JSON.parse(JSON.stringify({ HOME: '~', ...variables }).replaceAll('~', home.path));
    const end = await invoke(doctor, words.replaceAll('~', home.path).split(/ +/).filter(Boolean), env);
    const found = end.out.split('\n').flatMap((line): Diagnosis[] => (line === '' ? [] : [JSON.parse(line)]));
    return { ...end, found, checks: found.map(({ check }) => check) };
  };
  return { home, examine };
}

it('reports nothing on a healthy laptop', async () => {
  expect(await laptop().examine()).toMatchObject({
    code: 0,
    out: '',
    err: expect.stringContaining('no error'),
  });
});

it.each<[string, number, Setup]>([
  ['policy-invalid', 1, { files: { 'p.yaml': policyOf([CALLS.replace('10', '10K')]) } }],
  ['policy-doubtful', 0, { files: { 'p.yaml': policyOf([CALLS.replace('unit', 'per: [user], unit')]) } }],
  [
    'policy-selects-nothing',
    0,
    { files: { 'p.yaml': policyOf([CALLS], '  selector: {matchLabels: {a: b}}') } },
  ],
  ['prices-invalid', 1, { files: { 'prices.json': '[' } }],
  ['prices-old', 0, { files: { 'prices.json': pricesOf('2020-01-01') } }],
  ['state-unusable', 1, { flags: '--state ~/p.yaml/state' }],
  ['state-unusable', 1, { files: { '.local/state/flyball/use.db': 'no database'.repeat(99) } }],
  ['state-unusable', 1, { env: { HOME: '' } }],
  ['base-url-invalid', 1, { env: { OPENAI_BASE_URL: 'https://me:SECRET@llm.example/v1' } }],
  ['base-url-doubtful', 0, { env: { OPENAI_BASE_URL: 'http://127.0.0.1:1/@a/openai/v1' } }],
  ['base-url-doubtful', 0, { env: { ANTHROPIC_BASE_URL: 'http://llm.example' } }],
  ['provider-not-governed', 0, { env: { OLLAMA_HOST: '0.0.0.0' } }],
  ['proxy-invalid', 1, { env: { HTTPS_PROXY: 'ftp://me:SECRET@proxy.example' } }],
  ['proxy-doubtful', 0, { env: { HTTP_PROXY: 'http://me:SECRET@proxy.example' } }],
  ['proxy-doubtful', 0, { env: { ALL_PROXY: 'socks5://me:SECRET@proxy.example', NO_PROXY: '127.0.0.1' } }],
  ['ca-invalid', 1, { flags: '--upstream-ca ~/p.yaml' }],
  ['ca-doubtful', 0, { env: { REQUESTS_CA_BUNDLE: '~/ca.pem', FLYBALL_CAPTURE: 'off' } }],
  ['join-fails', 1, { flags: '--join http://127.0.0.1:1' }],
  ['agent-not-wrapped', 0, { files: { ...ALWAYS_ON, 'bin/aider': '' }, env: { PATH: '~/bin' } }],
  ['agent-not-wrapped', 0, { files: { ...ALWAYS_ON, '.bashrc': 'alias pi="KEY=SECRET /opt/pi"' } }],
  ['client-bypasses', 0, { files: { '.codex/config.toml': 'model_provider = "mine"' } }],
  ['client-bypasses', 0, { files: { '.codex/config.toml': 'model_provider = "SECRET' } }],
  ['client-bypasses', 0, { files: { '.claude/settings.json': '{"env": {"ANTHROPIC_BASE_URL": "SECRET"}}' } }],
])(
  'reports %s with exit code %i and a fix, without printing secrets: %j',
  async (check, code, { files, flags, env }) => {
    const end = await laptop(files).examine(flags, env);
    expect(end).toMatchObject({ code, checks: [check], found: [{ fix: expect.stringMatching(/\w/) }] });
    expect(end.out).not.toContain('SECRET');
    expect(
      readFileSync(new URL('../../../docs/reference/command-line.md', import.meta.url), 'utf8'),
    ).toContain(`\`${check}\``);
  },
);

it('inspects the working directory', async () => {
  const { home } = laptop({ '.env': 'export OPENAI_BASE_URL=https://$SECRET.example\n' });
  const script = `cd '${home.path}' && exec '${FLYBALL}' doctor --port 0 --health-port 0`;
  const { out } = await flyball(['-c', script], { file: 'sh' });
  expect(out).toMatch(/^warning no-policy: .* Fix: flyball init$/m);
  expect(out).toMatch(/^warning base-url-in-file: \.env: .* Fix: export OPENAI_BASE_URL /m);
});

it('reports an active stop, and the port of a server of another release, but the server itself only if it hangs', async () => {
  const { home, examine } = laptop();
  const env = { XDG_STATE_HOME: home.path };
  const server = await startServe(['--policies', home.pathOf('p.yaml'), '--page-port', 'off'], env);
  onTestFinished(() => server.stop());
  await invoke(stop, ['--agent', 'a', '--namespace', 'default'], env);
  const end = await examine(`--port ${new URL(server.url).port}`, env);
  expect(end.checks).toEqual(['port-taken', 'stop-active']);
  expect(end.found[1]?.where).toBe('agent a');
  expect(end.found[0]?.fix).toContain(`--join ${server.url}`);
  suspend(server.process.pid);
  const { checks } = await examine('', env).finally(() => server.process.kill('SIGCONT'));
  expect(checks).toContain('server-doubtful');
});

it('contacts an upstream only with --connect, sends no API key, and reports an untrusted CA', async () => {
  const { home, examine } = laptop();
  const { certFile, keyFile } = await createCertificate(home, 'upstream', 'IP:127.0.0.1');
  const seen: unknown[] = [];
  const server = createServer(
    { cert: readFileSync(certFile), key: readFileSync(keyFile) },
    (request, response) => {
      seen.push(request.headers.authorization);
      response.end();
    },
  ).on('connection', () => seen.push('connection'));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const env = { OPENAI_BASE_URL: `https://127.0.0.1:${port}/v1`, OPENAI_API_KEY: 'key' };
  expect([(await examine('', env)).checks, seen]).toEqual([[], []]);
  expect((await examine('--connect', env)).found).toMatchObject([
    { fix: expect.stringContaining('--upstream-ca') },
  ]);
  expect((await examine(`--connect --upstream-ca ${certFile}`, env)).checks).toEqual([]);
  expect(seen).toEqual(['connection', 'connection', undefined]);
});

it('joins a gateway only with --connect', async () => {
  const gateway = await startGateway(policyOf([CALLS]));
  onTestFinished(gateway.close);
  const checksWith = async (token: string, ...flags: string[]) => {
    const words = [
      'doctor',
      '--join',
      gateway.url.origin,
      '--ca',
      gateway.authority.certFile,
      '--token',
      token,
      ...flags,
    ];
    return (await flyball(words, { env: gateway.env })).out.match(/join-[\w-]+/g);
  };
  const expired = await gateway.tokenFile('bob', { expires: '-1h' });
  expect(await checksWith(expired)).toEqual(['join-not-tried']);
  expect(await checksWith(expired, '--connect')).toEqual(['join-fails']);
  expect(await checksWith(await gateway.tokenFile('ann'), '--connect')).toBeNull();
});

it('an agent is governed after the fix for agent-not-wrapped', async () => {
  const { home } = laptop({ ...ALWAYS_ON, 'bin/aider': '' });
  const script = `eval "$("$0" doctor | sed -n 's/.*agent-not-wrapped: aider.*Fix: //p')"; "$0" doctor`;
  const env = {
    HOME: home.path,
    SHELL: '/bin/bash',
    PATH: `${home.path}/bin:${dirname(FLYBALL)}:${process.env.PATH}`,
    FLYBALL_ALWAYS_ON: 'true',
    FLYBALL_PORT: '0',
    FLYBALL_HEALTH_PORT: '0',
  };
  const { err } = await flyball(['-c', script, FLYBALL], { file: 'bash', env });
  expect(err.match(/typing aider.*/g)).toEqual(['typing aider is governed']);
});
