import { expect, it } from 'vitest';
import { diagnose } from '../../../cli/doctor/checks.ts';
import type { PodTraffic } from '../../../lib/wire/pod-traffic.ts';
import { toBypassVerdict } from '../../../operator/kube/pods/bypassing-calls.ts';
import { agentPod, HEALTHY, NOW_MS, replicaOf } from './healthy-cluster.ts';

const OPENAI = { upstream: 'openai', address: '10.96.0.7:80' };
const UNUSED = { unusedSinceMs: NOW_MS - 600_000 };

/** Returns the findings with one replica per report. Reports are given oldest first. */
function lines(...reports: readonly Partial<PodTraffic>[]): readonly string[] {
  const replicas = reports.map((report, at) =>
    replicaOf({ store: 'well', traffic: { changedAtMs: at, ...report } }),
  );
  return diagnose({ ...HEALTHY, replicas }).map(
    (each) => `${each.check} ${each.where}: ${each.problem}. ${each.fix}`,
  );
}

it.each([
  [
    { past: OPENAI },
    /^calls-past-sidecar deployment\/review in agents: .*openai at 10.96.0.7:80.*OPENAI_BASE_URL/,
  ],
  [{ past: { ...OPENAI, upstream: 'mail' } }, /FLYBALL_URL, followed by \/upstream\/mail/],
  [{ mayGoPast: OPENAI }, /^calls-may-go-past .*may bypass the sidecar.*if the calls go to openai/],
  [UNUSED, /^sidecar-never-called .*1 pod made no calls through the sidecar in 10 min/],
  [{ past: OPENAI, mayGoPast: OPENAI, ...UNUSED }, /^calls-past-sidecar/],
])('the doctor has one finding for a pod that reports %j', (report, line) => {
  expect(lines(report)).toEqual([expect.stringMatching(line)]);
});

it.each([
  [undefined, /pod annotation flyball.dev\/capture to hooks .* or all/],
  ['hooks', /pod annotation flyball.dev\/capture to all/],
  ['all', /OPENAI_BASE_URL: docs/],
])('the fix for a pod with capture mode %s suggests only stronger modes', (value, fix) => {
  const pod = agentPod();
  const env = value === undefined ? [] : [{ name: 'FLYBALL_POD_CAPTURE', value }];
  const initContainers = (pod.spec.initContainers ?? []).map((sidecar) => ({ ...sidecar, env }));
  const pods = [{ ...pod, spec: { ...pod.spec, initContainers } }];
  const replicas = [replicaOf({ store: 'well', traffic: { changedAtMs: 1, past: OPENAI } })];
  const found = diagnose({ ...HEALTHY, pods, replicas }).find(({ check }) => check === 'calls-past-sidecar');
  expect(found?.fix).toMatch(fix);
});

it('a pod is not reported until it has gone ten minutes without a first call', () => {
  expect(lines({ unusedSinceMs: NOW_MS - 599_999 })).toEqual([]);
});

it("a pod's most recent report is used, whichever replica received it", () => {
  expect(lines({ past: OPENAI }, {})).toEqual([]);
  expect(lines({}, { past: OPENAI })).toHaveLength(1);
});

it.each(['10.0.0.5:5432', '[fd00::5]:9042', '10.0.0.5:25060'])(
  'the fix for the tool server at %s depends on its protocol, not on its port',
  (address) => {
    const past = { upstream: 'billing-db', address };
    for (const text of [
      ...lines({ past }),
      ...lines({ mayGoPast: past }),
      toBypassVerdict([{ past }], String)?.message,
    ])
      expect(text).toMatch(/if billing-db uses HTTP, .*otherwise remove billing-db from.*#databases/i);
  },
);
