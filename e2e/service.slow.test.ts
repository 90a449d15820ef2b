// Follows docs/guides/service.md from an empty namespace, and then repeats its refund with LangGraph. Each test builds on the
// previous ones.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Installation } from './installation.ts';
import { scriptOf } from './manual.ts';
import { loadServiceImages, VALKEY_IMAGE } from './service/images.ts';

const GUIDE = 'docs/guides/service.md';
const PATIENCE = { timeout: 120_000 };
const STEP_MS = 600_000;
const SERVICES = '/api/v1/namespaces/support/services';

type View = { readonly id: string; readonly reply: string; readonly pending: boolean };

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-service');
  await loadServiceImages(flyball.cluster);
  await flyball.install();
  await flyball.follow(`${GUIDE}#send-verdicts-to-the-service`);
  await flyball.follow(`${GUIDE}#deploy-the-service`, {
    'kubectl rollout': `kubectl set image -n support deployment/dependencies conversations=${VALKEY_IMAGE}\nkubectl rollout`,
  });
}, 1_200_000);

afterAll(() => flyball?.cluster.stop());

const kubectl = (...words: readonly string[]): Promise<string> => flyball.kubectl('-n', 'support', ...words);
const get = async (path: string) => JSON.parse(await flyball.kubectl('get', '--raw', `${SERVICES}/${path}`));
const show = (id: string): Promise<View> => get(`support:80/proxy/conversations/${id}`);
const refunds = (): Promise<{ order: string }[]> => get('mocks:payments/proxy/');

/** Runs a script while `kubectl proxy` does. */
function withProxy(script: string, ...words: readonly string[]): Promise<string> {
  const proxy = `kubectl proxy >/dev/null 2>&1 & trap "kill $!; wait" EXIT
    until curl -s 127.0.0.1:8001/healthz >/dev/null; do sleep 0.1; done`;
  return flyball.cluster.run('sh', ['-ec', `${proxy}\n${script}`, 'sh', ...words]);
}

async function post(path: string, body: object): Promise<View & { readonly seconds: number }> {
  const url = `127.0.0.1:8001${SERVICES}/support:80/proxy${path}`;
  const output = await withProxy(`curl -s --json "$1" -w '\\n%{time_total}' "$2"`, JSON.stringify(body), url);
  const [view = '', seconds] = output.split('\n');
  return { ...JSON.parse(view), seconds: Number(seconds) };
}

async function ask(user: string, text: string): ReturnType<typeof post> {
  const { id } = await post('/conversations', { user, customer: 'acme' });
  return post(`/conversations/${id}`, { text });
}

async function replacePods(): Promise<void> {
  await kubectl('delete', 'pods', '-l', 'app=support', '--wait');
  await kubectl('rollout', 'status', 'deployment/support');
}

async function decide(order: string, button: string): Promise<void> {
  const [command = ''] = scriptOf(`${GUIDE}#approve-it`).split('\n');
  const main = new URL('service/approver/main.ts', import.meta.url).pathname;
  await flyball.cluster.run('sh', ['-c', `"$@" ${command}`, 'sh', process.execPath, main, order, button]);
}

/** Asks for two refunds, replaces both pods, and then allows one refund and denies the other. */
async function expectOneRefund(approved: string, denied: string): Promise<void> {
  const before = await refunds();
  // A pod's first call loads much of its framework.
  for (let at = 0; at < 6; at++) await ask('warm', 'Hello.');
  const first = await ask('cy', `Refund 600 for ${approved}.`);
  process.stdout.write(`the request returned after ${first.seconds} s\n`);
  expect(first.seconds).toBeLessThan(2);
  const second = await ask('bob', `Refund 700 for ${denied}.`);
  expect([first.pending, second.pending, await refunds()]).toEqual([true, true, before]);

  await replacePods();
  await decide(approved, 'Allow the tool call');
  await decide(denied, 'Deny');
  await expect.poll(() => show(first.id), PATIENCE).toMatchObject({ reply: 'The money is on its way.' });
  await expect
    .poll(async () => (await show(second.id)).reply, PATIENCE)
    .toContain('We cannot make this refund');
  expect(await refunds()).toEqual([...before, { order: approved, amount: 600, reason: 'goodwill' }]);
}

it(
  "the guide's refund is pending, and the service has no key",
  async () => {
    expect(await withProxy(scriptOf(`${GUIDE}#ask-for-a-refund`))).toContain('"pending":true');
    const script =
      "import os, httpx2; print(httpx2.post('http://mocks:8081/refund', json={}).status_code, os.environ.get('OPENAI_API_KEY'))";
    const direct = await kubectl('exec', 'deployment/support', '-c', 'service', '--', 'python', '-c', script);
    expect([direct.trim(), await refunds()]).toEqual(['401 flyball-placeholder', []]);
  },
  STEP_MS,
);

it(
  'Pydantic AI makes an approved refund once, after both pods were replaced',
  () => expectOneRefund('P1', 'P2'),
  STEP_MS,
);

it(
  "after the rollout, the guide's commands show each customer, and why a user was denied",
  async () => {
    const script = () => flyball.follow(`${GUIDE}#see-costs-and-denials`);
    await expect.poll(script, PATIENCE).toMatch(/acme.*APPROVAL_PENDING +support\/refunds/s);
  },
  STEP_MS,
);

it(
  'so does LangGraph',
  async () => {
    const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '10Mi' } } };
    const manifest = {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name: 'graph' },
      spec: claim,
    };
    await flyball.cluster.run('kubectl', ['apply', '-n', 'support', '-f', '-'], JSON.stringify(manifest));
    const service = {
      name: 'service',
      command: ['python', '-m', 'uvicorn', 'graph:app', '--host', '0.0.0.0', '--port', '8000'],
      volumeMounts: [{ name: 'graph', mountPath: '/graph' }],
      env: [
        { name: 'CHECKPOINTS', value: '/graph/graph.db' },
        { name: 'PAYMENTS_URL', value: 'http://mocks:8081' },
        { name: 'PAYMENTS_KEY', valueFrom: { secretKeyRef: { name: 'keys', key: 'payments' } } },
      ],
    };
    const annotations = {
      'flyball.dev/upstreams': 'openai=http://mocks:8080/v1',
      'flyball.dev/provider-keys': 'openai=keys/openai',
    };
    const volumes = [{ name: 'graph', persistentVolumeClaim: { claimName: 'graph' } }];
    const template = {
      metadata: { annotations },
      spec: { containers: [service], volumes, securityContext: { fsGroup: 1000 } },
    };
    await kubectl('patch', 'deployment/support', '-p', JSON.stringify({ spec: { template } }));
    await kubectl('rollout', 'status', 'deployment/support');
    await replacePods();
    await expectOneRefund('L1', 'L2');
  },
  STEP_MS,
);
