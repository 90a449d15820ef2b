// Changes the sidecar image of one running pod, and rolls back if that fails.

import { setTimeout as pause } from 'node:timers/promises';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { SIDECAR } from '../../operator/inject/sidecar-container.ts';
import type { GovernedPod } from '../doctor/components.ts';
import { type ContainerStatus, type PodResource, PULL_FAILURES } from '../doctor/resources.ts';
import type { Kubectl } from './kubectl.ts';

/** The maximum number of polls while waiting for the image to be pulled and the sidecar to become ready. */
const MAX_POLLS = 120;
const POLL_MS = 1_000;

/** Maximum length of an image name in messages. The name is untrusted input from the pod's creator. */
export const MAX_IMAGE = 256;

/**
 * Changes the sidecar's image, and resolves once the sidecar is ready with `image`. `pollMs` is the polling interval.
 *
 * @throws Problem (UNAVAILABLE) if the image cannot be pulled or does not become ready. The old image is restored
 * first, and the message describes the pod's state.
 * @throws If kubectl fails.
 */
export async function upgradePod(
  kubectl: Pick<Kubectl, 'run'>,
  { pod, status, image: old }: GovernedPod,
  image: string,
  pollMs = POLL_MS,
): Promise<void> {
  const sidecar = new PodSidecar(kubectl, pod, pollMs);
  const reasonOf = (now: ContainerStatus | undefined): string => now?.state?.waiting?.reason ?? '';
  // The first start of a container does not count as a restart.
  const isUpgraded = (now: ContainerStatus): boolean =>
    now.ready &&
    (status === undefined || PULL_FAILURES.has(reasonOf(status)) || now.restartCount > status.restartCount);
  const warnedBefore = await sidecar.warningsAbout(image);
  await sidecar.setImage(image);
  const isUnpulled = async (now: ContainerStatus): Promise<boolean> => {
    // Check the pod's events, because an init container that exited with 0 stays "completed" even if its new image
    // cannot be pulled.
    if (now.state?.terminated !== undefined)
      return (await sidecar.warningsAbout(image)).some((warning) => !warnedBefore.includes(warning));
    // A pull failure may refer to the old image, because that status remains until the kubelet has tried the new image.
    return PULL_FAILURES.has(reasonOf(now)) && (!PULL_FAILURES.has(reasonOf(status)) || now.image === image);
  };
  const seen = await sidecar.until((now) => isUpgraded(now) || isUnpulled(now));
  if (seen !== undefined && isUpgraded(seen)) return;
  const { namespace = '', name } = pod.metadata;
  const cause =
    seen === undefined
      ? 'did not become ready'
      : `could not be pulled (${reasonOf(seen) || 'see the pod events'})`;
  const outcome = await rollBack(sidecar, old);
  throw new Problem(
    'UNAVAILABLE',
    `${image} ${cause} in ${namespace}/${name}, ${outcome}; the remaining pods are unchanged: kubectl describe pod ${name} -n ${namespace}`,
  );
}

/** Restores the old image. Resolves to a clause that describes the pod's state. */
async function rollBack(sidecar: PodSidecar, image: string): Promise<string> {
  const shown = toPrintable(image, MAX_IMAGE);
  try {
    await sidecar.setImage(image);
  } catch (error) {
    return `and the rollback to ${shown} failed (${toProblem(error).message}), so correct the chart's image and upgrade again`;
  }
  const isReady = (await sidecar.until(({ ready }) => ready)) !== undefined;
  return isReady
    ? `which was rolled back to ${shown}`
    : `which was rolled back to ${shown} but is not ready yet`;
}

class PodSidecar {
  readonly #kubectl: Pick<Kubectl, 'run'>;
  /** The kubectl arguments that identify the pod. */
  readonly #pod: readonly string[];
  readonly #pollMs: number;

  constructor(kubectl: Pick<Kubectl, 'run'>, { metadata }: PodResource, pollMs: number) {
    this.#kubectl = kubectl;
    this.#pod = ['pod', metadata.name, '-n', metadata.namespace ?? ''];
    this.#pollMs = pollMs;
  }

  async setImage(image: string): Promise<void> {
    const patch = { spec: { initContainers: [{ name: SIDECAR, image }] } };
    await this.#kubectl.run('patch', ...this.#pod, '--type=strategic', '-p', JSON.stringify(patch));
  }

  /**
   * Returns the pod's warning events that mention this image. Each event is returned as a string, which changes when
   * the event recurs. Returns an empty list if the user lacks permission to list events.
   */
  async warningsAbout(image: string): Promise<readonly string[]> {
    const [, name, ...namespace] = this.#pod;
    const fields = `--field-selector=involvedObject.name=${name},type=Warning`;
    const form = 'jsonpath={range .items[*]}{.metadata.resourceVersion} {.message}{"\\n"}{end}';
    const printed = await this.#kubectl
      .run('get', 'events', ...namespace, fields, '-o', form)
      .catch(() => '');
    return printed.split('\n').filter((line) => line.includes(`"${image}"`));
  }

  /** Polls until the container status matches, and resolves to that status. Resolves to undefined on timeout. */
  async until(
    isWanted: (status: ContainerStatus) => boolean | Promise<boolean>,
  ): Promise<ContainerStatus | undefined> {
    for (let poll = 0; poll < MAX_POLLS; poll++) {
      await pause(this.#pollMs);
      const now = JSON.parse(await this.#kubectl.run('get', ...this.#pod, '-o', 'json')) as PodResource;
      const status = now.status?.initContainerStatuses?.find(({ name }) => name === SIDECAR);
      if (status !== undefined && (await isWanted(status))) return status;
    }
    return undefined;
  }
}
