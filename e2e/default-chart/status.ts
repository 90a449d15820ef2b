// `Enforced=True` must be accurate. While labels change, a pod opts out, a sidecar is lost and the control plane is
// down, each `True` that was confirmed within a minute is compared with the provider's meter. Each test builds on the
// last.

import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { mapOf } from '../../core/common/plain-value.ts';
import { conditionOf } from '../../operator/kube/api/resource.ts';
import { Doctor } from '../doctor.ts';
import type { Installation } from '../installation.ts';
import { suspendScript } from '../suspend.ts';
import { StatusSamples } from './status-samples.ts';

const SOON = { timeout: 90_000 };
const OPERATORS = ['-n', 'flyball', '-l', 'app.kubernetes.io/component=operator'];
const PROVIDER = ['--env=OPENAI_BASE_URL=http://provider.models.svc/v1', '--env=AGENT_CALLS_PER_S=8'];

let flyball: Installation;
let doctor: Doctor;
let samples: StatusSamples;
let [quarantined, lost] = ['', ''];

const inAgents = (...words: readonly string[]): Promise<string> => flyball.kubectl('-n', 'agents', ...words);

/** Resolves once each policy's `Enforced=True` has been checked against the meter for a time later than now. */
async function waitUntilVerified(...policies: readonly string[]): Promise<void> {
  const untilMs = Date.now() + 3_000;
  for (const policy of policies)
    await expect
      .poll(() => samples.judgedMsOf(policy), { ...SOON, message: policy })
      .toBeGreaterThan(untilMs);
}

async function notEnforced(policy: string, reason: string, pod: string): Promise<void> {
  await expect
    .poll(() => conditionOf(samples.statusOf(policy), 'Enforced'), SOON)
    .toMatchObject({ status: 'False', reason, message: expect.stringContaining(`agents/${pod}`) });
}

/** Starts an agent that the policies select. Resolves once it has made more calls than they allow. */
async function runUnlimited(name: string, labels = ''): Promise<void> {
  const own = [`--labels=app=code-review${labels}`, `--env=OPENAI_API_KEY=${name}`, ...PROVIDER];
  await inAgents('run', name, '--image=example.com/agent:1', ...own);
  await expect.poll(async () => (await flyball.meter()).accounts[name]?.calls, SOON).toBeGreaterThan(30);
}

/** Resolves once the API server applies the new policy. Call it only while no operator runs. */
async function setFailurePolicy(failurePolicy: string): Promise<void> {
  const patch = JSON.stringify({ webhooks: [{ name: 'namespaces.flyball.dev', failurePolicy }] });
  await flyball.kubectl('patch', 'mutatingwebhookconfiguration/flyball', '-p', patch);
  const trial = () =>
    inAgents('run', 'trial', '--image=example.com/agent:1', '--dry-run=server').catch(String);
  await expect.poll(trial, SOON).toContain(failurePolicy === 'Ignore' ? 'created' : 'failed calling webhook');
}

/** Requires a cluster that does not have the namespace `agents`, and deletes it afterwards. */
export function describeStatus(installation: () => Installation): void {
  beforeAll(async () => {
    flyball = installation();
    doctor = new Doctor(flyball.cluster);
    await flyball.kubectl('create', 'namespace', 'agents');
    await flyball.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
    await flyball.apply('status.yaml');
    await inAgents('rollout', 'status', 'deployment/code-review', '--timeout=2m');
    const pods = await inAgents('get', 'pods', '-o', 'jsonpath={.items[*].metadata.name}');
    [quarantined = '', lost = ''] = pods.split(' ');
    samples = new StatusSamples(flyball, {
      'code-review': { burst: 6, perSecond: 4, selects: () => true },
      'free-tier': { burst: 6, perSecond: 2, selects: () => true },
      quarantine: { burst: 0, perSecond: 0, selects: (account) => account === quarantined },
    });
  });

  afterEach(() => expect(samples.contradictions.splice(0)).toEqual([]));

  afterAll(async () => {
    try {
      await samples?.stop();
    } finally {
      await flyball.kubectl('delete', 'namespace/agents', 'cfrlp/free-tier');
    }
  });

  describe('an Enforced=True status confirmed in the last minute matches the measured traffic', {
    timeout: 400_000,
  }, () => {
    it('in steady state, and shows the most utilized limit', async () => {
      await waitUntilVerified('code-review');
      await expect
        .poll(() => Number(mapOf(samples.statusOf('code-review').fullestLimit).usedPercent), SOON)
        .toBeGreaterThan(30);
      expect(await inAgents('get', 'frlp', 'code-review')).toMatch(/ True +3 +Enforced +\w+s +calls +\d+ /);
    });

    it('when a running pod and its namespace get labels', async () => {
      await inAgents('label', 'pod', quarantined, 'quarantine=true');
      await flyball.kubectl('label', 'namespace', 'agents', 'tier=free');
      await waitUntilVerified('code-review', 'free-tier', 'quarantine');
    });

    it("when a pod opts out and the doctor's fix opts it back in", async () => {
      await runUnlimited('leaver', ',flyball.dev/inject=disabled');
      await notEnforced('code-review', 'PodsOptedOut', 'leaver');
      await notEnforced('free-tier', 'PodsOptedOut', 'leaver');
      await doctor.fix('agents-opted-out', { at: 'pod/leaver' });
      await waitUntilVerified('code-review', 'free-tier');
    });

    it('when a sidecar freezes, misses a policy change, and is killed', async () => {
      const listPids = await flyball.sidecarPidsCommand(lost);
      await flyball.cluster.onNode(suspendScript(listPids));
      await waitUntilVerified('code-review', 'free-tier');
      await flyball.apply('status.yaml', (text) => text.replace("'100.00'", "'90.00'"));
      await notEnforced('code-review', 'WaitingForSidecars', lost);
      await flyball.cluster.onNode(`${listPids} | xargs -r kill -KILL`);
      await waitUntilVerified('code-review', 'free-tier');
    });

    it('when the control plane is down, and the webhook lets a pod start without its sidecar', async () => {
      await flyball.kubectl('scale', 'deployment/flyball', '-n', 'flyball', '--replicas=0');
      await flyball.kubectl('wait', 'pod', ...OPERATORS, '--for=delete', '--timeout=60s');
      await expect(runUnlimited('late')).rejects.toThrow('failed calling webhook');
      await setFailurePolicy('Ignore');
      samples.createdInOutage('late');
      await runUnlimited('late');
      await setFailurePolicy('Fail');
      expect(await doctor.named('status-unconfirmed')).toMatchObject({ cause: 'operator-not-ready' });
      await doctor.runFix('status-unconfirmed');
      await flyball.kubectl('scale', 'deployment/flyball', '-n', 'flyball', '--replicas=2');
      await notEnforced('code-review', 'PodsNotInjected', 'late');
      await doctor.gone('status-unconfirmed');
      await flyball.kubectl('rollout', 'status', 'deployment/flyball', '-n', 'flyball', '--timeout=2m');
      await doctor.fix('pods-not-restarted', { at: 'pod/late' });
      await waitUntilVerified('code-review', 'free-tier', 'quarantine');
    });
  });

  it('the doctor warns about an opted-out pod that may get an API key from envFrom', async () => {
    const envFrom = [{ secretRef: { name: 'keys', optional: true } }];
    const container = { name: 'hidden', image: 'example.com/provider:1', envFrom };
    const metadata = { name: 'hidden', labels: { app: 'code-review', 'flyball.dev/inject': 'disabled' } };
    const spec = { terminationGracePeriodSeconds: 1, containers: [container] };
    const pod = JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata, spec });
    await flyball.cluster.run('kubectl', ['apply', '-n', 'agents', '-f', '-'], pod);
    await doctor.fix('pods-opted-out', { at: 'pod/hidden' });
  });
}
