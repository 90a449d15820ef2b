// `kubectl flyball stop`, `resume` and `stops`.

import type { StopTarget } from '../../core/policy/stop-rule.ts';
import { Problem } from '../../runtime/problem.ts';
import { boolean } from '../../runtime/setting-parsers.ts';
import type { Invocation } from '../command/command.ts';
import { controlStops } from '../stop/machine-stops.ts';
import { LIST_FLAGS, liftStop, listStops, makeStop, type StopActor } from '../stop/stop-actions.ts';
import { checkTyping, END_FLAGS, readEnd, readTarget, TARGET_FLAGS } from '../stop/stop-flags.ts';
import { toTargetFlags } from '../stop/stop-words.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';
import { withReadyOperator } from './ready-operator.ts';

const TARGET = {
  ...TARGET_FLAGS,
  namespace: {
    ...TARGET_FLAGS.namespace,
    doc: 'The namespace; by default that of the context. Alone: all of its agents.',
  },
  allNamespaces: {
    flag: '--all-namespaces',
    short: '-A',
    parser: boolean(),
    default: 'false',
    doc: 'In every namespace.',
  },
  ...KUBECTL_SETTINGS,
} as const;

/** Runs `act` on the target that the flags name, under the user's name in the cluster. */
async function actOn(
  {
    settings,
    words,
    rest,
    terminal,
  }: Pick<Invocation<typeof TARGET>, 'settings' | 'words' | 'rest' | 'terminal'>,
  act: (actor: StopActor, target: StopTarget) => Promise<number>,
): Promise<number> {
  const named = readTarget(settings, [...words, ...rest]);
  if (settings.allNamespaces && named.namespace !== undefined)
    throw new Problem('INVALID', '--all-namespaces does not go with --namespace: give one of them');
  const kubectl = new Kubectl(settings);
  const isPlaced = settings.everything || settings.allNamespaces || named.namespace !== undefined;
  const [target, by] = await Promise.all([
    isPlaced ? named : kubectl.currentNamespace().then((namespace) => ({ ...named, namespace })),
    kubectl.currentUser(),
  ]);
  return withReadyOperator(kubectl, (health) =>
    act({ by, store: controlStops(health, terminal), terminal, toResume }, target),
  );
}

function toResume(target: StopTarget): string {
  const isEverywhere = target.namespace === undefined && Object.keys(target).length > 0;
  return `kubectl flyball resume ${toTargetFlags(target)}${isEverywhere ? ' -A' : ''}`;
}

export const clusterStop = clusterCommand({
  name: 'stop',
  summary: 'stop an agent, user, session, tool or namespace now',
  group: 'intervene',
  usage: ['stop TARGET [-n NAMESPACE | -A] [--for DURATION | --until TIME] [--reason TEXT]'],
  description:
    'Within a second after the operator receives the stop, open responses end, and held and new calls are denied with the reason.\n' +
    'TARGET is --everything, or one or more of --agent, --user, --session, --tool and -n. It needs the right to forward ports to\n' +
    'an operator; others write the field `stops` of a policy. More: docs/stops.md.',
  examples: [
    ['kubectl flyball stop --agent researcher -n team-a --reason "it loops"', 'until it is resumed'],
    [
      'kubectl flyball stop --tool send_email -A --for 30m',
      'agents of every namespace go on without this tool',
    ],
  ],
  table: { ...TARGET, ...END_FLAGS },
  run: async (invocation) => {
    checkTyping(invocation.settings);
    const end = readEnd(invocation.settings, Date.now());
    return actOn(invocation, (actor, target) => makeStop(actor, { target, ...end }));
  },
});

export const clusterResume = clusterCommand({
  name: 'resume',
  summary: 'lift a stop',
  group: 'intervene',
  exitCodes: { 1: 'there is no such stop' },
  usage: ['resume TARGET [-n NAMESPACE | -A]'],
  description:
    'Lifts the stop that was made with the same TARGET, and no other. The exit code is 1 if there is no such stop. A stop in a\n' +
    'policy is lifted by editing the policy.',
  examples: [['kubectl flyball resume --agent researcher -n team-a', 'its next call passes']],
  table: TARGET,
  run: (invocation) => actOn(invocation, liftStop),
});

export const clusterStops = clusterCommand({
  name: 'stops',
  summary: 'what is stopped, and who stopped or resumed what',
  group: 'intervene',
  usage: ['stops [--history] [--json]'],
  description:
    'Lists the stops that commands have made, in all namespaces. Stops of a policy are in its field `stops`.',
  examples: [['kubectl flyball stops --history', 'every stop and resume, newest last']],
  table: { ...LIST_FLAGS, ...KUBECTL_SETTINGS },
  run: async ({ settings, words, terminal }) => {
    if (words.length > 0)
      throw new Problem(
        'INVALID',
        `unexpected argument "${words[0]}". To stop an agent: kubectl flyball stop`,
      );
    return withReadyOperator(new Kubectl(settings), (health) =>
      listStops(controlStops(health, terminal), settings, terminal),
    );
  },
});
