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
    'Prints a plan and asks for confirmation. It then removes namespace labels and fences, restarts each workload that has sidecars,\n' +
    'sets ENFORCED to Unknown on every policy, and runs helm uninstall. It lists pods that it cannot restart. Policies and etcd volumes\n' +
    'are kept. Run it again to continue after a failure, or after another tool has removed the control plane.',
  examples: [
    ['kubectl flyball uninstall --dry-run', 'print the plan'],
    ['kubectl flyball uninstall --yes', 'in a script'],
  ],
  table: {
    dryRun: { ...SWITCH, flag: '--dry-run', doc: 'Only print what would be done.' },
    yes: { ...SWITCH, flag: '--yes', doc: 'Skip the confirmation prompt.' },
    timeout: {
      flag: '--timeout',
      parser: duration(1_000),
      default: '10m',
      doc: 'How long to wait for each workload, and for helm.',
    },
    ...KUBECTL_SETTINGS,
  },
  positionals: { max: 0, hint: () => 'This command detects the installation automatically' },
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
    terminal.err(`${summarize(plan)}\n`);
    return EXIT.ok;
  },
});

/**
 * Checks that helm works and that the release contains only Flyball. Without this early check, the uninstall would fail
 * only after every agent had been restarted.
 */
async function checkRelease(kubectl: Kubectl, release: string, namespace: string): Promise<void> {
  const printed = await runHelm(kubectl, 'get', 'metadata', release, '--namespace', namespace, '-o', 'json');
  const { chart } = JSON.parse(printed) as { readonly chart: string };
  if (chart !== 'flyball')
    throw new Problem(
      'CONFLICT',
      `the release ${release} contains more than Flyball: remove Flyball from the chart ${chart}, and run this command again`,
    );
}

function describe({ kept }: RemovalPlan, steps: readonly RemovalStep[]): string {
  const lines = [
    steps.length === 0 ? 'Nothing left to do.' : 'Steps:',
    ...steps.map(({ words }) => `  ${words}`),
    ...(kept.length === 0 ? [] : [REMAINING_SIDECARS_HEADING]),
    ...kept.map(
      ({ workload, namespace, pods, why }) => `  ${workload} in ${namespace} (${countPods(pods)}): ${why}`,
    ),
  ];
  return `${lines.join('\n')}\n`;
}

const REMAINING_SIDECARS_HEADING =
  'These workloads keep their sidecars, which may deny calls under shared limits without a control plane:';

async function confirm(terminal: Terminal): Promise<void> {
  const input = await terminal.readLine('Agents will run without limits. Continue? [y/N] ');
  if (!/^y(?:es)?$/i.test(input.trim()))
    throw new Problem('FORBIDDEN', 'nothing was changed: enter y to confirm, or pass --yes');
}

function summarize({ installation }: RemovalPlan): string {
  if (installation !== undefined && installation.release === undefined)
    return `The control plane in ${installation.namespace} is still running because it is not managed by Helm: remove it with the tool that manages it, and run this command again.`;
  return 'Flyball is uninstalled. To also delete policies and etcd volumes, see docs/kubernetes/uninstall.md#remove-policies-and-volumes';
}
