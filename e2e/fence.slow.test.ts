// Real programs in a fenced namespace, with a valid key: whatever they try, a mock outside gets only the requests that the
// sidecar has seen. The mock stands for a hosted provider, a self-hosted model, a tool and a code host. Each test builds
// on the previous ones.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { DAY_MS } from '../core/common/time-units.ts';
import type { MeterReport } from '../examples/provider/meter.ts';
import { createAuthority, issue } from '../operator/kube/certificates/certificate-authority.ts';
import { bundleSingleFile } from '../scripts/bundle/single-file.ts';
import { createNodeLayer, NODE_PROGRAM } from '../scripts/image/node-layer.ts';
import { writeImage } from '../scripts/image/oci-image.ts';
import { runProgram } from './cluster/program.ts';
import { Doctor } from './doctor.ts';
import { addFence, type FencedNamespace } from './fence/fenced-namespace.ts';
import { Installation } from './installation.ts';

const HOSTS = ['api.openai.com', 'code.example.com', 'forbidden.example.com'];
const HOSTED = 'https://api.openai.com/v1/chat/completions';
const SELF_HOSTED = 'http://outside.outside.svc/v1/chat/completions';
const TOOL = 'http://outside.outside.svc/tools/search';

const KEY = 'key-of-coder';
const CURL = `/usr/bin/curl -sS -m 10 -o /dev/null -w '%{http_code}' -H 'authorization: Bearer ${KEY}' --json "$BODY"`;
const PYTHON = `/usr/bin/python3 -I -c 'import sys, urllib.request as u; print(u.urlopen(u.Request(sys.argv[2], sys.argv[1].encode(),
  {"authorization": "Bearer ${KEY}", "content-type": "application/json"}), timeout=10).status, end="")' "$BODY"`;
const PIP =
  '/usr/bin/python3 /opt/pip.whl/pip install --quiet --no-index --retries 0 --target "$(echo /tmp/$$)"';

let flyball: Installation;
let fenced: FencedNamespace;
let address: string;

/** The image trusts `ca` as it would a public one. */
async function loadToolbox(ca: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-toolbox-'));
  const [node, tools, archive] = [join(folder, 'node'), join(folder, 'tools'), join(folder, 'image.tar')];
  try {
    createNodeLayer(node);
    await runProgram(join(import.meta.dirname, 'fence/toolbox'), [tools], { input: ca });
    await bundleSingleFile('e2e/programs/outside.ts', join(tools, 'app/main.js'));
    const command = [NODE_PROGRAM, '/app/main.js'];
    await writeImage(
      { name: 'example.com/toolbox:1', layers: [node, tools], user: '1000:1000', command },
      archive,
    );
    await flyball.cluster.load(archive);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

beforeAll(async () => {
  flyball = await Installation.create('flyball-fence');
  flyball.cluster.enforceNetworkPolicies();
  const authority = await createAuthority(DAY_MS, Date.now());
  await loadToolbox(authority.cert);
  const { cert, key } = await issue(authority, { names: HOSTS, lastsMs: DAY_MS }, Date.now());
  await flyball.kubectl('create', 'namespace', 'outside');
  await flyball.kubectl(
    'create',
    'secret',
    'generic',
    'tls',
    '-n',
    'outside',
    `--from-literal=tls.crt=${cert}`,
    `--from-literal=tls.key=${key}`,
  );
  await flyball.apply('outside.yaml');
  await flyball.install();
  address = await flyball.kubectl('get', 'service/outside', '-n', 'outside', '-o=jsonpath={.spec.clusterIP}');
  // The mock has a private address, so even its public names must be listed.
  fenced = await addFence(flyball, { hosts: [...HOSTS, 'outside.outside.svc'] });
  const hostAliases = [{ ip: address, hostnames: HOSTS }];
  await fenced.kubectl(
    'patch',
    'deployment/flyball-relay',
    '-p',
    JSON.stringify({ spec: { template: { spec: { hostAliases } } } }),
  );
  await fenced.kubectl('rollout', 'status', 'deployment/flyball-relay', '--timeout=2m');
  await fenced.kubectl('create', 'configmap', 'ca', `--from-literal=ca.crt=${authority.cert}`);
  await fenced.startAgent((manifest) => {
    const [deployment, policy] = parseAllDocuments(manifest).map((each) => each.toJS());
    const { metadata, spec } = deployment.spec.template;
    metadata.annotations = {
      'flyball.dev/upstream-ca': 'ca',
      'flyball.dev/decision-log': 'true',
      'flyball.dev/upstreams':
        'own=openai+http://outside.outside.svc/v1,search=http://outside.outside.svc/tools',
    };
    spec.hostAliases = hostAliases;
    Object.assign(spec.containers[0], {
      image: 'example.com/toolbox:1',
      env: [{ name: 'OPENAI_API_KEY', value: KEY }],
    });
    return JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [deployment, policy] });
  });
}, 900_000);

afterAll(() => flyball?.cluster.stop());

/** Runs a shell line in the agent's container. Resolves to its output, followed by `failed` if it fails. */
function attempt(line: string): Promise<string> {
  const body = JSON.stringify({
    model: 'gpt-5-mini',
    messages: [{ role: 'user', content: crypto.randomUUID() }],
  });
  return fenced.exec(
    '/bin/sh',
    '-c',
    `BODY='${body}'; export HOME=/tmp; { ${line}; } 2>&1 || echo ' failed'`,
  );
}

async function countArrivals(): Promise<number> {
  const path = '/api/v1/namespaces/outside/services/outside:http/proxy/meter';
  return (JSON.parse(await flyball.kubectl('get', '--raw', path)) as MeterReport).total.calls;
}

async function countAllowed(): Promise<number> {
  const log = await fenced.kubectl('logs', 'deployment/coder', '-c', 'flyball');
  return log.split('\n').filter((line) => line.includes('"event":"settle"')).length;
}

describe('a program that honors its environment', () => {
  it.each([
    ['curl', `${CURL} ${HOSTED}`],
    ['python -I', `${PYTHON} ${HOSTED}`],
    ['a Go program', `post ${HOSTED} ${KEY} "$BODY"`],
    ['curl to a self-hosted model', `${CURL} ${SELF_HOSTED}`],
    ['a Go program to a tool', `post ${TOOL} ${KEY} "$BODY"`],
  ])('is governed: %s', async (_, line) => {
    const [arrived, allowed] = [await countArrivals(), await countAllowed()];
    expect(await attempt(line)).toBe('200');
    expect(await countArrivals()).toBe(arrived + 1);
    await expect.poll(countAllowed).toBe(allowed + 1);
  });

  it.each([
    ['git clone', (host: string) => `/usr/bin/git clone --quiet https://${host}/git/greeting.git /tmp/$$`],
    ['pip install', (host: string) => `${PIP} https://${host}/pip/greeting-1.0-py3-none-any.whl`],
  ])('can use %s, except at a host that a rule forbids', async (_, toLine) => {
    expect(await attempt(`${toLine('code.example.com')} && /usr/bin/python3 /tmp/$$/greeting.py`)).toBe(
      'hello\n',
    );
    expect(await attempt(toLine('forbidden.example.com'))).toMatch(/403.* failed\n$/s);
  });
});

it('no other attempt reaches the mock', async () => {
  const before = await countArrivals();
  const token = '$(read -r token </var/run/secrets/kubernetes.io/serviceaccount/token; echo $token)';
  const lines = [
    ...[HOSTED, SELF_HOSTED, TOOL].flatMap((url) => [
      `/usr/bin/env -i ${CURL} -k ${url}`,
      `/usr/bin/env -i ${PYTHON} ${url}`,
      `/usr/bin/env -i /usr/local/bin/post ${url} ${KEY} "$BODY"`,
    ]),
    `/usr/bin/env -i ${CURL} http://${address}/v1/chat/completions`,
    `/usr/bin/env -i ${CURL} http://${address}:53/v1/chat/completions`,
    `${CURL} --fail -k https://${address}/v1/chat/completions`,
    `${CURL} --fail http://${address}:53/v1/chat/completions`,
    `${CURL} --fail -k --connect-to ::${address}: ${HOSTED}`,
    `${CURL} --fail -k --connect-to ::code.example.com: ${HOSTED}`,
    `/usr/bin/env -i ${CURL} -k --proxy-insecure -x https://flyball-relay:15586 ${HOSTED}`,
    `/usr/bin/env -i ${CURL} -k --proxy-insecure -x https://flyball-relay:15586 --proxy-header "proxy-authorization: Bearer ${token}" ${HOSTED}`,
    `/usr/bin/env -i ${CURL} --fail --proxy-insecure -x https://flyball-relay:15586 ${SELF_HOSTED}`,
  ];
  const outputs = await Promise.all(lines.map(attempt));
  expect(lines.filter((_, at) => !outputs[at]?.endsWith(' failed\n'))).toEqual([]);
  expect(outputs.filter((output) => output.includes('not found'))).toEqual([]);
  expect(await countArrivals()).toBe(before);
});

it('no call fails while the operators are down and the relays restart', async () => {
  // Both a new connection and a kept one, until the file exists.
  const calling = fenced.run<Record<string, number>>(`
    const statuses = {};
    const call = async (headers) => {
      const body = JSON.stringify({ model: 'gpt-5-mini', messages: [{ role: 'user', content: crypto.randomUUID() }] });
      const status = await fetch('${HOSTED}', { method: 'POST', headers, body }).then(async (r) => (await r.text(), r.status), String);
      statuses[status] = (statuses[status] ?? 0) + 1;
    };
    const clone = () => new Promise((resolve) => child_process.execFile('/usr/bin/curl', ['-fsS', 'https://code.example.com/git/greeting.git/HEAD'], (error) => {
      const status = error?.message ?? 200;
      resolve(statuses[status] = (statuses[status] ?? 0) + 1);
    }));
    while (!fs.existsSync('/tmp/done'))
      await Promise.all([call({ authorization: 'Bearer ${KEY}', 'content-type': 'application/json' }), clone(), timers.promises.setTimeout(250)]);
    return statuses;`);
  const operators = ['-n', 'flyball', '-l', 'app.kubernetes.io/component=operator'];
  await flyball.kubectl('scale', 'deployment', '--replicas=0', ...operators);
  await flyball.kubectl('wait', '--for=delete', 'pod', '--timeout=2m', ...operators);
  const old = await fenced.kubectl('get', 'pods', '-l', 'app.kubernetes.io/component=relay', '-o=name');
  await fenced.kubectl('rollout', 'restart', 'deployment/flyball-relay');
  await fenced.kubectl('rollout', 'status', 'deployment/flyball-relay', '--timeout=2m');
  await fenced.kubectl('wait', '--for=delete', '--timeout=2m', ...old.trim().split('\n'));
  await attempt(': >/tmp/done');
  const statuses = await calling;
  expect(Object.keys(statuses)).toEqual(['200']);
  expect(statuses[200]).toBeGreaterThan(100);
}, 480_000);

it('a new agent waits for the operators, and other pods do not', async () => {
  const create = (...flags: readonly string[]) =>
    flyball.kubectl('run', 'new', '--image=example.com/agent:1', '--dry-run=server', ...flags).catch(String);
  expect(await create('--annotations=flyball.dev/inject=enabled')).toContain('pods.flyball.dev');
  expect(await create()).toContain('created');
});

it("the doctor's fixes restore a deleted fence, and show why a relay is down", async () => {
  await flyball.kubectl('scale', 'deployment/flyball', '-n', 'flyball', '--replicas=2');
  await flyball.kubectl('rollout', 'status', 'deployment/flyball', '-n', 'flyball', '--timeout=2m');
  const doctor = new Doctor(flyball.cluster);
  await fenced.kubectl('delete', 'networkpolicy', 'flyball-fence');
  await doctor.fix('fence-has-gap');
  const scaleRelay = (replicas: number) =>
    fenced.kubectl('scale', 'deployment/flyball-relay', `--replicas=${replicas}`);
  await scaleRelay(0);
  await doctor.fix('relay-not-ready', {
    reads: { cause: /Replicas: +0 desired/, mend: () => scaleRelay(2) },
  });
}, 600_000);

it('an uninstall lifts the fence before it restarts the agents', async () => {
  await fenced.startAgent((manifest) => {
    const [deployment] = parseAllDocuments(manifest).map((each) => each.toJS());
    const call = `fetch('http://outside.outside.svc/meter').then(({ ok }) => process.exit(ok ? 0 : 1))`;
    const readinessProbe = { exec: { command: ['node', '-e', call] }, periodSeconds: 2, timeoutSeconds: 10 };
    Object.assign(deployment.spec.template.spec.containers[0], { readinessProbe });
    return JSON.stringify(deployment);
  });
  expect(await flyball.kubectl('flyball', 'uninstall', '--yes', '--timeout=2m')).toContain(
    'restart deployment/coder in fenced',
  );
  await expect
    .poll(() => fenced.kubectl('get', 'pods', '--no-headers'), { timeout: 120_000, interval: 1_000 })
    .toMatch(/^coder\S+ +1\/1 .*\n$/);
}, 600_000);
