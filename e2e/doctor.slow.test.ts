// Tests `kubectl flyball` on a real cluster. The doctor tests run last: each known problem is triggered, reported and
// fixed.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { PodResource } from '../cli/doctor/resources.ts';
import type { ControlPlaneView } from '../cli/top/control-plane-view.ts';
import { HOUR_MS } from '../core/common/time-units.ts';
import { createAuthority, issue } from '../operator/kube/certificates/certificate-authority.ts';
import { writePlugin } from '../scripts/plugin/plugin-file.ts';
import { IMAGE } from '../scripts/release/version.ts';
import type { ProgramFailure } from './cluster/program.ts';
import { Doctor } from './doctor.ts';
import { Installation } from './installation.ts';
import { suspendScript } from './suspend.ts';

/** The doctor warns about both values. The tests create pods while the webhook is broken. */
const FORGIVING = ['etcd.persistence.enabled=false', 'webhook.failurePolicy=Ignore'];

let flyball: Installation;
let doctor: Doctor;

/** Holds the user's files. */
const folder = mkdtempSync(join(tmpdir(), 'flyball-doctor-'));

beforeAll(async () => {
  flyball = await Installation.create('flyball-doctor');
  doctor = new Doctor(flyball.cluster);
  // Without a volume the doctor reports a warning, not an error.
  await flyball.install(...FORGIVING);
  await flyball.startAgents();
  await flyball.apply('policy.yaml');
  await flyball.waitFor('Enforced=True');
}, 600_000);

afterAll(async () => {
  rmSync(folder, { recursive: true });
  await flyball?.cluster.stop();
});

const plugin = (...words: readonly string[]): Promise<string> => flyball.kubectl('flyball', ...words);

describe('kubectl flyball', { timeout: 600_000 }, () => {
  it('shows the shared limits from all operators', async () => {
    const view = async () => JSON.parse(await plugin('top', '--json')) as ControlPlaneView;
    const answer = { answers: true, sidecars: 3 };
    // A policy counts as enforced once one operator reports it. Sidecars connect to the other operator a moment later.
    await expect.poll(view, { timeout: 30_000 }).toMatchObject({
      replicas: [answer, answer],
      limits: [{ policy: 'agents/code-review', limit: 'calls' }],
    });
  });

  it('shows the limits that apply to a pod and explains a decision', async () => {
    expect(await plugin('explain', 'deployment/code-review', '-n', 'agents')).toMatch(
      /^agents\/code-review\/calls /m,
    );
    const [pod = ''] = (await flyball.kubectl('get', 'pods', '-n', 'agents', '-o', 'name')).split('\n');
    const ask =
      'fetch(process.env.OPENAI_BASE_URL + "/models").then((r) => console.log(r.headers.get("flyball-decision")))';
    const id = await flyball.kubectl('exec', '-n', 'agents', pod, '-c', 'agent', '--', 'node', '-e', ask);
    expect(await plugin('explain', pod, id.trim(), '-n', 'agents')).toContain(
      'for agent code-review in agents',
    );
  });

  it('verifies the integrity of the policy audit log', async () => {
    expect(await plugin('audit', 'verify')).toMatch(/^unbroken: \d+ entr/);
    expect(await plugin('audit', 'list')).toContain('RateLimitPolicy/agents/code-review');
  });

  it('saves a backup, optionally as a single file', async () => {
    const file = join(folder, 'kubectl-flyball');
    await writePlugin(file);
    const save = ['-c', '"$0" backup save "$1"', file, join(folder, 'flyball.backup')];
    expect(await flyball.cluster.run('sh', save)).toMatch(/^saved \d+ keys/);
  });

  it("injects sidecars using the installation's settings", async () => {
    const workload = JSON.stringify({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'a' },
      spec: { containers: [{ name: 'a' }] },
    });
    const injected = await flyball.cluster.run('kubectl', ['flyball', 'inject', '-f', '-'], workload);
    expect(injected).toContain('https://flyball.flyball.svc:15590');
  });

  it('upgrades a sidecar without interrupting its agent', async () => {
    await flyball.apply('old-sidecar.yaml');
    await flyball.kubectl('wait', '--for=condition=Ready', 'pod/old', '-n', 'agents', '--timeout=5m');
    expect(await plugin('upgrade', '-A', '--dry-run')).toBe(`agents/old: example.com/agent:1 -> ${IMAGE}\n`);
    await doctor.fix('sidecar-outdated');
    const { status } = JSON.parse(
      await flyball.kubectl('get', 'pod', 'old', '-n', 'agents', '-o', 'json'),
    ) as PodResource;
    // The image has two tags here, and kubelet reports either.
    const image = expect.stringMatching(/^flyball\.(?:dev|invalid)\/flyball:/);
    expect(status?.initContainerStatuses).toMatchObject([{ image, ready: true }]);
    expect(status?.containerStatuses).toMatchObject([{ restartCount: 0, ready: true }]);
    // The pod's fake sidecar is connected to no operator, which the doctor would report.
    await flyball.kubectl('delete', 'pod', 'old', '-n', 'agents');
  });
});

/** Problems that can coexist, each with the location that the doctor reports. */
const TOGETHER: Readonly<Record<string, string>> = {
  'installed-twice': 'deployment other/other',
  'one-replica': 'deployment other/other',
  'etcd-forgets': 'statefulset flyball/flyball-etcd',
  'clock-off': 'node hasty',
  'crd-old': 'crd clusterratelimitpolicies.flyball.dev',
  'field-dropped': 'ratelimitpolicy agents/dropped',
  'certificate-ends': 'pod other/other-',
  'label-misspelt': 'namespace typo',
  'namespace-not-labelled': 'namespace bare',
  'pods-not-restarted': 'pod/agent in early',
  'pods-skipped': 'pod/on-host in agents',
  'calls-ungoverned': 'deployment/past in agents',
  'image-not-pulled': 'pod/unpulled in agents',
  'sidecar-outdated': 'pod/unpulled in agents',
  'policy-not-accepted': 'ratelimitpolicy agents/zone',
  'policy-selects-nothing': 'ratelimitpolicy agents/letter',
  'policy-part-without-effect': 'ratelimitpolicy agents/model',
  'limit-per-caller-only': 'ratelimitpolicy agents/users',
  'tools-not-covered': 'ratelimitpolicy agents/users',
};

const FROZEN = 'sidecar-missing';

describe('the doctor', { timeout: 600_000 }, () => {
  it('finds no error in a new installation', async () => {
    const { code, found } = await doctor.examine();
    expect(found.map(({ check }) => check)).toEqual(['etcd-forgets', 'webhook-fails-open']);
    expect(code).toBe(0);
  });

  it('offers a fix that prevents pods from starting without a sidecar', async () => {
    await doctor.fix('webhook-fails-open');
    await flyball.install(...FORGIVING);
  });

  // This test runs early, so that the minute passes while other problems are set up.
  it('does not immediately report a frozen sidecar as missing', async () => {
    await freezeSidecar();
    expect((await doctor.examine()).found.map(({ check }) => check)).not.toContain(FROZEN);
  });

  it('reports multiple errors in one run', async () => {
    await makeMistakes();
    await Promise.all(Object.entries(TOGETHER).map(([check, where]) => doctor.named(check, where)));
    expect((await doctor.examine()).code).toBe(1);
  });

  it('offers fixes for an unrenewed certificate and a duplicate installation', async () => {
    // The fake operator there reads its certificate from this Secret.
    await flyball.cluster.run('kubectl', ['apply', '-f', '-'], await certificateLasting(100 * HOUR_MS));
    await doctor.runFix('certificate-ends');
    await flyball.kubectl('rollout', 'status', 'deployment/other', '-n', 'other', '--timeout=5m');
    await doctor.gone('certificate-ends');
    await doctor.fix('installed-twice');
  });

  it('offers fixes that inject the missing sidecars', async () => {
    await Promise.all([
      doctor.fix('label-misspelt'),
      doctor.fix('namespace-not-labelled', { at: 'namespace bare' }),
      doctor.fix('pods-not-restarted', { at: 'pod/agent in early' }),
      doctor.fix('pods-skipped', { edit: 's|app: on-host$|flyball.dev/inject: disabled|' }),
      doctor.fix('calls-ungoverned', { edit: 's|name: DEEPSEEK_API_KEY|name: OPENAI_API_KEY|' }),
      doctor.fix('image-not-pulled', { reads: { cause: /Failed to pull image/, mend: giveKnownImage } }),
    ]);
    for (const namespace of ['bare', 'early']) {
      const sidecars = ['get', 'pods', '-n', namespace, '-o', 'jsonpath={..initContainers[0].name}'];
      expect(await flyball.kubectl(...sidecars), `sidecars in ${namespace}`).toBe('flyball');
    }
  });

  it('offers fixes for invalid policies and CRDs', async () => {
    const FILE = join(folder, 'policy.yaml');
    writeFileSync(FILE, WITH_UNKNOWN_FIELD.replace('failureMod:', 'failureMode:'));
    const forAll = '  - {name: all, unit: TotalTokens, rates: [{limit: 1M, window: 1h}]}';
    await doctor.runFix('limit-per-caller-only', { edit: `s|^  limits:$|&\\n${forAll}|` });
    await Promise.all([
      doctor.gone('limit-per-caller-only'),
      doctor.fix('crd-old'),
      doctor.fix('field-dropped', { placeholders: { FILE } }),
      doctor.fix('policy-not-accepted', { edit: 's|timeZone: Mars/Olympus|timeZone: UTC|' }),
      doctor.fix('policy-selects-nothing', { at: 'agents/letter' }),
      doctor.fix('policy-part-without-effect', { at: 'agents/model', edit: 's|gtp-4o|gpt-4o|' }),
      doctor.fix('tools-not-covered', { at: 'agents/users', edit: 's|^spec:$|&\\n  governAgentTools: All|' }),
    ]);
    await flyball.kubectl('delete', 'crd', 'clusterratelimitpolicies.flyball.dev');
    await doctor.fix('crd-missing');
  });

  it(`reports ${FROZEN} a minute after a sidecar freezes, and offers a fix that releases its allowance`, async () => {
    await doctor.fix('sidecar-missing', { at: 'sidecar agents/frozen' });
    await flyball.kubectl('delete', 'pod/frozen', 'pod/unpulled', 'deployment/past', '-n', 'agents');
  });

  it('offers fixes that give sidecars more memory', async () => {
    const little = ['sidecar.memory=24Mi', 'sidecar.memoryLimit=24Mi'];
    await flyball.install(...FORGIVING, 'replicas=1', ...little);
    // Terminating operators still inject the old limit.
    const operators = () => flyball.kubectl('get', 'pods', '-n', 'flyball', '-l', OPERATOR, '-o', 'name');
    await expect.poll(operators, { timeout: 300_000, interval: 500 }).toMatch(/^\S+\n$/);
    await flyball.kubectl(
      'create',
      'deployment',
      'hungry',
      '--image=example.com/agent:1',
      '-n',
      'agents',
      ...IDLE,
    );
    await doctor.fix('sidecar-out-of-memory', { at: 'deployment/hungry' });
    await flyball.kubectl('rollout', 'status', 'deployment/hungry', '-n', 'agents', '--timeout=5m');
    await flyball.kubectl('delete', 'deployment/hungry', '-n', 'agents');
  });

  it("offers fixes that restore the API server's access to the operators", async () => {
    // Operators repair the CA bundle within a minute, so it is broken again before each doctor run.
    await doctor.runFix('webhook-distrusted', { provoke: distrust });
    await flyball.kubectl('rollout', 'status', 'deployment/flyball', '-n', 'flyball', '--timeout=5m');
    await doctor.gone('webhook-distrusted');
    await flyball.kubectl('delete', 'mutatingwebhookconfiguration', 'flyball');
    await doctor.fix('webhook-missing');
  });

  it('offers fixes that add an etcd volume and a second control plane replica', async () => {
    await doctor.fix('etcd-forgets');
    await flyball.kubectl('rollout', 'status', 'statefulset/flyball-etcd', '-n', 'flyball', '--timeout=5m');
    await flyball.kubectl('rollout', 'status', 'deployment/flyball', '-n', 'flyball', '--timeout=5m');
    await doctor.fix('one-replica');
    await flyball.kubectl('rollout', 'status', 'deployment/flyball', '-n', 'flyball', '--timeout=5m');
  });

  it('reports a stopped etcd as the only root cause, and offers a fix that clears the resulting errors', async () => {
    // By default, operators stay ready without etcd, and it would be the only error.
    await flyball.install('webhook.injectWithoutEtcd=false');
    const operators = () => flyball.kubectl('get', 'pods', '-n', 'flyball', '-l', OPERATOR, '-o', 'name');
    await expect.poll(operators, { timeout: 300_000, interval: 500 }).toMatch(/^(\S+\n){2}$/);
    await flyball.kubectl('scale', 'statefulset/flyball-etcd', '-n', 'flyball', '--replicas=0');
    const effects = ['operator-not-ready', 'webhook-unreachable'];
    await Promise.all(['etcd-unwell', ...effects].map((check) => doctor.named(check)));
    const { printed, message } = (await plugin('doctor').catch((failure) => failure)) as ProgramFailure;
    expect(printed).toMatch(/^error etcd-unwell: .* Fix: kubectl scale statefulset/);
    expect(printed).not.toMatch(new RegExp(effects.join('|')));
    expect(message).toContain('findings omitted because they are caused by those above');
    await doctor.fix('operator-not-ready', {
      reads: { cause: /etcd is unavailable/, mend: () => doctor.fix('etcd-unwell') },
    });
    await doctor.gone('webhook-unreachable');
  });
});

const OPERATOR = 'app.kubernetes.io/component=operator';

/** The command for an idle pod that shuts down gracefully. */
const IDLE = ['--', 'node', '-e', 'setInterval(() => {}, 1e6); process.on("SIGTERM", () => process.exit())'];

/** The CRDs of 0.6 dropped the unknown field if validation was turned off. */
const WITH_UNKNOWN_FIELD = `
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: dropped, namespace: agents}
spec:
  failureMod: Closed
  limits: [{name: calls, unit: ToolCalls, rates: [{limit: 10, window: 1s}]}]
`;

/** This pod's agent can see the sidecar process, and suspends it. */
async function freezeSidecar(): Promise<void> {
  await flyball.apply('frozen.yaml');
  const counts = async () => (JSON.parse(await plugin('top', '--json')) as ControlPlaneView).replicas;
  await expect.poll(counts, { timeout: 300_000 }).toMatchObject([{ sidecars: 4 }, { sidecars: 4 }]);
  await flyball.kubectl('wait', '--for=condition=Ready', 'pod/frozen', '-n', 'agents', '--timeout=5m');
  await flyball.cluster.onNode(suspendScript(await flyball.sidecarPidsCommand('frozen')));
}

async function makeMistakes(): Promise<void> {
  // While the policy webhook is unavailable, the API server stores an invalid policy.
  const path = '/webhooks/2/clientConfig/service/path';
  await patch('mutatingwebhookconfiguration', 'flyball', path, '/nowhere');
  await flyball.cluster.run(
    'kubectl',
    ['apply', '-f', '-'],
    WITH_UNKNOWN_FIELD.replace(/.*failureMod.*\n/, ''),
  );
  await flyball.cluster.run('kubectl', ['apply', 'set-last-applied', '-f', '-'], WITH_UNKNOWN_FIELD);
  expect(await flyball.apply('mistakes.yaml')).toContain('lease.coordination.k8s.io/hasty created');
  await patch('mutatingwebhookconfiguration', 'flyball', path, '/policies');
  await flyball.cluster.run('kubectl', ['apply', '-f', '-'], await certificateLasting(HOUR_MS));
  await flyball.cluster.run('helm', ['install', 'other', OTHER_CHART, '-n', 'other']);
  await flyball.kubectl('label', 'pod', 'on-host', '-n', 'agents', 'flyball.dev/inject-');
  await flyball.kubectl('label', 'namespace', 'early', 'flyball.dev/inject=enabled');
  const schema = '/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties';
  await patch('crd', 'clusterratelimitpolicies.flyball.dev', `${schema}/failureMode`);
}

const OTHER_CHART = new URL('fixtures/other', import.meta.url).pathname;

/** The Secret of the other installation. */
async function certificateLasting(lastsMs: number): Promise<string> {
  const authority = await createAuthority(lastsMs, Date.now());
  const { cert, key } = await issue(authority, { names: ['other'], lastsMs }, Date.now());
  const metadata = { name: 'other', namespace: 'other' };
  return JSON.stringify({ apiVersion: 'v1', kind: 'Secret', metadata, stringData: { cert, key } });
}

async function distrust(): Promise<void> {
  const caBundle = Buffer.from((await createAuthority(HOUR_MS, Date.now())).cert).toString('base64');
  await patch('mutatingwebhookconfiguration', 'flyball', '/webhooks/0/clientConfig/caBundle', caBundle);
}

/** A pushed image would only be noticed after the node's image pull backoff. */
function giveKnownImage(): Promise<string> {
  return flyball.kubectl('set', 'image', 'pod/unpulled', `flyball=${IMAGE}`, '-n', 'agents');
}

/** Replaces or removes the value at `path`. */
async function patch(type: string, name: string, path: string, value?: string): Promise<void> {
  const change = value === undefined ? { op: 'remove', path } : { op: 'replace', path, value };
  await flyball.kubectl('patch', type, name, '--type=json', '-p', JSON.stringify([change]));
}
