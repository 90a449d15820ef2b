// `kubectl flyball uninstall`: removes Flyball from a cluster, in an order that keeps agents working.

import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, duration } from '../../lib/runtime/setting-parsers.ts';
import { EXIT, type Terminal } from '../command/command.ts';
import { countPods } from '../doctor/components.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { runHelm } from './uninstall/helm.ts';
import { planRemoval, type RemovalPlan } from './uninstall/removal-plan.ts';
import { type RemovalStep, toSteps } from './uninstall/removal-steps.ts';
import { surveyCluster } from './uninstall/removal-survey.ts';

const SWITCH = { parser: boolean(), default: 'false' } as const;

export const clusterUninstall = clusterCommand({
  name: 'uninstall',
  summary: 'restart agents without their sidecars, then remove the control plane',
  group: 'operate',
  usage: ['uninstall [--dry-run] [--yes] [--timeout DURATION]'],
  description:
    'Shows its steps and asks. Then it takes the labels off namespaces, restarts each workload that has sidecars, sets ENFORCED of\n' +
    'every policy to Unknown, and runs helm uninstall. It names the pods that it cannot restart. Policies and the volumes of etcd\n' +
    'stay. Run it again to go on after a failure, or after another tool has removed the control plane.',
  examples: [
    ['kubectl flyball uninstall --dry-run', 'what it would do'],
    ['kubectl flyball uninstall --yes', 'in a script'],
  ],
  table: {
    dryRun: { ...SWITCH, flag: '--dry-run', doc: 'Only print what would be done.' },
    yes: { ...SWITCH, flag: '--yes', doc: 'Do not ask.' },
    timeout: {
      flag: '--timeout',
      parser: duration(1_000),
      default: '10m',
      doc: 'How long to wait for each workload, and for helm.',
    },
    ...KUBECTL_SETTINGS,
  },
  positionals: { max: 0, hint: () => 'The command finds the installation by itself' },
  run: async ({ settings, terminal }) => {
    const kubectl = new Kubectl(settings);
    const plan = planRemoval(await surveyCluster(kubectl));
    const { installation } = plan;
    if (installation?.release !== undefined)
      await checkRelease(kubectl, installation.release, installation.namespace);
    const steps = toSteps(plan, kubectl, settings.timeout);
    terminal.out(describe(plan, steps), 'prose');
    if (settings.dryRun) return EXIT.ok;
    if (steps.length > 0 && !settings.yes) await confirm(terminal);
    for (const [at, step] of steps.entries()) {
      terminal.err(`${at + 1}/${steps.length} ${step.words}\n`);
      await step.run();
    }
    terminal.err(`${sumUp(plan)}\n`);
    return EXIT.ok;
  },
});

/** Checks helm and its release first. Otherwise the uninstall would fail only after every agent was restarted. */
async function checkRelease(kubectl: Kubectl, release: string, namespace: string): Promise<void> {
  const printed = await runHelm(kubectl, 'get', 'metadata', release, '--namespace', namespace, '-o', 'json');
  const { chart } = JSON.parse(printed) as { readonly chart: string };
  if (chart !== 'flyball')
    throw new Problem(
      'CONFLICT',
      `the release ${release} holds more than Flyball: take Flyball out of the chart ${chart}, and run this again`,
    );
}

function describe({ kept }: RemovalPlan, steps: readonly RemovalStep[]): string {
  const lines = [
    steps.length === 0 ? 'Nothing is left to do.' : 'Steps:',
    ...steps.map(({ words }) => `  ${words}`),
    ...(kept.length === 0 ? [] : [KEPT]),
    ...kept.map(
      ({ workload, namespace, pods, why }) => `  ${workload} in ${namespace} (${countPods(pods)}): ${why}`,
    ),
  ];
  return `${lines.join('\n')}\n`;
}

const KEPT = 'These keep their sidecars, which without a control plane may deny calls under shared limits:';

async function confirm(terminal: Terminal): Promise<void> {
  const answer = await terminal.readLine('Agents will run without limits. Go on? [y/N] ');
  if (!/^y(?:es)?$/i.test(answer.trim()))
    throw new Problem('FORBIDDEN', 'nothing was changed: answer y, or give --yes');
}

function sumUp({ installation }: RemovalPlan): string {
  if (installation !== undefined && installation.release === undefined)
    return `The control plane in ${installation.namespace} still runs, because another tool than helm manages it: remove it there, and run this again.`;
  return 'Flyball is uninstalled. To delete policies and the volumes of etcd too: docs/kubernetes/install.md#remove-policies-and-volumes';
}
