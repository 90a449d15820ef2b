// Recognizes the two phases in which a healthy pod's sidecar is not connected: startup and shutdown. Jobs pass through
// these phases all the time, so neither is a fault. No call bypasses the sidecar in either phase.

import type { V1Pod } from '@kubernetes/client-node';
import type { Json, Pod } from '../../inject/pod.ts';
import { enforcerStatusOf } from './gateway-pod.ts';

type PodWithStatus = Partial<Pod> & Json<Pick<V1Pod, 'status'>>;

/** The time that a new sidecar has to connect. On an overloaded node that took up to 13 s. */
const CONNECT_MS = 30_000;

/** The time that a node has to mount a pod's volumes and pull the sidecar's image. */
const PREPARE_MS = 300_000;

/** A time interval on the node's clock, in Unix milliseconds. */
export type StartupPeriod = { readonly startMs: number; readonly durationMs: number };

/** The period in which the pod's sidecar may still be starting. Returns undefined if it has failed or was restarted. */
export function readStartupPeriod(pod: PodWithStatus): StartupPeriod | undefined {
  const { status } = pod;
  const sidecar = enforcerStatusOf(pod);
  if (sidecar === undefined || sidecar.restartCount > 0) return undefined;
  const { running, waiting } = sidecar.state ?? {};
  if (running?.startedAt !== undefined)
    return { startMs: Date.parse(running.startedAt), durationMs: CONNECT_MS };
  const isPreparing = waiting?.reason === 'PodInitializing' || waiting?.reason === 'ContainerCreating';
  if (!isPreparing || status?.startTime === undefined) return undefined;
  return { startMs: Date.parse(status.startTime), durationMs: PREPARE_MS };
}

/** Whether `wallMs` is in the startup period. Tolerates a node clock that is ahead by up to the period's duration. */
export function isStarting(period: StartupPeriod | undefined, wallMs: number): boolean {
  return period !== undefined && Math.abs(wallMs - period.startMs) < period.durationMs;
}

/** Whether all regular containers have exited and will not restart. Kubelet then stops the sidecar, before the pod's phase changes. */
export function isFinishing({ spec, status }: PodWithStatus): boolean {
  const exits = status?.containerStatuses?.map(({ state }) => state?.terminated?.exitCode) ?? [];
  const isFinal = (code: number | undefined): boolean =>
    spec?.restartPolicy === 'Never' ? code !== undefined : spec?.restartPolicy === 'OnFailure' && code === 0;
  return exits.length > 0 && exits.every(isFinal);
}
