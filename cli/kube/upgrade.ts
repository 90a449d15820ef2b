// `kubectl flyball upgrade`: upgrades running sidecars to the installation's image, without restarting their agents.

import { setTimeout as pause } from 'node:timers/promises';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, duration } from '../../lib/runtime/setting-parsers.ts';
import { EXIT } from '../command/command.ts';
import { countPods, type GovernedPod, governedPods } from '../doctor/components.ts';
import type { PodResource } from '../doctor/resources.ts';
import { clusterCommand } from './cluster-command.ts';
import { findInstallation, injectionOf } from './installation.ts';
import { KUBECTL_SETTINGS, Kubectl, NAMESPACE_SETTING } from './kubectl.ts';
import { MAX_IMAGE, upgradePod } from './upgrade-pod.ts';

type UpgradePlan =
  | { readonly kind: 'upgrade'; readonly image: string; readonly due: readonly GovernedPod[] }
  /** The upgrade cannot start yet. `problem` has the reason and the fix. */
  | { readonly kind: 'rejected'; readonly problem: string };

type UpgradeRequest = {
  /** The image that newly injected sidecars get. */
  readonly image: string;
  /** The images of the running operators. */
  readonly operatorImages: readonly string[];
  readonly governed: readonly GovernedPod[];
};

export const clusterUpgrade = clusterCommand({
  name: 'upgrade',
  summary: "upgrade running sidecars to the control plane's image, without restarting their agents",
  group: 'operate',
  usage: ['upgrade [-n NAMESPACE | -A] [--dry-run] [--pause DURATION]'],
  description:
    'Pods keep the sidecar that they started with. This command updates the sidecar image in the running pods of a namespace,\n' +
    "one pod at a time. Kubernetes restarts only that container. For a few seconds, the agent's connections are\n" +
    'refused, and SDKs retry them. The command stops at the first sidecar that fails to pull the image or to\n' +
    'become ready, and rolls that sidecar back.',
  examples: [
    ['kubectl flyball upgrade -A --dry-run', 'list sidecars that run a different version'],
    ['kubectl flyball upgrade -n agents --pause 30s', 'slowly'],
  ],
  table: {
    namespace: NAMESPACE_SETTING,
    all: {
      flag: '--all-namespaces',
      short: '-A',
      parser: boolean(),
      default: 'false',
      doc: 'In all namespaces.',
    },
    dryRun: { flag: '--dry-run', parser: boolean(), default: 'false', doc: 'Only print what would be done.' },
    pause: { flag: '--pause', parser: duration(), default: '5s', doc: 'How long to wait between pods.' },
    ...KUBECTL_SETTINGS,
  },
  positionals: { max: 0, hint: () => 'To select a namespace, use -n NAME' },
  run: async ({ settings, terminal }) => {
    const kubectl = new Kubectl(settings);
    const namespace = settings.all ? undefined : (settings.namespace ?? (await kubectl.currentNamespace()));
    const [installation, pods] = await Promise.all([
      findInstallation(kubectl),
      kubectl.list<PodResource>(['pods']),
    ]);
    const plan = planUpgrade({
      image: injectionOf(installation).image,
      operatorImages: installation.pods.flatMap(({ spec }) => spec.containers[0]?.image ?? []),
      governed: governedPods({ pods }).filter(
        ({ pod }) => namespace === undefined || pod.metadata.namespace === namespace,
      ),
    });
    if (plan.kind === 'rejected') throw new Problem('UNSUPPORTED', plan.problem);
    const { image, due } = plan;
    for (const [at, governed] of due.entries()) {
      if (at > 0 && !settings.dryRun) await pause(settings.pause);
      const { metadata } = governed.pod;
      const before = toPrintable(governed.image, MAX_IMAGE);
      terminal.out(`${metadata.namespace}/${metadata.name}: ${before} -> ${image}\n`);
      if (!settings.dryRun) await upgradePod(kubectl, governed, image);
    }
    terminal.err(`${summarize(due, image, settings.dryRun)}\n`);
    return EXIT.ok;
  },
});

function summarize(due: readonly GovernedPod[], image: string, isDryRun: boolean): string {
  if (due.length === 0) return `all sidecars already use the image ${image}`;
  return `${countPods(due)} ${isDryRun ? 'would be' : 'were'} upgraded`;
}

/** A sidecar must never be newer than any operator, because an older operator may not understand its messages. */
export function planUpgrade({ image, operatorImages, governed }: UpgradeRequest): UpgradePlan {
  const older = operatorImages.find((running) => isOlder(running, image));
  if (older !== undefined)
    return {
      kind: 'rejected',
      problem: `the control plane (${older}) is older than ${image}: run helm upgrade first, and wait for kubectl rollout status`,
    };
  const due = governed.filter((each) => each.image !== image);
  const newer = due.find((each) => isOlder(image, each.image));
  if (newer === undefined) return { kind: 'upgrade', image, due };
  const { namespace, name } = newer.pod.metadata;
  return {
    kind: 'rejected',
    problem: `the control plane (${image}) is older than the sidecar of ${namespace}/${name} (${newer.image}): run helm upgrade first`,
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
