// Watches the agents of examples/kubernetes, through the provider's meter and their own logs.

import { setTimeout as pause } from 'node:timers/promises';
import { type Arrived, toArrived } from '../../examples/provider/excess.ts';
import type { MeterReport } from '../../examples/provider/meter.ts';
import type { Cluster } from '../cluster/cluster.ts';

const NAMESPACE = 'flyball-demo';
const METER = `/api/v1/namespaces/${NAMESPACE}/services/provider:80/proxy/meter`;

/** The agents are watched for this long, and again if a pod has not yet been both allowed and denied. */
export const WATCH_MS = 20_000;
const MAX_WATCHES = 4;

export type PodCalls = {
  readonly name: string;
  /** The pod's calls that the provider received. */
  readonly passed: readonly Arrived[];
  /** The messages of the 429 responses in the pod's log. */
  readonly denials: readonly string[];
};

export type Observation = { readonly elapsedMs: number; readonly pods: readonly PodCalls[] };

/** Whether the pod got a part of the limit, and no more than a part. */
export function isSharing({ passed, denials }: PodCalls): boolean {
  return passed.length > 0 && denials.length > 0;
}

/** Resolves to the calls that the agents make from now on. The policy must already be enforced. */
export async function watchAgents(cluster: Cluster, signal: AbortSignal): Promise<Observation> {
  const kubectl = (...args: string[]): Promise<string> => cluster.run('kubectl', ['-n', NAMESPACE, ...args]);
  const readMeter = async (): Promise<MeterReport> => JSON.parse(await kubectl('get', '--raw', METER));
  await kubectl('rollout', 'status', 'deployment', '--timeout=3m');
  const names = (
    await kubectl('get', 'pods', '-l', 'app=agent', '-o', 'jsonpath={.items[*].metadata.name}')
  ).split(' ');
  const readDenials = async (pod: string): Promise<readonly string[]> =>
    (await kubectl('logs', pod, '-c', 'agent')).match(/^429 .*/gm) ?? [];

  const earlierDenials = await Promise.all(names.map(readDenials));
  const startMs = performance.now();
  const earlierCalls = (await readMeter()).total.calls;
  for (let watches = 1; ; watches++) {
    await pause(WATCH_MS, undefined, { signal });
    const arrivals = (await readMeter()).arrivals.filter(({ number }) => number > earlierCalls);
    const elapsedMs = performance.now() - startMs;
    const pods = await Promise.all(
      names.map(async (name, i) => ({
        name,
        passed: arrivals.filter(({ account }) => account === name).map(toArrived),
        denials: (await readDenials(name)).slice(earlierDenials[i]?.length),
      })),
    );
    if (pods.every(isSharing) || watches === MAX_WATCHES) return { elapsedMs, pods };
  }
}
