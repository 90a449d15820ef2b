// Tests private CAs, provider keys stored only in the sidecar, prices and the decision log, in a namespace that
// enforces injection. Each test builds on the previous ones. The "protocols in pods" tests, and the last one,
// share only the cluster.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Doctor } from './doctor.ts';
import { Installation } from './installation.ts';

const PATIENCE = { timeout: 120_000, interval: 500 };
const STEP_MS = 300_000;
const [FIRST_KEY, SECOND_KEY] = ['sk-first-of-the-sidecar', 'sk-second-of-the-sidecar'];
const DEAR = { inputPerMTok: '900000', outputPerMTok: '900000' };

let flyball: Installation;
const folder = mkdtempSync(join(tmpdir(), 'flyball-keys-'));
const at = (name: string): string => join(folder, name);

/** Writes the user's local files: keys, prices, and the CA that signed the provider's certificate. */
function writeFiles(): void {
  writeFileSync(at('first'), `${FIRST_KEY}\n`);
  writeFileSync(at('second'), SECOND_KEY);
  const prices = { extends: 'built-in', date: '2026-12-24', models: { 'gpt-5-mini*': DEAR } };
  writeFileSync(at('prices.json'), JSON.stringify(prices, undefined, 2));
  const signed = '-CA ca.crt -CAkey ca.key -addext subjectAltName=DNS:private.models.svc,DNS:api.openai.com';
  for (const [name, more] of [
    ['ca', '-days 2'],
    ['tls', `-days 1 ${signed}`],
  ]) {
    const words = `req -x509 -newkey rsa:2048 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.crt ${more}`;
    execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'ignore' });
  }
}

beforeAll(async () => {
  flyball = await Installation.create('flyball-keys', {
    'example.com/private-models:1': 'e2e/programs/private-models.ts',
    'example.com/protocols:1': 'test/pods/main.ts',
  });
  await flyball.install('replicas=1', 'networkPolicy.enabled=true');
  writeFiles();
  await flyball.kubectl(
    'create',
    'secret',
    'tls',
    'private',
    '-n',
    'models',
    `--cert=${at('tls.crt')}`,
    `--key=${at('tls.key')}`,
  );
  await flyball.kubectl('create', 'namespace', 'agents');
  await flyball.follow('docs/kubernetes/sidecars.md#sidecar-injection');
  await flyball.follow('docs/kubernetes/security.md#require-a-sidecar-in-every-pod');
  await inAgents('create', 'configmap', 'own-ca', `--from-file=ca.crt=${at('ca.crt')}`);
  // Until the API server reaches the webhook, the namespace rejects all pods.
  await vi.waitFor(() => flyball.apply('private-models.yaml'), PATIENCE);
  await flyball.kubectl('wait', '--for=condition=Ready', 'pod/private', '-n', 'models', '--timeout=2m');
  await inAgents('wait', '--for=condition=Ready', 'pod/early', '--timeout=2m');
  await inAgents('rollout', 'status', 'deployment/code-review', '--timeout=2m');
}, 900_000);

afterAll(async () => {
  await flyball?.cluster.stop();
  rmSync(folder, { recursive: true });
});

function inAgents(...words: readonly string[]): Promise<string> {
  return flyball.kubectl('-n', 'agents', ...words);
}

/** The newest pod of the Deployment. */
async function reviewer(): Promise<string> {
  const newest = ['--sort-by=.metadata.creationTimestamp', '-o', 'jsonpath={.items[-1].metadata.name}'];
  return inAgents('get', 'pods', '-l', 'app=code-review', ...newest);
}

function exec(pod: string, ...command: readonly string[]): Promise<string> {
  return inAgents('exec', pod, '-c', 'agent', '--', ...command);
}

/** Resolves to `served` or the SDK's error. */
async function call(pod: string, provider: string): Promise<string> {
  return (await exec(pod, 'node', '/app/main.js', 'call', provider)).trim();
}

/** Like `call`, from an agent with a hard-coded provider address. */
async function callPast(pod: string): Promise<string> {
  const words = ['/app/main.js', 'call', 'openai', 'https://private.models.svc/v1'];
  const script = `
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: '/opt/ca/ca.crt' };
    require('child_process').execFileSync(process.execPath, ${JSON.stringify(words)}, { env, stdio: 'inherit' });`;
  return (await exec(pod, 'node', '-e', script)).trim();
}

/** Kubelet renews the volumes of a pod within a minute or two, or as soon as the pod changes. */
async function callAfterRenewal(pod: string, provider: string): Promise<string> {
  await inAgents('annotate', 'pod', pod, '--overwrite', `renewed=${Date.now()}`);
  return call(pod, provider);
}

/** The key of the latest call that has reached the provider. */
async function latestKey(): Promise<string> {
  const script = `
    const options = { ca: process.argv[1], servername: 'private.models.svc' };
    require('https').get('https://127.0.0.1/meter', options, (response) => response.pipe(process.stdout));`;
  const ca = readFileSync(at('ca.crt'), 'utf8');
  const meter = await flyball.kubectl(
    'exec',
    '-n',
    'models',
    'private',
    '--',
    'node',
    '-e',
    script,
    '--',
    ca,
  );
  return JSON.parse(meter).arrivals.at(-1).account;
}

describe('protocols in pods', { timeout: STEP_MS }, () => {
  const inTeam = (...words: readonly string[]): Promise<string> => flyball.kubectl('-n', 'team', ...words);
  const run = (agent: string, ...words: readonly string[]): Promise<string> =>
    inTeam('exec', `deployment/${agent}`, '-c', 'agent', '--', 'node', '/app/main.js', ...words);
  const callsOf = async (key: string): Promise<number> => (await flyball.meter()).accounts[key]?.calls ?? 0;
  const servedBy = async (mock: string): Promise<unknown> => {
    const served = '/api/v1/namespaces/models/services/mocks:8000/proxy/';
    return JSON.parse(await flyball.kubectl('get', '--raw', served))[mock];
  };

  /** Retries until the call succeeds, because the budget's owner may not be reachable at first. */
  const callOnce = (agent: string, kind: string): Promise<void> =>
    expect.poll(() => run(agent, 'call', kind, '1'), PATIENCE).toBe('served');
  const callUntilDenied = (agent: string, kind: string, limit: string): Promise<void> =>
    expect
      .poll(() => run(agent, 'call', kind, '20'), PATIENCE)
      .toMatch(new RegExp(`Budget used up .*${limit}`));

  beforeAll(async () => {
    // The API server may not reach the webhook yet.
    await vi.waitFor(() => flyball.apply('protocols.yaml'), PATIENCE);
    await flyball.kubectl('rollout', 'status', 'deployment', '-n', 'models', '--timeout=4m');
    await inTeam('rollout', 'status', 'deployment', '--timeout=4m');
    await inTeam('wait', '--for=condition=Enforced', 'frlp', '--all', '--timeout=2m');
    // A Service starts routing shortly after its pod is ready. Wait for that, because a failed call may still be
    // charged.
    const reach = 'fetch("http://mocks.models.svc:8000/").then(() => process.exit())';
    await vi.waitFor(
      () => inTeam('exec', 'deployment/planner', '-c', 'agent', '--', 'node', '-e', reach),
      PATIENCE,
    );
  }, 900_000);

  afterAll(() => flyball.kubectl('delete', 'namespace', 'team', '--wait=false', '--ignore-not-found'));

  it("an agent called over A2A can spend only the remainder of its caller's budget", async () => {
    await callOnce('planner', 'openai');
    await expect
      .poll(() => run('planner', 'ask'), PATIENCE)
      .toMatch(/Budget used up .*each-session.*an agent that delegated the work to this one/);
    await callUntilDenied('planner', 'openai', 'each-session');
    expect([await callsOf('key-of-planner'), await callsOf('key-of-researcher')]).toEqual([1, 4]);
    await callOnce('researcher', 'openai');
  });

  it('Bedrock calls are signed with keys from a Secret and limited by a budget that two pods share', async () => {
    // A sidecar without the keys would search for other credentials, and eventually query the metadata service.
    for (const agent of ['planner', 'worker']) {
      const inSidecar = ['exec', `deployment/${agent}`, '-c', 'flyball', '--', 'node', '-p'];
      const values = await inTeam(...inSidecar, 'Object.values(process.env).join()');
      expect(values.split(/[,\n]/)).toEqual(expect.arrayContaining(['AKIDAGENT', 'secret-of-the-agent']));
    }
    await callOnce('planner', 'bedrock');
    await callUntilDenied('worker', 'bedrock', 'of-bedrock');
    await callUntilDenied('planner', 'bedrock', 'of-bedrock');
    expect(await servedBy('bedrock')).toEqual(['AKIDAGENT', 'AKIDAGENT', 'AKIDAGENT']);
  });

  it('Responses API calls over WebSocket are limited', async () => {
    await callUntilDenied('worker', 'websocket', 'of-websocket');
    expect(await servedBy('websocket')).toEqual(['response.create', 'response.create']);
  });

  it('plain HTTP through the forward proxy is limited', async () => {
    await callUntilDenied('worker', 'http', 'of-host');
    expect((await flyball.meter()).paths['/tools/search']?.calls).toBe(2);
  });

  it('Ollama calls are routed to the sidecar by environment variable and limited', async () => {
    await callUntilDenied('worker', 'ollama', 'of-ollama');
    expect(await servedBy('ollama')).toEqual(['/ollama/api/chat', '/ollama/api/chat']);
  });
});

it('captured calls to a hard-coded URL are counted and denied, even after a sidecar restart', async () => {
  const inCaptured = (...words: readonly string[]) => flyball.kubectl('-n', 'captured', ...words);
  const address = await flyball.kubectl(
    'get',
    'svc/private',
    '-n',
    'models',
    '-o=jsonpath={.spec.clusterIP}',
  );
  await flyball.apply('captured.yaml', (text) =>
    text
      .replace('PROVIDER_ADDRESS', address)
      .replace('CA_TEXT', JSON.stringify(readFileSync(at('ca.crt'), 'utf8'))),
  );
  await inCaptured('wait', '--for=condition=Ready', 'pod/fixed', '--timeout=2m');
  await inCaptured('wait', '--for=condition=Enforced', 'frlp/fixed', '--timeout=2m');
  const inside = (container: string, script: string) =>
    inCaptured('exec', 'fixed', '-c', container, '--', 'node', '-e', script);
  const ask = (model: string): Promise<string> =>
    inside(
      'agent',
      `fetch('http://127.0.0.1:8000/${model}').then((answer) => answer.text()).then(console.log)`,
    );
  expect(await inCaptured('logs', 'fixed', '-c', 'first')).toBe('own option, hooked\n');
  // The provider rejects placeholder keys, so every 200 proves that the call went through the sidecar.
  await expect.poll(() => ask('gpt-4o-mini'), PATIENCE).toMatch(/^200 /);
  await expect.poll(() => ask('gpt-5-mini'), PATIENCE).toMatch(/^200 /);
  expect(await ask('gpt-5-mini')).toMatch(/Budget used up .*one-call/);
  await inside('flyball', 'process.kill(1)').catch(String);
  const restarts = () => flyball.listRestarts('captured');
  await expect.poll(restarts, PATIENCE).toMatch(/^\S+ 1 0 0\n$/);
  await expect.poll(() => ask('gpt-4o-mini'), PATIENCE).toMatch(/^200 /);
  await expect.poll(() => ask('gpt-5-mini'), PATIENCE).toMatch(/Budget used up .*one-call/);
}, 600_000);

describe('a private CA', () => {
  it(
    "is inherited from the agent's environment variable and volume",
    async () => {
      await expect.poll(() => call('early', 'openai'), PATIENCE).toBe('served');
    },
    STEP_MS,
  );

  it(
    'causes a 502 with a suggested fix when the sidecar cannot read the CA file',
    async () => {
      expect(await call(await reviewer(), 'openai')).toMatch(
        /502 The upstream's certificate .* flyball\.dev\/upstream-ca/,
      );
      await flyball.follow('docs/kubernetes/sidecars.md#private-cas', { CA_FILE: at('ca.crt') });
      expect(await call(await reviewer(), 'openai')).toBe('served');
    },
    STEP_MS,
  );
});

describe('an API key stored in the sidecar', () => {
  it(
    'a pod is ready even if its Secret is missing, and its calls fail with instructions to create the Secret',
    async () => {
      expect(await call('early', 'anthropic')).toContain(
        'create the Secret llm-keys with the entry OPENAI_API_KEY',
      );
    },
    STEP_MS,
  );

  it(
    'a direct call to a hard-coded provider URL gets 401, while a call through the sidecar succeeds',
    async () => {
      expect(await callPast(await reviewer())).toBe('served');
      await flyball.follow('docs/kubernetes/security.md#give-the-key-to-the-sidecar', {
        KEY_FILE: at('first'),
      });
      const pod = await reviewer();
      expect(await callPast(pod)).toMatch(/^Error: 401 /);
      expect(await call(pod, 'openai')).toBe('served');
      expect(await latestKey()).toBe(FIRST_KEY);
      expect(await exec(pod, 'node', '-p', 'JSON.stringify(process.env)')).not.toContain('sk-');
    },
    STEP_MS,
  );

  it(
    'a Secret created later is picked up, including for the Anthropic and Gemini SDKs',
    async () => {
      await expect.poll(() => callAfterRenewal('early', 'anthropic'), PATIENCE).toBe('served');
      expect(await call('early', 'gemini')).toBe('served');
    },
    STEP_MS,
  );

  it(
    'a rotated key is used without a restart, and no key is logged',
    async () => {
      await flyball.follow('docs/kubernetes/security.md#rotate-a-key', { KEY_FILE: at('second') });
      await expect
        .poll(() => callAfterRenewal('early', 'anthropic').then(latestKey), PATIENCE)
        .toBe(SECOND_KEY);
      expect(await inAgents('get', 'pod', 'early', '-o', 'jsonpath={..restartCount}')).toBe('0 0');
      expect(await inAgents('logs', 'early', '-c', 'flyball')).not.toContain('sk-');
    },
    STEP_MS,
  );
});

describe('other sidecar settings', () => {
  it(
    'prices set in the chart reach a running sidecar, and a policy can be generated from its decision log',
    async () => {
      await flyball.follow('docs/kubernetes/sidecars.md#the-decision-log');
      const pod = await reviewer();
      await flyball.follow('docs/kubernetes/sidecars.md#prices-and-user-keys', {
        PRICES_FILE: at('prices.json'),
      });
      const dearestMicros = async (): Promise<number> => {
        await call(pod, 'openai');
        const log = await inAgents('logs', pod, '-c', 'flyball');
        return Math.max(...[...log.matchAll(/"costMicros":(\d+)/g)].map(([, micros]) => Number(micros)));
      };
      await expect.poll(dearestMicros, PATIENCE).toBeGreaterThan(1e6);
      const suggested = await flyball.follow(
        'docs/kubernetes/sidecars.md#suggest-limits-from-the-decision-log',
      );
      const applied = await flyball.cluster.run(
        'kubectl',
        ['apply', '--dry-run=server', '-f', '-'],
        suggested,
      );
      expect(applied).toMatch(/^ratelimitpolicy.* created/);
      expect(suggested).toContain('namespace: agents');
    },
    STEP_MS,
  );
});

it("a pod that cannot reach the control plane gets an event naming the missing rule, and the doctor's fix adds it", async () => {
  flyball.cluster.enforceNetworkPolicies();
  await flyball.apply('hidden.yaml');
  const events = [
    'get',
    'events',
    '-n',
    'claw',
    '--field-selector=reason=ControlPlaneHidden',
    '-o',
    'jsonpath={.items[*].message}',
  ];
  await expect
    .poll(() => flyball.kubectl(...events), { timeout: 120_000, interval: 1_000 })
    .toMatch(/NetworkPolicy claw blocks egress .* kubectl apply -f -/);
  await new Doctor(flyball.cluster).fix('control-plane-hidden');
  await flyball.kubectl('wait', '--for=condition=Ready', 'pod/claw', '-n', 'claw', '--timeout=120s');
}, 300_000);
