// `make demo-kubernetes`: follows the tutorial on a new cluster, and checks that three pods share one limit.

import { constants } from 'node:os';
import { createDemoCluster, type DemoCluster } from './demo-cluster.ts';
import { WATCH_MS, watchAgents } from './observation.ts';
import { withProgress } from './progress.ts';
import { follow, provideImages } from './tutorial.ts';
import { findFailures, renderObservation } from './verdict.ts';

const NAME = process.env.FLYBALL_CLUSTER ?? 'flyball-demo';
const isKept = !['', '0', 'false', 'no'].includes(process.env.KEEP ?? '');

// The demo's own calls of make must behave as if they were typed.
for (const variable of ['MAKEFLAGS', 'MAKELEVEL']) delete process.env[variable];

// Neither a signal nor a closed pipe may end the process before it has removed the cluster.
const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => interrupt(signal));
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => interrupt('SIGPIPE'));

function interrupt(signal: NodeJS.Signals): void {
  process.exitCode ??= 128 + constants.signals[signal];
  interruption.abort();
}

function begin(title: string): void {
  interruption.signal.throwIfAborted();
  console.log(`\n== ${title}\n`);
}

async function demonstrate(cluster: DemoCluster): Promise<void> {
  begin('Build the images');
  await provideImages(cluster);
  begin('Step 1: Install Flyball');
  await follow(cluster, 'docs/start/kubernetes.md#step-1-install-flyball');
  begin('Step 2: Start three agents with the annotation');
  await follow(cluster, 'docs/start/kubernetes.md#step-2-annotate-the-agents');
  begin('Step 3: Apply a policy');
  await follow(cluster, 'docs/start/kubernetes.md#step-3-apply-a-policy');
  begin(`Watch the agents for ${WATCH_MS / 1_000} s`);
  const observation = await withProgress(
    'counting the calls of the agents',
    watchAgents(cluster, interruption.signal),
  );
  await follow(cluster, 'docs/start/kubernetes.md#see-the-limit-at-work');
  console.log(`\n${renderObservation(observation)}`);
  const failures = findFailures(observation);
  if (failures.length > 0) throw new Error(failures.join('; '));
  console.log(`\nPASSED: ${observation.pods.length} pods shared one limit, and never exceeded it.`);
  console.log('To repeat these steps by hand, or on your own cluster, see docs/start/kubernetes.md.');
}

async function finish(cluster: DemoCluster): Promise<void> {
  if (isKept)
    return console.log(`
The cluster is still running. To use it, and to remove it:

  ${cluster.command} kubectl get pods -A
  ${cluster.end}`);
  console.log('\nRemoving the cluster. To keep it, run make demo-kubernetes KEEP=1.');
  await cluster.stop().catch((error: Error) => {
    console.error(`failed to remove the cluster: ${error.message}\nhint: ${cluster.end}`);
    process.exitCode ??= 1;
  });
}

function reportFailure(error: Error): undefined {
  console.error(interruption.signal.aborted ? '\nInterrupted.' : `\nFAILED: ${error.message}`);
  process.exitCode ??= 1;
}

begin(`Create the cluster ${NAME}, with a kubeconfig of its own`);
const cluster = await createDemoCluster(NAME, interruption.signal).catch(reportFailure);
if (cluster !== undefined) {
  await demonstrate(cluster).catch(reportFailure);
  await finish(cluster);
}
