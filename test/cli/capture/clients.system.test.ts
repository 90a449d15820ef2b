// Real clients under `flyball run`, in a namespace where the providers' real names resolve to mocks that count calls.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import type { Coverage } from '../../../cli/run/output/coverage.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { AGENT_KEYS, REGION, ROLE_KEYS } from '../../sidecar/protocol/bedrock/mock/signature.ts';
import { folderOf } from '../../temporary-folder.ts';
import { runWords } from '../flyball.ts';
import { BEDROCK, PUBLIC_ADDRESS } from './internet.ts';

const HERE = import.meta.dirname;
const PYTHON = [`${HERE}/../../../.venv/bin/python`, `${HERE}/agents/python-agent.py`];
const NODE = [process.execPath, `${HERE}/agents/node-agent.ts`];
const TOKENS = policyOf(['{name: tokens, unit: TotalTokens, budget: {limit: 1M, period: Total}}']);
const ANSWER = expect.stringContaining('flow gate speed');
const BODY = '{"model":"gpt-4o-mini","max_tokens":3,"messages":[{"role":"user","content":"hello"}]}';
const CURL = `curl -sS -H content-type:application/json -d '${BODY}' https://api.openai.com/v1/chat/completions`;

const AT_AWS = {
  AWS_DEFAULT_REGION: REGION,
  AWS_ACCESS_KEY_ID: AGENT_KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: AGENT_KEYS.secretAccessKey,
  AWS_EC2_METADATA_DISABLED: 'true',
};

/** In `env`, `$CA` is the file of the hosts' CA, and `$PROXY` the URL of a company's proxy. */
async function run(command: readonly string[], env: object, flags: readonly string[] = [], policy = TOKENS) {
  const words = runWords(folderOf({ 'p.yaml': policy }).path, ['--summary', 'json', ...flags], command);
  const inside = [process.execPath, `${HERE}/run-in-namespace.ts`, JSON.stringify({ words, env })];
  const { stdout } = await promisify(execFile)(process.execPath, [`${HERE}/namespace.ts`, ...inside]);
  const ended = JSON.parse(stdout) as { out: string; err: string; served: number; seen: string[] };
  const summary: Coverage & { usage: UsageRow[] } = JSON.parse(
    /\{"exitCode".*/.exec(ended.err)?.[0] ?? ended.err,
  );
  const { usage } = summary;
  return { ...ended, ...summary, counted: usage.reduce((sum, { admitted }) => sum + admitted, 0) };
}

it('captures all Python SDK calls with a corporate CA and a user-defined sitecustomize', async () => {
  const site = folderOf({ 'sitecustomize.py': 'OWNER = "the user"\n' });
  const clients = ['openai_async', 'foundry', 'bedrock', 'ollama', 'own_roots'];
  const { out, served, counted, usage } = await run(
    [...PYTHON, ...clients, 'other_host', 'own_site', 'closed_port'],
    {
      ...AT_AWS,
      REQUESTS_CA_BUNDLE: '$CA',
      PYTHONPATH: site.path,
      VLLM_BASE_URL: 'http://127.0.0.1:8000/v1',
    },
  );
  expect(JSON.parse(out)).toEqual([...clients.map(() => ANSWER), 'echo /a', 'the user', true]);
  expect([served, counted]).toEqual([5, 5]);
  expect(usage.filter(({ outputTokens }) => outputTokens === 0)).toEqual([]);
});

it("relays and reports Python's connection to an upstream in another protocol than the declared one", async () => {
  const flags = ['--capture', 'hooks', '--upstream', 'db=http://other.test:443'];
  const { out, bypasses } = await run([...PYTHON, 'other_host'], { REQUESTS_CA_BUNDLE: '$CA' }, flags);
  expect(JSON.parse(out)).toEqual(['echo /a']);
  expect(bypasses).toMatchObject([{ upstream: 'db', hint: expect.stringContaining('another protocol') }]);
});

it('captures model calls behind a corporate proxy and tunnels everything else', async () => {
  const { out, served, counted, seen } = await run([...PYTHON, 'post', 'other_host'], {
    HTTPS_PROXY: '$PROXY',
    REQUESTS_CA_BUNDLE: '$CA',
  });
  expect([JSON.parse(out), served, counted]).toEqual([[ANSWER, 'echo /a'], 1, 1]);
  expect(seen.filter((line) => line.startsWith('CONNECT'))).toEqual([
    'CONNECT api.openai.com:443',
    'CONNECT other.test:443',
  ]);
});

it('a plain HTTP request through a proxy is captured, even after a request to another host', async () => {
  const none = policyOf(['{name: none, unit: Requests, rates: [{limit: 0, window: 1h}]}']);
  const flags = ['--upstream', 'gw=openai+http://tools.test/v1'];
  const { out } = await run([...PYTHON, 'plain_through_proxy'], { HTTP_PROXY: '$PROXY' }, flags, none);
  expect(JSON.parse(out)).toEqual([['from the proxy', expect.stringContaining('test/none')]]);
});

it("a launcher's sitecustomize module runs only once, even if it imports the next sitecustomize on the path", async () => {
  const site = folderOf({
    'sitecustomize.py': `import os, sys
from importlib.machinery import PathFinder
from importlib.util import module_from_spec
print("launcher")
spec = PathFinder.find_spec("sitecustomize", [path for path in sys.path if path != os.path.dirname(__file__)])
spec.loader.exec_module(module_from_spec(spec))
`,
  });
  const script = `PYTHONPATH=${site.path}:$PYTHONPATH "$0" "$1" post`;
  const { out, counted } = await run(['sh', '-c', script, ...PYTHON], { REQUESTS_CA_BUNDLE: '$CA' });
  expect([out.match(/launcher/g)?.length, counted]).toEqual([1, 1]);
});

it('the hooks still load when a launcher prepends its own sitecustomize', async () => {
  const site = folderOf({ 'sitecustomize.py': 'OWNER = "the launcher"\n' });
  const launcher = `import os, sys; os.environ["PYTHONPATH"] = "${site.path}:" + os.environ["PYTHONPATH"]; os.execl(sys.argv[1], *sys.argv[1:])`;
  const { out, counted } = await run([PYTHON[0] ?? '', '-c', launcher, ...PYTHON, 'post', 'own_site'], {
    REQUESTS_CA_BUNDLE: '$CA',
  });
  expect([JSON.parse(out), counted]).toEqual([[ANSWER, 'the launcher'], 1]);
});

it('preserves a Bedrock signature when the sidecar cannot re-sign the call, and suggests a fix if the call must be modified', async () => {
  const env = { ...AT_AWS, NODE_EXTRA_CA_CERTS: '$CA' };
  const asRole = { ...env, KEYS_IN_CODE: JSON.stringify(ROLE_KEYS) };
  const lowering = policyOf([
    '{name: few, unit: OutputTokens, reserve: Strict, budget: {limit: 500, period: Total}}',
  ]);
  const call = [...NODE, `bedrock ${REGION}`];
  const runs = await Promise.all([
    run(call, asRole),
    run(call, env, [], lowering),
    run(call, asRole, [], lowering),
  ]);
  expect(runs.map(({ out, served }) => [out, served])).toEqual([
    [ANSWER, 1],
    [ANSWER, 1],
    [expect.stringContaining('--aws-signing any'), 0],
  ]);
});

it('a modified call to Claude on AWS is re-signed', async () => {
  const lowering = policyOf([
    '{name: few, unit: OutputTokens, reserve: Strict, budget: {limit: 500, period: Total}}',
  ]);
  const env = { ...AT_AWS, ANTHROPIC_AWS_BASE_URL: `https://${BEDROCK}/anthropic`, SSL_CERT_FILE: '$CA' };
  const { out, served, usage } = await run([...PYTHON, 'on_aws'], env, [], lowering);
  expect([JSON.parse(out), served, usage[0]?.upstream]).toEqual([[ANSWER], 1, 'aws-anthropic']);
});

it("--capture all governs a native program's model calls, tunnels its other traffic, and reports a client that rejects the certificate", async () => {
  const script = `${CURL}; curl -sS https://other.test/a; for _ in 1 2; do ${CURL} --cacert "$OWN_CA"; done`;
  const env = { SSL_CERT_FILE: '$CA', CURL_CA_BUNDLE: '$CA', OWN_CA: '$CA', NO_PROXY: '*' };
  for (const proxy of [{}, { ALL_PROXY: '$PROXY', NO_PROXY: '' }]) {
    const { out, err, served, counted, seen } = await run(['sh', '-c', script], { ...env, ...proxy }, [
      '--capture',
      'all',
    ]);
    expect([out, served, counted]).toEqual([expect.stringMatching(/flow gate speed.*echo \/a$/), 1, 1]);
    expect(err.match(/api\.openai\.com.*does not trust Flyball's certificate/g)).toHaveLength(1);
    expect(seen.includes('CONNECT other.test:443')).toBe('ALL_PROXY' in proxy);
  }
});

it('the official MCP client signs in at a hosted server, and its tool calls are governed', async () => {
  const { out, err, seen } = await run(
    [process.execPath, `${HERE}/agents/mcp-agent.ts`],
    { NODE_EXTRA_CA_CERTS: '$CA' },
    ['--upstream', 'crm=https://tools.test/mcp'],
    policyOf(
      ['{name: calls, unit: ToolCalls, rates: [{limit: 9, window: 1m}]}'],
      '  restrictedTools: [delete_all]\n',
    ),
  );
  expect(JSON.parse(out || err)).toEqual([
    expect.stringContaining('ran search'),
    expect.stringContaining('TOOL_RESTRICTED'),
  ]);
  expect(seen).toContain('POST tools.test/token');
});

it('a program that escapes the hooks is reported while it runs', async () => {
  const connect =
    'import socket, sys; s = socket.create_connection(("api.openai.com", 443)); sys.stdin.read()';
  const untilNamed = 'until grep -q "bypassing all limits" "$SAID"; do sleep 0.1; done';
  const { err, bypasses } = await run(
    ['sh', '-c', `(${untilNamed}) | "$0" -I -c '${connect}'`, PYTHON[0] ?? ''],
    {},
  );
  expect(err).toMatch(/"name":"python","upstream":"openai".*bypassing all limits.*use the base URL/);
  expect(bypasses).toMatchObject([{ host: PUBLIC_ADDRESS, upstream: 'openai', program: 'python' }]);
});

it('the summary lists the hosts contacted by Python clients and by a proxied program', async () => {
  const script = `import httpx, openai, requests
openai.OpenAI(base_url="https://gateway.test/api/v1", api_key="key").chat.completions.create(**${BODY})
requests.post("https://tools.test/v1/messages")
httpx.get("https://other.test/v1/chat/completions")`;
  const env = { SSL_CERT_FILE: '$CA', REQUESTS_CA_BUNDLE: '$CA' };
  const [python, curl] = await Promise.all([
    run([PYTHON[0] ?? '', '-c', script], env),
    run(['curl', '-s', 'https://other.test/a'], env, ['--capture', 'all']),
  ]);
  expect(python.bypasses.map(({ hint }) => hint.replace(/.*--upstream /, ''))).toEqual([
    'gateway=openai+https://gateway.test/api/v1',
    'tools-anthropic=anthropic+https://tools.test',
  ]);
  for (const { otherHosts } of [python, curl]) expect(otherHosts).toMatchObject([{ host: 'other.test' }]);
});

it('socket monitoring reports the connections of a program without hooks, and no false bypass for a program with hooks', async () => {
  const hold = (port: number) =>
    `s = socket.create_connection(("other.test", ${port})); print(flush=True); sys.stdin.read()`;
  // All hosts share one address. The last connection bypasses an upstream, so its warning ends the wait for a scan.
  const script = `untilNamed() { until grep -q '"upstream":"mail"' "$SAID"; do sleep 0.1; done; }
    { untilNamed | "$0" -c 'import socket, sys; ${hold(443)}' &
      untilNamed | "$1" -e 'net.connect(443, "tools.test", () => console.log()).unref(); process.stdin.resume()' &
      untilNamed | "$0" -I -c 'import socket, sys; own = socket.create_server(("", 22)); ${hold(22)}' & wait
    } | { read _; read _; read _
      untilNamed | "$0" -I -c 'import socket, sys; own = socket.create_server(("", 25)); ${hold(25)}'; }`;
  const { bypasses, otherHosts } = await run(['sh', '-c', script, PYTHON[0] ?? '', process.execPath], {}, [
    '--upstream',
    'mail=http://other.test:25',
  ]);
  expect([bypasses, otherHosts].map((hosts) => hosts.map(({ host, port }) => `${host}:${port}`))).toEqual([
    [`${PUBLIC_ADDRESS}:25`],
    [`${PUBLIC_ADDRESS}:22`, 'other.test:443', 'tools.test:443'],
  ]);
});

it.each(['hooks', 'all'])(
  'with --capture %s, git, npm, pip and curl reach other hosts through a corporate proxy and CA',
  async (mode) => {
    const script = `git -c http.proxyAuthMethod=basic ls-remote https://other.test/git; curl https://other.test/curl
    npm view a --registry https://other.test/npm --fetch-retries 0 --no-update-notifier --cache "$CACHE"
    "$0" -m pip download a --isolated --retries 0 --disable-pip-version-check --index-url https://other.test/pip --no-cache-dir`;
    const env = {
      HTTPS_PROXY: '$PROXY',
      NO_PROXY: '',
      GIT_SSL_CAINFO: '$CA',
      REQUESTS_CA_BUNDLE: '$CA',
      CURL_CA_BUNDLE: '$CA',
      npm_config_cafile: '$CA',
    };
    const { seen, counted } = await run(
      ['sh', '-c', script, PYTHON[0] ?? ''],
      { ...env, CACHE: folderOf({}).path },
      ['--capture', mode],
    );
    const asked = seen.flatMap((line) => /(?<=^GET other\.test\/)\w+/.exec(line) ?? []);
    expect([[...new Set(asked)], counted]).toEqual([['git', 'curl', 'npm', 'pip'], 0]);
  },
);

it('a hook that fails to load does not crash the program', async () => {
  const script = `"$0" --permission "$2"; rm -r "\${PYTHONPATH%%:*}"/capture.json; "$0" -p 2; "$1" -c 'import socket; print(len(socket.getaddrinfo("other.test", 443)) > 0)'`;
  const { out } = await run(
    [
      'sh',
      '-c',
      script,
      process.execPath,
      PYTHON[0] ?? '',
      folderOf({ 'one.js': 'console.log(1)' }).pathOf('one.js'),
    ],
    {},
  );
  expect(out).toBe('1\n2\nTrue\n');
});

it('hooked functions can be pickled, and raise no warning under python -bb', async () => {
  const script = `import os, pickle, socket
print(all(pickle.loads(pickle.dumps(each)) is each for each in (socket.getaddrinfo, socket.socket.connect, os.execv)))
print(socket.getaddrinfo(b"other.test", b"443")[0][4][0], socket.getaddrinfo("other.test", 443)[0][4][0])`;
  const { out } = await run([PYTHON[0] ?? '', '-bb', '-c', script], {});
  expect(out).toBe(`True\n${PUBLIC_ADDRESS} ${PUBLIC_ADDRESS}\n`);
});

it('Python reports a host when it connects, and not when it only resolves the name', async () => {
  const script = `import asyncio, httpx, socket
socket.getaddrinfo("api.elevenlabs.io", 443)
asyncio.run(httpx.AsyncClient().get("https://other.test/a"))`;
  const { bypasses, otherHosts } = await run([PYTHON[0] ?? '', '-c', script], { SSL_CERT_FILE: '$CA' });
  expect([...bypasses, ...otherHosts].map(({ host }) => host)).toEqual(['other.test']);
});

it('captures HTTPS to the IP address of an upstream, but not to another host at that address', async () => {
  const url = `https://${PUBLIC_ADDRESS}/crm`;
  const python = `import asyncio, httpx
for url in ("https://other.test/a", "${url}"): print(httpx.get(url).text, asyncio.run(httpx.AsyncClient().get(url)).text)`;
  const script = `"$0" -c '${python}'; "$1" "$2" 'get ${url}'; curl -sS ${url}`;
  const { out, counted } = await run(
    ['sh', '-c', script, PYTHON[0] ?? '', ...NODE],
    { SSL_CERT_FILE: '$CA' },
    ['--upstream', `crm=${url}`],
  );
  expect([out, counted]).toEqual(['echo /a echo /a\necho /crm echo /crm\n["200 echo /crm"]echo /crm', 4]);
});

it("a provider's host in NO_PROXY is governed, and still bypasses the user's proxy", async () => {
  const env = {
    SSL_CERT_FILE: '$CA',
    HTTPS_PROXY: '$PROXY',
    NO_PROXY: '.corp, API.openai.com,.openai.azure.com',
  };
  const { out, err, counted, seen } = await run(['sh', '-c', `printenv no_proxy; ${CURL}`], env);
  expect([counted, seen]).toEqual([1, ['POST api.openai.com/v1/chat/completions']]);
  expect(out).toMatch(/^\.corp,127/);
  expect(err).not.toContain('NO_PROXY');
});

/** Calls OpenAI at each address, which is a Python expression. */
const callAt = (...addresses: string[]): string[] => [
  'python3',
  '-c',
  `import http.client, socket
host = "api.openai.com"
for address in [${addresses.join()}]:
    connection = http.client.HTTPSConnection(host)
    connection._create_connection = lambda *_: socket.create_connection((address, 443))
    connection.request("POST", "/v1/chat/completions", '${BODY}', {"content-type": "application/json"})
    connection.getresponse().read()
other = http.client.HTTPSConnection("other.test")
other._create_connection = lambda *_: socket.create_connection((socket.gethostbyname("other.test"), 443))
other.request("GET", "/a")
print(other.getresponse().read().decode())`,
];

it('captures a Python program that looks a name up first, but not another host at that address', async () => {
  const lookups = ['gethostbyname(host)', 'gethostbyname_ex(host)[2][0]', 'getaddrinfo(host, None)[0][4][0]'];
  const ended = await run(callAt(...lookups.map((each) => `socket.${each}`)), { SSL_CERT_FILE: '$CA' });
  expect(ended).toMatchObject({
    served: 3,
    counted: 3,
    bypasses: [],
    out: expect.stringContaining('echo /a'),
  });
});

it("reports a Python program that has a provider's address from elsewhere", async () => {
  const { bypasses } = await run(callAt(`"${PUBLIC_ADDRESS}"`), { SSL_CERT_FILE: '$CA' });
  expect(bypasses).toContainEqual(
    expect.objectContaining({ host: 'api.openai.com', hint: expect.stringContaining('IP address') }),
  );
});

it('curl --resolve applies to other hosts, and is reported for a captured one, which stays governed', async () => {
  const script = `curl -s --resolve other.test:443:127.0.0.9 https://other.test/a; echo $?
    curl -sk --resolve '+unlisted.test:443:${PUBLIC_ADDRESS}' https://unlisted.test/a >/dev/null; echo $?
    for host in API.openai.com '*'; do ${CURL} --resolve "$host:443:127.0.0.9" >/dev/null; done`;
  const { out, err, counted } = await run(['sh', '-c', script], { SSL_CERT_FILE: '$CA' });
  expect([out, err.match(/curl ignores --resolve/g)?.length, counted]).toEqual(['7\n0\n', 2, 2]);
});
