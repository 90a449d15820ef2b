// `flyball run` in front of an agent in Node that ignores the base URLs. The sidecar reaches all hosts by a mock proxy.

import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import { startSocksProxy } from '../../lib/runtime/outbound/proxies.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { codexWindow } from '../../sidecar/protocol/subscriptions/headers.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, nodeCommand, runWords } from '../flyball.ts';
import { startInternet } from './internet.ts';

const TOKENS = '{name: tokens, unit: TotalTokens, budget: {limit: 1M, period: Total}}';
const CHAT = 'https://api.openai.com/v1/chat/completions';

const ANY_PORTS = ['--port', '0', '--health-port', '0'];

type Run = {
  readonly launcher?: readonly string[];
  readonly flags?: readonly string[];
  readonly limits?: readonly string[];
  readonly env?: object;
};

async function runAgent(
  steps: readonly string[],
  { launcher = [], flags = [], limits = [TOKENS], env }: Run = {},
) {
  const internet = await startInternet();
  onTestFinished(internet.close);
  const agent = [...launcher, process.execPath, `${import.meta.dirname}/agents/node-agent.ts`, ...steps];
  const policies = folderOf({ 'p.yaml': policyOf(limits) }).path;
  const { out, err } = await flyball(runWords(policies, ['--summary', 'json', ...flags], agent), {
    env: { HTTPS_PROXY: internet.proxyUrl, NODE_EXTRA_CA_CERTS: internet.caFile, ...env },
  });
  const usage: UsageRow[] = JSON.parse(/\{"exitCode".*/.exec(err)?.[0] ?? err).usage;
  const calls: Record<string, number> = {};
  for (const { upstream, admitted } of usage) calls[upstream] = (calls[upstream] ?? 0) + admitted;
  return {
    ...internet,
    results: JSON.parse(out || err) as string[],
    usage,
    calls,
  };
}

it('calls from every Node HTTP client are counted accurately and reach their original host', async () => {
  const urls = [
    'https://api.anthropic.com/v1/messages',
    'https://generativelanguage.googleapis.com/v1beta/models/gemini-2.5-flash:generateContent',
    'https://api.groq.com/openai/v1/chat/completions',
    'https://acme.openai.azure.com//openai/v1/chat/completions',
    'https://acme.services.ai.azure.com/anthropic/v1/messages',
  ];
  const steps = [
    ...urls.map((url) => `fetch ${url}`),
    ...['ownRoots', 'http2', 'worker', 'proxied'].map((client) => `${client} ${CHAT}`),
  ];
  const { results, calls, usage, provider, seen } = await runAgent(
    [...steps, 'socket wss://api.openai.com/v1/responses'],
    { env: { OPENAI_BASE_URL: 'https://other.test/v1' } },
  );
  expect(results).toEqual([
    ...steps.map(() => expect.stringMatching(/^200/)),
    expect.stringContaining('completed'),
  ]);
  expect(calls).toEqual({ openai: 5, anthropic: 1, gemini: 1, groq: 1, azure: 1, 'azure-anthropic': 1 });
  expect(usage.reduce((sum, row) => sum + row.outputTokens, 0)).toBe(provider.meter.total().outputTokens);
  expect(seen.filter((line) => line.startsWith('POST'))).toEqual(
    steps.map((step) => step.replace(/^.*https:\/\//, 'POST ').replace('//', '/')),
  );
});

it('a request that is not governed names its host if it fails, and is not a denial', async () => {
  const closedPort = await findFreePort('127.0.0.1');
  const agent = [process.execPath, `${import.meta.dirname}/agents/node-agent.ts`];
  const step = 'get https://api.anthropic.com/api/claude_code/settings';
  const { err } = await flyball(['run', ...ANY_PORTS, '--', ...agent, step], {
    env: { HTTPS_PROXY: `http://127.0.0.1:${closedPort}` },
  });
  expect(err).toMatch(/could not connect to api\.anthropic\.com\..*flyball doctor --connect/);
  expect(err).not.toMatch(/denied|unknown +unknown/);
});

it("a captured call is denied in its API's error format, even with a disguised host or path", async () => {
  const { results, seen } = await runAgent(
    [
      `fetch ${CHAT}`,
      `otherHost ${CHAT}`,
      'dots https://api.anthropic.com',
      'get https://impostor.openai.azure.com/x/y',
    ],
    { limits: ['{name: none, unit: Requests, match: {kinds: [LLM]}, rates: [{limit: 0, window: 1h}]}'] },
  );
  expect(results).toEqual([
    expect.stringMatching(/^403 \{"error":.*test\/none/),
    expect.stringMatching(/^400 .*does not match any host that this sidecar captures/),
    expect.stringMatching(/^400 .*path is ambiguous/),
    expect.stringMatching(/^502 .*does not match its host name/),
  ]);
  expect(seen.filter((line) => !line.startsWith('CONNECT'))).toEqual([]);
});

it('governs a named upstream at its own URL and passes unrelated traffic uncounted', async () => {
  const others = [
    'get https://tools.test/.well-known/oauth-protected-resource',
    'fetch https://api.anthropic.com/api/event_logging/batch',
    'fetch https://acme.cognitiveservices.azure.com/speechtotext/transcribe',
    'proxied https://other.test/v1/chat/completions',
  ];
  const { results, calls } = await runAgent(
    ['fetch https://tools.test/crm/search?q=1', ...others, 'socket wss://tools.test/live'],
    { flags: ['--upstream', 'crm=https://tools.test/crm'] },
  );
  expect(results).toEqual([
    expect.stringMatching(/^200 echo \/crm\/search\?q=1 \{/),
    ...others.map((step) => expect.stringContaining(`200 echo ${step.replace(/^.*?\.\w+\//, '/')}`)),
    expect.stringContaining('Go on.'),
  ]);
  expect(calls).toEqual({ crm: 1 });
});

it('with --forward-proxy, intercepts model hosts, and tunnels and counts connections to other hosts', async () => {
  const { results, calls } = await runAgent([`proxied ${CHAT}`, 'proxied https://other.test/a'], {
    flags: ['--forward-proxy'],
  });
  expect(results).toEqual([expect.stringMatching(/^200/), expect.stringMatching(/^200 echo/)]);
  expect(calls).toEqual({ openai: 1, 'other.test': 1 });
});

it('with --forward-proxy, a host rule still applies to providers in the catalog', async () => {
  const limits = ['{name: hosts, unit: Concurrency, max: 0, match: {kinds: [HTTP, Tool]}}'];
  const steps = [
    'https://api.cloudflare.com/client/v4/zones',
    'https://dashscope.aliyuncs.com/compatible-mode/v1/chat/completions',
  ];
  const { results, seen } = await runAgent(
    steps.map((url) => `proxied ${url}`),
    { flags: ['--forward-proxy'], limits },
  );
  expect(results).toEqual(steps.map(() => expect.not.stringMatching(/^200/)));
  expect(seen).toEqual([]);
});

/** Prints these variables of the command. */
const print = (names: string, env: NodeJS.ProcessEnv, ...flags: string[]) =>
  flyball(['run', ...ANY_PORTS, ...flags, '--', '/bin/sh', '-c', `echo "${names}"`], {
    env,
  });

it("preserves the user's variables, removes the hooks on exit, and adds nothing with --capture off", async () => {
  const env = {
    NODE_OPTIONS: '--no-warnings',
    PYTHONPATH: '/app',
    ANTHROPIC_FOUNDRY_BASE_URL: 'https://a.test',
  };
  const names = '$NODE_OPTIONS $PYTHONPATH $ANTHROPIC_FOUNDRY_BASE_URL $GEMINI_API_BASE';
  const [hooked, off] = await Promise.all([print(names, env), print(names, env, '--capture', 'off')]);
  const [, folder = ''] =
    /^--require=\S+ --no-warnings (\S+):\/app \S+\/azure-anthropic \S+\/gemini\/v1beta\n$/.exec(hooked.out) ??
    [];
  expect([folder, existsSync(folder), off.out]).toEqual([
    expect.stringContaining('/'),
    false,
    '--no-warnings /app https://a.test \n',
  ]);
});

it("NO_PROXY=* keeps the user's other proxies disabled, but not the forward proxy", async () => {
  const env = { no_proxy: '*', http_proxy: 'http://proxy.test', ALL_PROXY: 'http://proxy.test' };
  const [plain, forwarded] = await Promise.all([
    print('$http_proxy$ALL_PROXY', env, '--capture', 'all'),
    print('$http_proxy', env, '--forward-proxy'),
  ]);
  expect([plain.out, forwarded.out]).toEqual(['\n', expect.stringContaining('http://127.0.0.1:')]);
});

it('a Python without the hook gets a CA bundle for requests, unless the user has emptied the variable', async () => {
  const runs = [undefined, ''].map((REQUESTS_CA_BUNDLE) =>
    print('$REQUESTS_CA_BUNDLE', { REQUESTS_CA_BUNDLE }),
  );
  expect((await Promise.all(runs)).map(({ out }) => out)).toEqual([expect.stringMatching(/\.pem\n$/), '\n']);
});

it("a project's default applies, with a note, unless --capture is explicit", async () => {
  const [text, env] = [`\${PYTHONPATH:-src}`, { PYTHONPATH: undefined }];
  const [usual, explicit] = await Promise.all([print(text, env), print(text, env, '--capture', 'all')]);
  expect([usual.out, explicit.out]).toEqual(['src\n', expect.stringContaining('flyball-capture-')]);
  expect(usual.err).toContain('the command has a default for PYTHONPATH');
});

it('stores the hooks in a private subfolder of a shared temporary folder', async () => {
  const [shared, taken] = [folderOf({}), folderOf({})];
  const foreign = taken.pathOf(`flyball-hooks-${process.getuid?.()}`);
  mkdirSync(foreign);
  for (const path of [shared.path, taken.path, foreign]) chmodSync(path, 0o777);
  const [own, none] = await Promise.all(
    [shared, taken].map(({ path }) =>
      print('$PYTHONPATH', { TMPDIR: relative(tmpdir(), path), PYTHONPATH: undefined }),
    ),
  );
  const parent = dirname(dirname(own?.out ?? ''));
  expect([dirname(parent), statSync(parent).mode & 0o777]).toEqual([shared.path, 0o711]);
  expect([none?.out, none?.err]).toEqual([
    '\n',
    expect.stringMatching(/not governed.*writable by other users.*set TMPDIR/),
  ]);
});

it('a program with a custom require hook or an unknown extension is still loaded as CommonJS', async () => {
  const folder = folderOf({
    'compiler.cjs': `require.extensions['.ts'] = (module, file) => module._compile('console.log(require.main === module)', file)`,
    'compiled.ts': 'import no from "such";',
    'program.foo': 'console.log(typeof require)',
    'module.js': 'console.log(typeof await import.meta.url)',
  });
  const script = `cd ${folder.path}; "$0" -r ./compiler.cjs compiled.ts; "$0" program.foo; "$0" -r ./compiler.cjs module.js`;
  const { out } = await flyball([
    'run',
    '--port',
    '0',
    '--health-port',
    '0',
    '--',
    'sh',
    '-c',
    script,
    process.execPath,
  ]);
  expect(out).toBe('true\nfunction\nstring\n');
});

it('a startup error in a CommonJS program surfaces as an exception, not as a promise rejection', async () => {
  const folder = folderOf({
    'main.js': `process.on('uncaughtException', (_, origin) => console.log(origin)); throw 1;`,
  });
  const { out } = await flyball(['run', ...ANY_PORTS, '--', process.execPath, folder.pathOf('main.js')]);
  expect(out).toBe('uncaughtException\n');
});

it('a Node process that starts after the run has ended still works', async () => {
  const NODE_OPTIONS = (await print('$NODE_OPTIONS', {})).out.trim();
  expect(String(execFileSync(process.execPath, ['-p', '6 * 7'], { env: { NODE_OPTIONS } }))).toBe('42\n');
});

it('the hooks are recreated after the temporary folder is cleaned up', async () => {
  const script = `rm -r "$TMPDIR"/*; until [ -e "\${PYTHONPATH%%:*}/sitecustomize.py" ]; do sleep 0.1; done; exec "$@"`;
  const { calls } = await runAgent([`fetch ${CHAT}`], {
    env: { TMPDIR: folderOf({}).path },
    launcher: ['sh', '-c', script, 'sh'],
  });
  expect(calls).toEqual({ openai: 1 });
});

it('trace and sign-in requests to a model host are forwarded uncounted, even under a dollar limit', async () => {
  const urls = [
    'api.openai.com/v1/traces/ingest',
    'openrouter.ai/api/v1/auth/keys',
    'chatgpt.com/backend-api/ps/mcp',
  ];
  const limits = ['{name: spend, unit: USD, budget: {limit: "1.00", period: Day}}'];
  const { seen, calls } = await runAgent(
    urls.map((url) => `fetch https://${url}`),
    { limits },
  );
  expect([seen.filter((line) => line.startsWith('POST')), calls]).toEqual([
    urls.map((url) => `POST ${url}`),
    {},
  ]);
});

it('a call with a ChatGPT sign-in is marked as subscription usage, and its token is not stored', async () => {
  const state = folderOf({}).path;
  const script = `await fetch('https://chatgpt.com/backend-api/codex/responses', { method: 'POST', body: '{"model":"gpt-5","input":"hello"}',
    headers: { 'content-type': 'application/json', authorization: 'Bearer SECRET-TOKEN' } }).then((response) => response.text())`;
  const headers = codexWindow('codex-primary', 10, 300, Math.ceil(Date.now() / 1_000) + 3_600);
  const internet = await startInternet({ behaviour: () => ({ headers }) });
  onTestFinished(internet.close);
  const env = { HTTPS_PROXY: internet.proxyUrl, NODE_EXTRA_CA_CERTS: internet.caFile };
  const flags = ['--state', state, '--decision-log', join(state, 'decisions.jsonl')];
  const { err } = await flyball(['run', ...ANY_PORTS, ...flags, '--', ...nodeCommand(script)], { env });
  const { out } = await flyball(['usage', '--since', '2d', '--state', state]);
  expect([err, out]).toEqual(
    [0, 1].map(() => expect.stringContaining('at chatgpt is a list-price equivalent')),
  );
  expect(internet.requests[0]?.headers.authorization).toBe('Bearer SECRET-TOKEN');
  const files = readdirSync(state, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  );
  expect(
    files.map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1')).join(),
  ).not.toContain('SECRET');
});

it('suggests --capture all when Claude Code uses Bedrock or Foundry without a base URL, but not when a Node client uses Bedrock', async () => {
  const [claude, signed] = await Promise.all([
    print('', {
      FLYBALL_CAPTURE: 'hooks',
      CLAUDE_CODE_USE_FOUNDRY: '1',
      ANTHROPIC_FOUNDRY_RESOURCE: 'acme',
      CLAUDE_CODE_USE_BEDROCK: '1',
    }),
    print('', { AWS_BEARER_TOKEN_BEDROCK: 'key' }),
  ]);
  expect(claude.err.match(/\w+(?= are not governed: use --capture all)/g)).toEqual(['Bedrock', 'Foundry']);
  expect(signed.err).not.toContain('warning');
});

it.each([
  ['ALL_PROXY', [], { openai: 1 }],
  ['HTTPS_PROXY', ['--forward-proxy'], { openai: 1, 'other.test': 1 }],
])(
  'a SOCKS proxy in %s is the next hop of captured calls and tunnels, with flags %j',
  async (name, flags, expected) => {
    const internet = await startInternet();
    onTestFinished(internet.close);
    const { port, seen } = await startSocksProxy(internet.port);
    const { results, calls } = await runAgent([`proxied ${CHAT}`, 'proxied https://other.test/a'], {
      flags,
      env: {
        HTTPS_PROXY: undefined,
        [name]: `socks5h://ann:pw@127.0.0.1:${port}`,
        NODE_EXTRA_CA_CERTS: internet.caFile,
      },
    });
    expect(results).toEqual([expect.stringMatching(/^200/), expect.stringMatching(/^200 echo/)]);
    expect(calls).toEqual(expected);
    expect(seen).toEqual(['SOCKS api.openai.com:443 ann:pw', 'SOCKS other.test:443 ann:pw']);
  },
);

it('warns that the hooks alone do not capture calls through a SOCKS proxy', async () => {
  const { err } = await print('', { HTTPS_PROXY: 'socks5h://proxy.test' }, '--capture', 'hooks');
  expect(err).toContain('calls through your proxy are not captured');
});

it('a connection to a captured local port is refused while its server is down', async () => {
  const { results } = await runAgent(['get http://127.0.0.1:2/health'], {
    flags: ['--upstream', 'mail=http://127.0.0.1:2'],
  });
  expect(results).toEqual([expect.stringContaining('ECONNREFUSED')]);
});

it('captures HTTPS to the IPv6 address of an upstream', async () => {
  const url = 'https://[2001:db8::5]/crm';
  const { results, calls } = await runAgent([`get ${url}`], { flags: ['--upstream', `crm=${url}`] });
  expect([results, calls]).toEqual([['200 echo /crm'], { crm: 1 }]);
});
