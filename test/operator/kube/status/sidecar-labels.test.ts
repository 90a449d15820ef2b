import { describe, expect, it } from 'vitest';
import type { LabelSet } from '../../../../core/policy/value/selector.ts';
import { digestOfLabels } from '../../../../lib/wire/pod-labels.ts';
import { readAgentPod } from '../../../../operator/kube/pods/agent-pod.ts';
import { lacksLabels, SidecarLabels } from '../../../../operator/kube/status/sidecar-labels.ts';
import { allow, readPolicy } from '../sample-policies.ts';

const NAMESPACE = { 'kubernetes.io/metadata.name': 'agents', tier: 'free' };
const NAMESPACES = new Map([['agents', NAMESPACE]]);

const NEW = { podUid: 'u' };

const reportOf = (labels: LabelSet, changedAtMs = 1) => ({
  ...NEW,
  appliedLabels: { digest: digestOfLabels({ labels, namespaceLabels: NAMESPACE }), changedAtMs },
});

/** Returns a pod with these current labels, and the label lag of its sidecar. */
function podOf(
  labels: LabelSet,
  sidecars: Parameters<SidecarLabels['findLags']>[0],
  known = new SidecarLabels(),
) {
  const metadata = { namespace: 'agents', name: 'a', uid: 'u', labels };
  const pod = readAgentPod({ metadata, spec: { initContainers: [{ name: 'flyball' }] } });
  return { ...pod, labelLag: known.findLags(sidecars, [pod], NAMESPACES).get('u') };
}

function policyFor(matchLabels: LabelSet) {
  const { parsed } = readPolicy(allow(1, { selector: { matchLabels } }));
  if (parsed.kind === 'invalid') throw new Error('the policy of a test is invalid');
  return parsed.policy;
}

const CODER = { app: 'coder' };
const STOPPED = { ...CODER, stopped: 'true' };

describe('a sidecar that receives label updates', () => {
  it('counts as not enforcing policies with selectors until it reports its labels, with no effect on other policies', () => {
    const pod = podOf(CODER, [NEW]);
    expect([lacksLabels(policyFor(CODER), pod), lacksLabels(policyFor({}), pod)]).toEqual([true, false]);
  });

  it('counts as not enforcing policies that select a new label until it reports that label, with no effect on other policies', () => {
    const known = new SidecarLabels();
    podOf(CODER, [reportOf(CODER)], known);
    const pod = podOf(STOPPED, [reportOf(CODER)], known);
    expect([lacksLabels(policyFor(STOPPED), pod), lacksLabels(policyFor(CODER), pod)]).toEqual([true, false]);
    expect(podOf(STOPPED, [reportOf(STOPPED, 2)], known).labelLag).toBeUndefined();
  });

  it('is evaluated by its newest report, ignoring stale reports from other replicas', () => {
    const sidecars = [reportOf(STOPPED, 1), reportOf(CODER, 2), NEW];
    for (const listed of [sidecars, sidecars.toReversed()]) {
      expect(lacksLabels(policyFor(STOPPED), podOf(STOPPED, listed))).toBe(true);
      expect(podOf(CODER, listed).labelLag).toBeUndefined();
    }
  });
});
