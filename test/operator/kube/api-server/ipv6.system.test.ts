// Operator and sidecar processes that reach each other and the provider over IPv6 only.

import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:https';
import { checkServerIdentity } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { findFreePorts } from '../../../../examples/processes/free-port.ts';
import { listen } from '../../../../lib/runtime/listen.ts';
import type { Pod } from '../../../../operator/inject/pod.ts';
import { TOKEN_AUDIENCE } from '../../../../operator/inject/sidecar-container.ts';
import { createAuthority, issue } from '../../../../operator/kube/certificates/certificate-authority.ts';
import { createCertificate } from '../../../certificate.ts';
import { find, render } from '../../../chart/chart.ts';
import { type Running, startFlyball } from '../../../cli/flyball.ts';
import { logLines } from '../../../cli/log-lines.ts';
import { createFolder } from '../../../folder.ts';
import { sendCall } from '../../../send-call.ts';
import { environmentOf } from '../../inject/kubelet.ts';
import { type Etcd, startEtcd } from '../../store/etcd.ts';
import { type ApiServer, startApiServer, untilCrdsEstablished } from './api-server.ts';
import { WEBHOOKS, webhooksAt } from './webhooks.ts';

const CRDS = fileURLToPath(new URL('../../../../crds/', import.meta.url));
const PATIENT = { timeout: 120_000, interval: 200 };
const LIMIT = 6;
const DUAL_STACK = ['--service-cluster-ip-range', '10.96.0.0/24,fd00:96::/112'];

it.each(['fd00:10:244::5', '2001:db8::', '2001:db8:0:1:1:1:1:1', '2001:0:0:1::1', '::1'])(
  'a certificate for %s is valid only for that address',
  async (address) => {
    const authority = await createAuthority(60_000, Date.now());
    const { cert } = await issue(authority, { names: [address], lastsMs: 60_000 }, Date.now());
    const peer = new X509Certificate(cert).toLegacyObject();
    expect(checkServerIdentity(address, peer)).toBeUndefined();
    expect(checkServerIdentity('fd00::2', peer)).toBeInstanceOf(Error);
  },
);

describe('on IPv6', { timeout: 480_000 }, () => {
  const folder = createFolder();
  const running: Running[] = [];
  let server: ApiServer;
  let etcd: Etcd;
  let provider: Server;
  let providerUrl: string;
  let received = 0;
  let operators: readonly OperatorPorts[];

  type OperatorPorts = Readonly<Record<'control' | 'health' | 'webhook' | 'page', number>>;

  async function ask(method: 'GET' | 'POST', path: string, body?: object) {
    const answer = await server.call({ method, path, body });
    if (answer.status >= 300) throw new Error(String(answer.body.message));
    return answer.body;
  }

  const statusOf = (url: string): Promise<number> =>
    fetch(url).then(
      ({ status }) => status,
      () => 0,
    );

  /** Starts an operator with the chart's variables, which write `$(POD_IP):PORT` without IPv6 brackets. */
  function startOperator(ports: OperatorPorts, first: OperatorPorts): Promise<string> {
    const env = {
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      FLYBALL_REPLICA: `operator-${ports.control}`,
      FLYBALL_ADVERTISE: `::1:${ports.control}`,
      FLYBALL_LISTEN: `[::1]:${ports.control}`,
      FLYBALL_HEALTH: `[::1]:${ports.health}`,
      FLYBALL_WEBHOOK: `[::1]:${ports.webhook}`,
      FLYBALL_PAGE_LISTEN: `[::1]:${ports.page}`,
      FLYBALL_ETCD: etcd.url.origin,
      FLYBALL_SIDECAR_IMAGE: 'flyball:1',
      FLYBALL_SIDECAR_CONTROL: `https://[::1]:${first.control}`,
    };
    const access = [
      '--kube-api',
      server.url,
      '--kube-ca',
      server.caFile,
      '--kube-token',
      folder.pathOf('token'),
    ];
    const operator = startFlyball(['operator', ...access], { env });
    running.push(operator);
    return operator.said(`listening for sidecars on [::1]:${ports.control}`);
  }

  /** Creates a pod, and starts its sidecar as kubelet would. Resolves to the base URL of its agent. */
  async function startPod(name: string): Promise<string> {
    const [port, health, proxy] = await findFreePorts(3);
    const env = [
      { name: 'OPENAI_BASE_URL', value: `${providerUrl}/v1` },
      // Nothing listens on this proxy port.
      { name: 'HTTPS_PROXY', value: `http://[::1]:${proxy}` },
      { name: 'NO_PROXY', value: name === 'a' ? '::1' : 'fd00::/8,::/120' },
    ];
    const spec = { containers: [{ name: 'agent', image: 'agent', env }] };
    const pod = await ask('POST', '/api/v1/namespaces/agents/pods', { metadata: { name }, spec });
    await writeIdentity(name, String(mapOf(pod.metadata).uid));
    const { initContainers, containers } = (pod as Pod).spec;
    const [sidecar, agent] = [...(initContainers ?? []), ...containers].map((each) =>
      environmentOf(each, {}),
    );
    const own = {
      FLYBALL_POD: name,
      FLYBALL_NAMESPACE: 'agents',
      FLYBALL_POD_STATE: folder.pathOf(`state-${name}`),
      FLYBALL_CONTROL_CA: folder.pathOf(`ca-${name}`),
      FLYBALL_CONTROL_TOKEN: folder.pathOf(`token-${name}`),
      FLYBALL_PORT: `${port}`,
      FLYBALL_GRPC_PORT: '0',
      FLYBALL_HEALTH_PORT: `${health}`,
      NODE_EXTRA_CA_CERTS: folder.pathOf('provider.pem'),
    };
    running.push(startFlyball(['serve'], { env: { ...sidecar, ...own } }));
    const checks = () => fetch(`http://[::1]:${health}/readyz`).then((answer) => answer.text(), String);
    await expect.poll(checks, PATIENT).toMatch(/^(?:.*"ok":true.*\n)+$/);
    return String(agent?.OPENAI_BASE_URL).replace(':15580', `:${port}`).replace('$(FLYBALL_RUN)', name);
  }

  async function writeIdentity(name: string, uid: string): Promise<void> {
    const spec = {
      audiences: [TOKEN_AUDIENCE],
      boundObjectRef: { kind: 'Pod', apiVersion: 'v1', name, uid },
    };
    const { status } = await ask('POST', '/api/v1/namespaces/agents/serviceaccounts/default/token', { spec });
    folder.write(`token-${name}`, String(mapOf(status).token));
    const bundle = () => ask('GET', '/api/v1/namespaces/flyball/configmaps/flyball-ca');
    await expect.poll(bundle, PATIENT).toHaveProperty('data');
    folder.write(`ca-${name}`, String(mapOf((await bundle()).data)['ca.crt']));
  }

  async function startProvider(): Promise<void> {
    const { certFile, keyFile } = await createCertificate(folder, 'provider', 'IP:::1');
    provider = createServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, (_, response) => {
      received++;
      response.setHeader('content-type', 'application/json').end('{"choices":[]}');
    });
    providerUrl = `https://[::1]:${await listen(provider, '::1', 0)}`;
  }

  beforeAll(async () => {
    [server, etcd] = await Promise.all([startApiServer(DUAL_STACK), startEtcd(), startProvider()]);
    folder.write('token', server.token);
    server.kubectl('apply', '--server-side', '-f', CRDS);
    await untilCrdsEstablished(server);
    for (const name of ['flyball', 'agents'])
      await ask('POST', '/api/v1/namespaces', {
        metadata: { name, labels: { 'flyball.dev/inject': 'enabled' } },
      });
    await ask('POST', '/api/v1/namespaces/agents/serviceaccounts', { metadata: { name: 'default' } });
    await ask('POST', '/apis/rbac.authorization.k8s.io/v1/clusterroles', { metadata: { name: 'flyball' } });
    const limits = [
      {
        name: 'calls',
        unit: 'Requests',
        rates: [{ limit: LIMIT, window: '744h' }],
        onLimit: { action: 'Deny' },
      },
    ];
    await ask('POST', '/apis/flyball.dev/v1alpha1/namespaces/agents/ratelimitpolicies', {
      apiVersion: 'flyball.dev/v1alpha1',
      kind: 'RateLimitPolicy',
      metadata: { name: 'calls' },
      spec: { limits },
    });
    const free = [...(await findFreePorts(8, '::1'))];
    const take = (): number => free.pop() ?? 0;
    const portsOf = (): OperatorPorts => ({ control: take(), health: take(), webhook: take(), page: take() });
    const [first, second] = [portsOf(), portsOf()];
    operators = [first, second];
    await ask('POST', WEBHOOKS, webhooksAt({ host: '::1', port: first.webhook }));
    await Promise.all(operators.map((ports) => startOperator(ports, first)));
  }, 480_000);

  afterAll(async () => {
    for (const each of running) each.process.kill('SIGKILL');
    await Promise.all(running.map(({ finished }) => finished));
    provider?.close();
    await Promise.all([server?.stop(), etcd?.stop()]);
    folder.remove();
  });

  it("the chart's Service has both an IPv4 and an IPv6 address", async () => {
    const service = { ...find(render(), 'Service', 'limits'), metadata: { name: 'limits' } };
    const { spec } = await ask('POST', '/api/v1/namespaces/flyball/services', service);
    expect(spec).toMatchObject({ ipFamilies: ['IPv4', 'IPv6'] });
  });

  it('flyball control prints a reachable metrics address', async () => {
    const policies = createFolder();
    const where = ['--listen', '[::1]:0', '--health', '[::1]:0', '--page-port', 'off'];
    const own = await startEtcd();
    const control = startFlyball([
      'control',
      '--policies',
      policies.path,
      '--etcd',
      own.url.origin,
      ...where,
    ]);
    onTestFinished(async () => {
      control.process.kill('SIGKILL');
      await own.stop();
      policies.remove();
    });
    const [url = ''] = /http:\S+\/metrics/.exec(await control.said('/metrics')) ?? [];
    expect(await statusOf(url), url).toBe(200);
  });

  it('operators serve probes, scrapes, CLI commands and the web UI', async () => {
    for (const { health, page } of operators)
      for (const path of [`${health}/readyz`, `${health}/metrics`, `${health}/v1/control`, `${page}/`])
        await expect.poll(() => statusOf(`http://[::1]:${path}`), { ...PATIENT, message: path }).toBe(200);
  });

  it('pods get sidecars, which find every replica and share one limit', async () => {
    const urls = await Promise.all(['a', 'b'].map(startPod));
    for (const { health } of operators) {
      const view = () => fetch(`http://[::1]:${health}/v1/control`).then((answer) => answer.json());
      await expect.poll(view, PATIENT).toMatchObject({ sidecars: [{}, {}] });
    }
    const body = { model: 'gpt-5-mini', messages: [{ role: 'user', content: 'hello' }] };
    const call = async (url: string) => (await sendCall(`${url}/chat/completions`, body)).status;
    for (const url of urls) await expect.poll(() => call(url), PATIENT).toBe(200);
    const callAll = async () => [await Promise.all(urls.map(call)), received];
    await expect.poll(callAll, PATIENT).toEqual([[429, 429], LIMIT]);
  });

  it('every log line from startup to shutdown is JSON', async () => {
    for (const each of running.toReversed()) {
      each.process.kill();
      const { code, out, err } = await each.finished;
      expect([code, logLines(out + err).length > 0]).toEqual([0, true]);
    }
  });
});
