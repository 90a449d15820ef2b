// Plans an upgrade: which sidecars get a new image, and whether the control plane is ready for them.

import type { GovernedPod } from '../doctor/components.ts';

export type UpgradePlan =
  | { readonly kind: 'upgrade'; readonly image: string; readonly due: readonly GovernedPod[] }
  /** The upgrade cannot start yet. `problem` has the reason and the fix. */
  | { readonly kind: 'rejected'; readonly problem: string };

export type UpgradeRequest = {
  /** The image that newly injected sidecars get. */
  readonly image: string;
  /** The images of the running operators. */
  readonly operatorImages: readonly string[];
  readonly governed: readonly GovernedPod[];
};

/** A sidecar must never be newer than any operator, because an older operator may not understand its messages. */
export function planUpgrade({ image, operatorImages, governed }: UpgradeRequest): UpgradePlan {
  const older = operatorImages.find((running) => isOlder(running, image));
  if (older !== undefined)
    return {
      kind: 'rejected',
      problem: `the control plane is older (${older}) than ${image}: helm upgrade it first, and wait for kubectl rollout status`,
    };
  const due = governed.filter((each) => each.image !== image);
  const newer = due.find((each) => isOlder(image, each.image));
  if (newer === undefined) return { kind: 'upgrade', image, due };
  const { namespace, name } = newer.pod.metadata;
  return {
    kind: 'rejected',
    problem: `the control plane is older (${image}) than the sidecar of ${namespace}/${name} (${newer.image}): helm upgrade it first`,
  };
}

/** Compares the versions in the image tags. Returns false if a tag has no version. */
function isOlder(image: string, other: string): boolean {
  const [own, others] = [versionOf(image), versionOf(other)];
  if (own === undefined || others === undefined) return false;
  const at = own.findIndex((part, position) => part !== others[position]);
  return at >= 0 && (own[at] ?? 0) < (others[at] ?? 0);
}

function versionOf(image: string): readonly number[] | undefined {
  return /:v?(\d+)\.(\d+)\.(\d+)(?:[-+@][^/]*)?$/.exec(image)?.slice(1).map(Number);
}
