// The `kubectl flyball agents` command.

import { abbreviateList } from '../../core/common/abbreviate-list.ts';
import { toDuration } from '../../core/common/duration.ts';
import { type AgentRecord, RECORD_DAYS } from '../../lib/admin/agent-record.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { boolean } from '../../lib/runtime/setting-parsers.ts';
import { EXIT } from '../command/command.ts';
import { namespaceFlags } from '../command/namespace-flags.ts';
import { type OutputStyle, outStyle } from '../command/output-style.ts';
import { toJsonText } from '../terminal/json.ts';
import { tableLines } from '../terminal/table.ts';
import { withClusterAdmin } from './cluster-admin.ts';
import { clusterCommand } from './cluster-command.ts';
import { KUBECTL_SETTINGS, Kubectl } from './kubectl.ts';

export const clusterAgents = clusterCommand({
  name: 'agents',
  summary: 'list agents with their pods, owner, policies and last call',
  group: 'observe',
  usage: ['agents [-n NAMESPACE | -A] [--json]'],
  description:
    `Lists agents that have pods or made calls in the last ${RECORD_DAYS} days. NONE marks agents that no policy selects. A policy\n` +
    'name that begins with / is a ClusterRateLimitPolicy.',
  examples: [
    ['kubectl flyball agents -n team-a', 'the agents of one namespace'],
    [
      "kubectl flyball agents -A --json | jq '.[] | select(.podsWithoutPolicy != [])'",
      'agents without a policy',
    ],
  ],
  table: {
    ...namespaceFlags("Defaults to the current context's namespace.", 'All namespaces that you can access.'),
    json: {
      flag: '--json',
      parser: boolean(),
      default: 'false',
      doc: 'Print a JSON list, with the names of all pods and owners.',
    },
    ...KUBECTL_SETTINGS,
  },
  positionals: { max: 0, hint: () => 'To select a namespace, use -n NAME' },
  run: async ({ settings, terminal }) => {
    const kubectl = new Kubectl(settings);
    const namespace = settings.allNamespaces
      ? undefined
      : (settings.namespace ?? (await kubectl.currentNamespace()));
    const agents = await withClusterAdmin(kubectl, namespace, (admin) => admin.agents(namespace));
    const lines = () => agentLines(agents, namespace, createClock().wallMs(), outStyle(terminal));
    terminal.out(settings.json ? toJsonText(agents) : `${lines().join('\n')}\n`);
    return EXIT.ok;
  },
});

/** Renders the agent table, with a hint if any agent has no policy. `namespace` is undefined for all namespaces. */
export function agentLines(
  agents: readonly AgentRecord[],
  namespace: string | undefined,
  wallMs: number,
  style?: OutputStyle,
): string[] {
  if (agents.length === 0)
    return [namespace === undefined ? 'no agents' : `no agents in the namespace ${namespace} (-A shows all)`];
  const head = ['agent', 'pods', 'owner', 'policies', 'last call'];
  const rows = agents.map((each) => [
    namespace === undefined ? `${each.namespace}/${each.agent}` : each.agent,
    podsText(each),
    firstOf(each.owners, 1),
    policiesText(each),
    lastCallText(each, wallMs),
  ]);
  const unselected = agents.filter(({ podsWithoutPolicy }) => podsWithoutPolicy.length > 0).length;
  const advice = `${unselected} of ${agents.length} agents are not selected by any policy. To deny their calls, set the chart value sidecar.withoutPolicy=deny.`;
  return [...tableLines({ head, words: head.length }, rows, style), ...(unselected > 0 ? ['', advice] : [])];
}

function podsText({ pods, podsWithoutSidecar: { length } }: AgentRecord): string {
  return length === 0 ? String(pods.length) : `${pods.length} (${length} without sidecar)`;
}

function policiesText({ namespace, policies, podsWithoutPolicy: { length } }: AgentRecord): string {
  const names = firstOf(
    policies.map((label) => label.replace(`${namespace}/`, '')),
    3,
  );
  if (length === 0) return names;
  return policies.length === 0 ? 'NONE' : `${names}; NONE for ${length} of its pods`;
}

function lastCallText({ lastCall, isLastCallExact }: AgentRecord, wallMs: number): string {
  if (lastCall === null) return '-';
  const age = toDuration(Math.max(0, wallMs - Date.parse(lastCall)));
  return isLastCallExact ? `${age} ago` : `within ${age}`;
}

function firstOf(names: readonly string[], count: number): string {
  return abbreviateList(names, count) || '-';
}
