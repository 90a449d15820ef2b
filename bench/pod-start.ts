// How much time and CPU does the sidecar add to the start of a pod?
//
// Pods start one at a time, and their kinds alternate. The time runs from a pod's creation until it is ready. The CPU
// time is that of the pod's cgroup, two seconds later. It excludes kubelet and the container runtime.
// Run: make bench-cluster

import { setTimeout as pause } from 'node:timers/promises';
import { Installation } from '../e2e/installation.ts';
import { median } from './percentile.ts';
import { printRatio, printTable } from './report.ts';

const STARTS = 9;

type Sample = { readonly ms: number; readonly cpuMs: number };

const flyball = await Installation.create('flyball-pod-start');
const kubectl = (...args: readonly string[]) => flyball.kubectl(...args, '-n', 'agents');

/** The manifest of an idle pod, as the current installation injects it. */
function manifestOf(inject: 'enabled' | 'disabled'): Promise<string> {
  const pod = ['--image=example.com/agent:1', `--labels=flyball.dev/inject=${inject}`, '--dry-run=server'];
  const idle = ['node', '-e', 'setInterval(() => {}, 1e6)'];
  return flyball.kubectl('run', 'idle', '-n', 'agents', '-o', 'json', ...pod, '--command', '--', ...idle);
}

/** Reads a pod's CPU time under either version of cgroups, and either cgroup driver. */
async function readCpuMs(uid: string): Promise<number> {
  const folders = `find /sys/fs/cgroup -type d -name '*pod${uid.replaceAll('-', '?')}*'`;
  const text = await flyball.cluster.onNode(
    `for d in $(${folders}); do cat $d/cpuacct.usage $d/cpu.stat; done; true`,
  );
  const [, nanos, micros] = /^(?:(\d+)|usage_usec (\d+))$/m.exec(text) ?? [];
  if ((nanos ?? micros) === undefined) throw new Error(`failed to read the CPU time of pod ${uid}`);
  return nanos === undefined ? Number(micros) / 1e3 : Number(nanos) / 1e6;
}

async function timeStart(manifest: string): Promise<Sample> {
  const uid = await flyball.cluster.run(
    'kubectl',
    ['create', '-f', '-', '-o', 'jsonpath={.metadata.uid}'],
    manifest,
  );
  const startMs = performance.now();
  await kubectl('wait', '--for=condition=Ready', 'pod/idle', '--timeout=60s');
  const ms = performance.now() - startMs;
  await pause(2_000);
  const cpuMs = await readCpuMs(uid);
  await kubectl('delete', 'pod', 'idle', '--grace-period=1');
  return { ms, cpuMs };
}

try {
  await flyball.install('sidecar.startupWait=probe');
  await flyball.kubectl('create', 'namespace', 'agents');
  await flyball.apply('policy.yaml');
  const [none, probe] = [await manifestOf('disabled'), await manifestOf('enabled')];
  await flyball.install('sidecar.startupWait=hook');
  // Replicas of the first installation may still serve webhooks.
  let hook = probe;
  while (!hook.includes('postStart')) hook = await manifestOf('enabled');
  const samples = new Map([none, probe, hook].map((manifest) => [manifest, [] as Sample[]]));
  for (let i = 0; i < STARTS; i++) for (const [manifest, all] of samples) all.push(await timeStart(manifest));
  const of = (manifest: string, what: keyof Sample) =>
    median(samples.get(manifest)?.map((each) => each[what]) ?? []);
  const added = (manifest: string, what: keyof Sample) => of(manifest, what) - of(none, what);
  printTable(
    ['medians', 'ms', 'CPU ms'],
    [
      ['a pod without a sidecar', of(none, 'ms').toFixed(0), of(none, 'cpuMs').toFixed(0)],
      ['added, with the probe', added(probe, 'ms').toFixed(0), added(probe, 'cpuMs').toFixed(0)],
      ['added, with the hook', added(hook, 'ms').toFixed(0), added(hook, 'cpuMs').toFixed(0)],
    ],
  );
  printRatio('pod_start_added_vs_1_s', added(hook, 'ms') / 1_000);
} finally {
  await flyball.cluster.stop();
}
