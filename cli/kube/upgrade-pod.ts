// Gives the sidecar of one running pod another image, or else leaves it with the one that it had.

import { setTimeout as pause } from 'node:timers/promises';
import { SIDECAR } from '../../operator/inject/sidecar-container.ts';
import { toPrintable } from '../../runtime/printable.ts';
import { Problem, toProblem } from '../../runtime/problem.ts';
import type { Governed } from '../doctor/parts.ts';
import type { ContainerStatus, PodResource } from '../doctor/resources.ts';
import type { Kubectl } from './kubectl.ts';

/** For the image to be pulled and the sidecar to be ready. */
const MAX_LOOKS = 120;
const LOOK_MS = 1_000;

/** Longest name of an image that is shown: whoever made the pod wrote it. */
export const MAX_IMAGE = 256;

/** Why a container waits, in the words of kubelet, when it cannot get its image. */
const UNPULLED = new Set([
  ...['ErrImagePull', 'ImagePullBackOff', 'ErrImageNeverPull', 'InvalidImageName', 'ImageInspectError'],
  ...['RegistryUnavailable', 'SignatureValidationFailed'],
]);

/**
 * Resolves once the sidecar is ready with `image`. Where it cannot be pulled or does not become ready, puts the old image back and rejects
 * with a Problem (UNAVAILABLE) that says how the pod stands. Rejects with the Problems of kubectl too. `lookMs`: between two reads of the pod.
 */
export async function upgradePod(
  kubectl: Pick<Kubectl, 'run'>,
  { pod, status, image: old }: Governed,
  image: string,
  lookMs = LOOK_MS,
): Promise<void> {
  const sidecar = new PodSidecar(kubectl, pod, lookMs);
  const reasonOf = (now: ContainerStatus | undefined): string => now?.state?.waiting?.reason ?? '';
  // The first start of a container is no restart.
  const isUpgraded = (now: ContainerStatus): boolean =>
    now.ready &&
    (status === undefined || UNPULLED.has(reasonOf(status)) || now.restartCount > status.restartCount);
  const warnedBefore = await sidecar.warningsAbout(image);
  await sidecar.setImage(image);
  const isUnpulled = async (now: ContainerStatus): Promise<boolean> => {
    // Kubelet goes on showing an init container that has ended with 0 as completed, whatever keeps it from starting again.
    if (now.state?.terminated !== undefined)
      return (await sidecar.warningsAbout(image)).some((warning) => !warnedBefore.includes(warning));
    // One that could not pull its old image says so until kubelet has tried the new one.
    return UNPULLED.has(reasonOf(now)) && (!UNPULLED.has(reasonOf(status)) || now.image === image);
  };
  const seen = await sidecar.until((now) => isUpgraded(now) || isUnpulled(now));
  if (seen !== undefined && isUpgraded(seen)) return;
  const { namespace = '', name } = pod.metadata;
  const cause =
    seen === undefined ? 'does not become ready' : `cannot be pulled (${reasonOf(seen) || 'see its events'})`;
  const outcome = await putBack(sidecar, old);
  throw new Problem(
    'UNAVAILABLE',
    `${image} ${cause} in ${namespace}/${name}, ${outcome}; the remaining pods are unchanged: kubectl describe pod ${name} -n ${namespace}`,
  );
}

/** Resolves to how the pod stands then. */
async function putBack(sidecar: PodSidecar, image: string): Promise<string> {
  const shown = toPrintable(image, MAX_IMAGE);
  try {
    await sidecar.setImage(image);
  } catch (error) {
    return `and ${shown} could not be put back (${toProblem(error).message}), so correct the chart's image and upgrade again`;
  }
  const isReady = (await sidecar.until(({ ready }) => ready)) !== undefined;
  return isReady ? `which runs ${shown} again` : `which has ${shown} again but is not ready yet`;
}

class PodSidecar {
  readonly #kubectl: Pick<Kubectl, 'run'>;
  /** The pod in the words of kubectl. */
  readonly #pod: readonly string[];
  readonly #lookMs: number;

  constructor(kubectl: Pick<Kubectl, 'run'>, { metadata }: PodResource, lookMs: number) {
    this.#kubectl = kubectl;
    this.#pod = ['pod', metadata.name, '-n', metadata.namespace ?? ''];
    this.#lookMs = lookMs;
  }

  async setImage(image: string): Promise<void> {
    const patch = { spec: { initContainers: [{ name: SIDECAR, image }] } };
    await this.#kubectl.run('patch', ...this.#pod, '--type=strategic', '-p', JSON.stringify(patch));
  }

  /** The warning events of the pod that name this image, each by a text that changes when it is repeated. None without the right to list events. */
  async warningsAbout(image: string): Promise<readonly string[]> {
    const [, name, ...namespace] = this.#pod;
    const fields = `--field-selector=involvedObject.name=${name},type=Warning`;
    const form = 'jsonpath={range .items[*]}{.metadata.resourceVersion} {.message}{"\\n"}{end}';
    const printed = await this.#kubectl
      .run('get', 'events', ...namespace, fields, '-o', form)
      .catch(() => '');
    return printed.split('\n').filter((line) => line.includes(`"${image}"`));
  }

  /** The first status that is wanted; undefined where none comes in time. */
  async until(
    isWanted: (status: ContainerStatus) => boolean | Promise<boolean>,
  ): Promise<ContainerStatus | undefined> {
    for (let look = 0; look < MAX_LOOKS; look++) {
      await pause(this.#lookMs);
      const now = JSON.parse(await this.#kubectl.run('get', ...this.#pod, '-o', 'json')) as PodResource;
      const status = now.status?.initContainerStatuses?.find(({ name }) => name === SIDECAR);
      if (status !== undefined && (await isWanted(status))) return status;
    }
    return undefined;
  }
}
