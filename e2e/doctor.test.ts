// `kubectl flyball` on a real cluster. The doctor comes last: each mistake that it knows is made, and named.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ControlPlaneView } from '../cli/control-plane-view.ts';
import { CHECKS, type Diagnosis } from '../cli/doctor/checks.ts';
import { PAST_CHECKS } from '../cli/doctor/past-checks.ts';
import type { PodResource } from '../cli/doctor/resources.ts';
import { createAuthority, issue } from '../operator/kube/certificate-authority.ts';
import type { ProgramFailure } from './cluster/program.ts';
import { Installation } from './installation.ts';

const HOUR_MS = 3_600_000;

let flyball: Installation;

beforeAll(async () => {
  flyball = await Installation.create('flyball-doctor');
  // Without a volume: that is a risk, and no mistake.
  await flyball.install('etcd.persistence.enabled=false');
  await flyball.startAgents();
  await flyball.apply('policy.yaml');
  await flyball.waitFor('Enforced=True');
}, 240_000);

afterAll(() => flyball?.cluster.stop());

const plugin = (...words: readonly string[]): Promise<string> => flyball.kubectl('flyball', ...words);

describe('kubectl flyball', { timeout: 180_000 }, () => {
  it('shows the shared limits, as all operators tell them', async () => {
    const view = async () => JSON.parse(await plugin('top', '--json')) as ControlPlaneView;
    const answer = { answers: true, sidecars: 3 };
    // A policy is enforced once one of them has heard so: sidecars connect to the other one a moment later.
    await expect.poll(view, { timeout: 30_000 }).toMatchObject({
      replicas: [answer, answer],
      limits: [{ policy: 'agents/code-review', limit: 'calls' }],
    });
  });

  it('shows the limits that hold for a pod, and why one of its calls was decided as it was', async () => {
    expect(await plugin('explain', 'deployment/code-review', '-n', 'agents')).toMatch(
      /^agents\/code-review +calls/m,
    );
    const [pod = ''] = (await flyball.kubectl('get', 'pods', '-n', 'agents', '-o', 'name')).split('\n');
    const ask =
      'fetch(process.env.OPENAI_BASE_URL + "/models").then((r) => console.log(r.headers.get("flyball-decision")))';
    const id = await flyball.kubectl('exec', '-n', 'agents', pod, '-c', 'agent', '--', 'node', '-e', ask);
    expect(await plugin('explain', pod, id.trim(), '-n', 'agents')).toContain(
      'for agent code-review in agents',
    );
  });

  it('proves that the record of policies is whole', async () => {
    expect(await plugin('audit', 'verify')).toMatch(/^unbroken: \d+ entr/);
    expect(await plugin('audit', 'list')).toContain('RateLimitPolicy/agents/code-review');
  });

  it('injects with the settings of the installation', async () => {
    const workload = JSON.stringify({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'a' },
      spec: { containers: [{ name: 'a' }] },
    });
    const injected = await flyball.cluster.run('kubectl', ['flyball', 'inject', '-f', '-'], workload);
    expect(injected).toContain('https://flyball.flyball.svc:15590');
  });

  it('upgrades a sidecar, and its agent goes on', async () => {
    await flyball.apply('old-sidecar.yaml');
    await flyball.kubectl('wait', '--for=condition=Ready', 'pod/old', '-n', 'agents', '--timeout=90s');
    expect(await plugin('upgrade', '-A', '--dry-run')).toBe(
      'agents/old: example.com/agent:1 -> flyball.dev/flyball:0.1.0\n',
    );
    await plugin('upgrade', '-n', 'agents');
    const { status } = JSON.parse(
      await flyball.kubectl('get', 'pod', 'old', '-n', 'agents', '-o', 'json'),
    ) as PodResource;
    expect(status?.initContainerStatuses).toMatchObject([
      { image: 'flyball.dev/flyball:0.1.0', ready: true },
    ]);
    expect(status?.containerStatuses).toMatchObject([{ restartCount: 0, ready: true }]);
    // What stands in it for a sidecar follows no operator, which the doctor would name.
    await flyball.kubectl('delete', 'pod', 'old', '-n', 'agents');
  });
});

type Examined = { readonly code: number | null; readonly found: readonly Diagnosis[] };

async function examine(): Promise<Examined> {
  const ended = await plugin('doctor', '--json').then(
    (printed) => ({ code: 0, printed }),
    (failure: ProgramFailure) => failure,
  );
  const lines = ended.printed.split('\n').filter((line) => line !== '');
  return { code: ended.code, found: lines.map((line) => JSON.parse(line) as Diagnosis) };
}

/**
 * Examines until every one of these has been named; then what is missing is told by the assertion. Not all need be there at once:
 * operators mend the trust in their webhooks within a minute.
 */
async function untilNamed(mistakes: Readonly<Record<string, string>>): Promise<Examined> {
  const found: Diagnosis[] = [];
  let code: number | null = null;
  for (let look = 0; look < 30; look++) {
    const examined = await examine();
    code = examined.code;
    found.push(...examined.found);
    const isNamed = ([check, where]: readonly [string, string]): boolean =>
      found.some((each) => each.check === check && each.where.includes(where));
    if (Object.entries(mistakes).every(isNamed)) break;
  }
  return { code, found };
}

/** Mistakes that can all be made at once, each with where it is found. */
const TOGETHER: Readonly<Record<string, string>> = {
  'installed-twice': 'deployment other/other',
  'one-replica': 'deployment other/other',
  'etcd-forgets': 'statefulset flyball/flyball-etcd',
  'clock-off': 'node hasty',
  'crd-old': 'crd clusterratelimitpolicies.flyball.dev',
  'field-dropped': 'ratelimitpolicy agents/dropped',
  'webhook-missing': 'mutatingwebhookconfiguration other',
  'webhook-distrusted': 'pod flyball/flyball-',
  'certificate-ends': 'pod other/other-',
  'label-misspelt': 'namespace typo',
  'namespace-not-labelled': 'namespace bare',
  'pods-not-restarted': 'pod/agent in early',
  'pods-skipped': 'pod/on-host in agents',
  'calls-ungoverned': 'pod/past in agents',
  'quota-without-room': 'resourcequota early/compute',
  'limit-range-without-room': 'limitrange tight/sizes',
  'image-not-pulled': 'pod/unpulled in agents',
  'sidecar-out-of-memory': 'pod/hungry in agents',
  'sidecar-not-ready': 'pod/hungry in agents',
  'sidecar-not-connected': 'pod/unconnected in agents',
  'sidecar-outdated': 'pod/unpulled in agents',
  'policy-not-accepted': 'ratelimitpolicy agents/zone',
  'policy-selects-nothing': 'ratelimitpolicy agents/letter',
  'limit-per-caller-only': 'ratelimitpolicy agents/users',
  'tools-not-covered': 'ratelimitpolicy agents/users',
};

/** What becomes of an installation whose etcd stops and whose Service leads nowhere. */
const STOPPED = ['etcd-unwell', 'operator-not-ready', 'webhook-unreachable'];

const FROZEN = 'sidecar-missing';

const GONE = ['not-installed', 'crd-missing'];

describe('the doctor', { timeout: 120_000 }, () => {
  it('finds no mistake in a new installation', async () => {
    const { code, found } = await examine();
    expect(found.map(({ check }) => check)).toEqual(['etcd-forgets']);
    expect(code).toBe(0);
  });

  // Here, so that the minute passes while other mistakes are made.
  it('does not name a sidecar as missing that froze just now', async () => {
    await freezeSidecar();
    expect((await examine()).found.map(({ check }) => check)).not.toContain(FROZEN);
  });

  describe('names', () => {
    let examined: Examined;
    beforeAll(async () => {
      await makeMistakes();
      examined = await untilNamed(TOGETHER);
    }, 180_000);

    it.each(Object.entries(TOGETHER))('%s at %s', (check, where) => {
      const named = examined.found.filter((each) => each.check === check).map((each) => each.where);
      expect(named).toContainEqual(expect.stringContaining(where));
      expect(examined.code).toBe(1);
    });
  });

  it(`names ${FROZEN} a minute after a sidecar froze`, { timeout: 240_000 }, async () => {
    const where = 'sidecar agents/frozen';
    await expect
      .poll(async () => (await examine()).found, { timeout: 200_000, interval: 2_000 })
      .toContainEqual(expect.objectContaining({ check: FROZEN, where }));
  });

  it(`names ${STOPPED.join(', ')} when etcd stops and the Service is changed`, async () => {
    await flyball.kubectl('delete', 'deployment', 'other', '-n', 'other');
    await flyball.kubectl('scale', 'statefulset/flyball-etcd', '-n', 'flyball', '--replicas=0');
    const selector = '{"spec":{"selector":{"app.kubernetes.io/component":"nobody"}}}';
    await flyball.kubectl('patch', 'service', 'flyball', '-n', 'flyball', '-p', selector);
    const { found } = await untilNamed(Object.fromEntries(STOPPED.map((check) => [check, ''])));
    expect(found.map(({ check }) => check)).toEqual(expect.arrayContaining(STOPPED));
  });

  it(`names ${GONE.join(', ')} when Flyball is gone`, async () => {
    await flyball.cluster.run('helm', ['uninstall', 'flyball', '--namespace', 'flyball', '--wait']);
    await flyball.kubectl('delete', 'crd', 'clusterratelimitpolicies.flyball.dev');
    expect((await examine()).found.map(({ check }) => check)).toEqual(expect.arrayContaining(GONE));
  });

  it('is tried with every mistake that it knows', () => {
    const tried = [...Object.keys(TOGETHER), FROZEN, ...STOPPED, ...GONE];
    // In past-sidecar.test.ts.
    tried.push(...PAST_CHECKS.map(({ name }) => name));
    expect(tried.toSorted()).toEqual(CHECKS.map(({ name }) => name).toSorted());
  });
});

/** kubectl refuses it, unless it is told not to look. */
const WITH_UNKNOWN_FIELD = `
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: dropped, namespace: agents}
spec:
  failureMod: Closed
  limits: [{name: calls, unit: ToolCalls, rates: [{limit: 10, window: 1s}]}]
`;

/** The agent of this pod sees its sidecar, and stops it. */
async function freezeSidecar(): Promise<void> {
  await flyball.apply('frozen.yaml');
  const counts = async () => (JSON.parse(await plugin('top', '--json')) as ControlPlaneView).replicas;
  await expect.poll(counts, { timeout: 90_000 }).toMatchObject([{ sidecars: 4 }, { sidecars: 4 }]);
  await flyball.kubectl('wait', '--for=condition=Ready', 'pod/frozen', '-n', 'agents', '--timeout=90s');
  const stop = `for (const pid of fs.readdirSync('/proc').filter(Number))
    if (fs.readFileSync('/proc/' + pid + '/cmdline', 'utf8').split('\\0').includes('serve')) process.kill(pid, 'SIGSTOP')`;
  await flyball.kubectl('exec', '-n', 'agents', 'frozen', '-c', 'agent', '--', 'node', '-e', stop);
}

async function makeMistakes(): Promise<void> {
  // While nobody answers the API server about policies it stores one that is not valid.
  await patch('mutatingwebhookconfiguration', 'flyball', '/webhooks/2/clientConfig/service/path', '/nowhere');
  await flyball.cluster.run('kubectl', ['apply', '--validate=false', '-f', '-'], WITH_UNKNOWN_FIELD);
  const wallMs = Date.now();
  const authority = await createAuthority(HOUR_MS, wallMs);
  const ending = await issue(authority, { names: ['other'], lastsMs: HOUR_MS }, wallMs);
  const quote = (pem: string): string => JSON.stringify(pem);
  const manifest = await flyball.apply('mistakes.yaml', (text) =>
    text.replace('CERTIFICATE', quote(ending.cert)).replace('KEY', quote(ending.key)),
  );
  expect(manifest).toContain('lease.coordination.k8s.io/hasty created');
  await flyball.kubectl('label', 'namespace', 'early', 'flyball.dev/inject=enabled');
  const caBundle = Buffer.from(authority.cert).toString('base64');
  await patch('mutatingwebhookconfiguration', 'flyball', '/webhooks/0/clientConfig/caBundle', caBundle);
  const schema = '/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties';
  await patch('crd', 'clusterratelimitpolicies.flyball.dev', `${schema}/failureMode`);
}

/** Replaces what is there, or takes it out. */
async function patch(type: string, name: string, path: string, value?: string): Promise<void> {
  const change = value === undefined ? { op: 'remove', path } : { op: 'replace', path, value };
  await flyball.kubectl('patch', type, name, '--type=json', '-p', JSON.stringify([change]));
}
