// docs/help/troubleshooting.md: each symptom is reproduced, the commands of its section show the cause, and the fix works.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ProgramFailure } from './cluster/program.ts';
import { Doctor } from './doctor.ts';
import { Installation } from './installation.ts';
import type { Placeholders, Section } from './manual.ts';

const PATIENT = { timeout: 300_000, interval: 500 };

/** An agent that makes calls only when a test tells it to. */
const AGENT = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: code-review, namespace: agents}
spec:
  selector: {matchLabels: {app: code-review}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: code-review}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: agent
        image: example.com/agent:1
        command: [node, -e, 'setInterval(() => {}, 1e6)']
        env: [{name: OPENAI_BASE_URL, value: 'http://provider.models.svc/v1'}]`;

const CALL = `
  const body = JSON.stringify({ model: 'gpt-5-mini', messages: [{ role: 'user', content: 'Hello' }] });
  const sent = { method: 'POST', body, headers: { authorization: 'Bearer key', 'content-type': 'application/json' } };
  const { status, headers } = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', sent);
  console.log(JSON.stringify({ status, reason: headers.get('flyball-reason'), decision: headers.get('flyball-decision') }));`;

const NO_OPERATORS = '{"spec":{"selector":{"app.kubernetes.io/component":"nobody"}}}';

let flyball: Installation;
let doctor: Doctor;

beforeAll(async () => {
  flyball = await Installation.create('flyball-help');
  doctor = new Doctor(flyball.cluster);
}, 600_000);

afterAll(() => flyball?.cluster.stop());

/** The output of the commands. The last one may be the doctor, which exits with 1 if it finds an error. */
function read(section: Section, placeholders?: Placeholders): Promise<string> {
  return flyball.follow(section, placeholders).catch((failure: ProgramFailure) => {
    if (failure.code === 1 && /^error /m.test(failure.printed)) return failure.printed;
    throw failure;
  });
}

const inAgents = (...words: readonly string[]): Promise<string> => flyball.kubectl('-n', 'agents', ...words);

async function agentPod(): Promise<string> {
  await inAgents('rollout', 'status', 'deployment/code-review', '--timeout=5m');
  return inAgents('get', 'pods', '-l', 'app=code-review', '-o', 'jsonpath={.items[0].metadata.name}');
}

async function callFrom(pod: string): Promise<{ readonly status: number; readonly decision: string }> {
  return JSON.parse(await inAgents('exec', pod, '-c', 'agent', '--', 'node', '-e', CALL));
}

describe('the troubleshooting guide finds the cause when', { timeout: 900_000 }, () => {
  it('helm install hangs', async () => {
    const withoutDefault = `
      kubectl get storageclass -o name | xargs -r -I{} kubectl annotate {} storageclass.kubernetes.io/is-default-class-
      kubectl get pv -o name | xargs -r kubectl patch -p '{"spec":{"storageClassName":"standard"}}'`;
    await flyball.cluster.run('sh', ['-ec', withoutDefault]);
    await expect(flyball.kubectl('flyball', 'doctor', '--before-install')).rejects.toMatchObject({
      printed: expect.stringMatching(/^error no-default-storage: [^\n]*\n$/),
    });
    const mend = async (): Promise<void> => {
      await doctor.named('etcd-unwell', 'pod flyball/flyball-etcd-0');
      const hangs = () => read('docs/help/troubleshooting.md#helm-install-hangs');
      // The cause is the only error. Warnings about the chart's defaults may follow it.
      await expect
        .poll(hangs, PATIENT)
        .toMatch(/data-flyball-etcd-0 +Pending.*\nerror etcd-unwell: .*\n(warning .*\n)*$/);
      await doctor.fix('etcd-unwell', { placeholders: { CLASS: 'standard' } });
    };
    const placeholders = { REGISTRY: 'flyball.invalid' };
    await Promise.all([doctor.fix('not-installed', { placeholders }), mend()]);
  });

  it('ENFORCED is not True, because a pod has no sidecar', async () => {
    await flyball.kubectl('create', 'namespace', 'agents');
    await flyball.cluster.run('kubectl', ['apply', '-f', '-'], AGENT);
    await flyball.apply('policy.yaml', (text) => text.replace('600, window: 1m, burst: 10', '1, window: 1h'));
    await agentPod();
    const enforced = () => read('docs/help/troubleshooting.md#enforced-is-not-true');
    await expect.poll(enforced, PATIENT).toMatch(/Reason: +PodsNotInjected/);
    expect(await read('docs/help/troubleshooting.md#my-pod-has-no-sidecar')).toMatch(
      /^error namespace-not-labelled: namespace agents/m,
    );
    await doctor.fix('namespace-not-labelled');
    await agentPod();
    await flyball.waitFor('Enforced=True');
  });

  it('an agent gets 429', async () => {
    const POD = await agentPod();
    await expect.poll(() => callFrom(POD), PATIENT).toMatchObject({ status: 429 });
    const { decision: DECISION } = await callFrom(POD);
    const printed = await read('docs/help/troubleshooting.md#my-agent-gets-429', { POD, DECISION });
    expect(printed).toMatch(/^agents\/code-review\/calls /m);
    expect(printed).toContain('for agent code-review in agents');
    await flyball.apply('policy.yaml');
    await expect.poll(() => callFrom(POD), PATIENT).toMatchObject({ status: 200 });
  });

  it('an agent gets 502', async () => {
    await inAgents('set', 'env', 'deployment/code-review', 'OPENAI_BASE_URL=http://127.0.0.1:4000/v1');
    const POD = await agentPod();
    await expect.poll(() => callFrom(POD), PATIENT).toMatchObject({ status: 502 });
    expect(await read('docs/help/troubleshooting.md#my-agent-gets-502', { POD })).toContain(
      'upstream_failed',
    );
  });

  it('pods are not created', async () => {
    const misnamed = AGENT.replace(
      '{labels: {app: code-review}',
      "$&, annotations: {flyball.dev/agent: 'a b'}",
    );
    await flyball.cluster.run('kubectl', ['apply', '-f', '-'], misnamed);
    await expect
      .poll(() => read('docs/help/troubleshooting.md#pods-are-not-created'), PATIENT)
      .toMatch(/admission webhook "\w+\.flyball\.dev" denied the request.*flyball\.dev\/agent/);
    await flyball.cluster.run('kubectl', ['apply', '-f', '-'], AGENT);
    await agentPod();
  });

  it('a pod shows 1/2 ready and its agent gets 503', async () => {
    // This lets a pod get a sidecar while no operator is running.
    const late = AGENT.replaceAll('code-review', 'late');
    const injected = await flyball.cluster.run('kubectl', ['flyball', 'inject', '-f', '-'], late);
    await flyball.kubectl('scale', 'deployment/flyball', '-n', 'flyball', '--replicas=0');
    const operators = ['pod', '-n', 'flyball', '-l', 'app.kubernetes.io/component=operator'];
    await flyball.kubectl('wait', ...operators, '--for=delete', '--timeout=5m');
    await flyball.cluster.run('kubectl', ['apply', '-f', '-'], injected);
    const pods = () => inAgents('get', 'pods', '-l', 'app=late', '--no-headers');
    await expect.poll(pods, PATIENT).toMatch(/ 1\/2 +Running/);
    const [POD = ''] = (await pods()).split(' ');
    expect(await callFrom(POD)).toMatchObject({ status: 503, reason: 'POLICIES_MISSING' });
    expect(await read('docs/help/troubleshooting.md#my-agent-gets-503', { POD })).toMatch(
      /"policies","ok":false/,
    );
    const printed = await read('docs/help/troubleshooting.md#my-pod-is-12', { POD });
    expect(printed.match(/^error \S+/gm)).toEqual(['error operator-not-ready:']);
    await flyball.kubectl('patch', 'service', 'flyball', '-n', 'flyball', '-p', NO_OPERATORS);
    const mendService = () => doctor.fix('webhook-unreachable');
    const mend = async (): Promise<void> => {
      await doctor.fix('operator-not-ready');
      // The next cause appears once the first is fixed. On a busy machine, a new operator may fail a probe.
      await expect
        .poll(() => doctor.named('sidecar-not-connected'), PATIENT)
        .toMatchObject({ cause: 'webhook-unreachable' });
      await doctor.fix('sidecar-not-connected', { reads: { cause: /not connected/, mend: mendService } });
    };
    await doctor.fix('sidecar-not-ready', { at: 'deployment/late', reads: { cause: /not connected/, mend } });
    await expect.poll(() => callFrom(POD), PATIENT).toMatchObject({ status: 200 });
  });
});
