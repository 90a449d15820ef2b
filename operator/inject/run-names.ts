// Recognizes an agent name that contains the id of one run. The name is kept, because policies, stops and recorded
// usage may refer to it.

import type { Pod } from './pod.ts';
import { POD_KEYS } from './pod-keys.ts';

/** For each workflow engine, the pod labels that together name a task in all of its runs. */
const TASK_LABELS = [
  ['dag_id', 'task_id'],
  ['dagster/job', 'dagster/op'],
  ['dagster/job'],
  ['prefect.io/deployment-name'],
  ['prefect.io/flow-name'],
  ['tekton.dev/pipeline', 'tekton.dev/pipelineTask'],
  ['tekton.dev/task'],
  ['spark-app-name'],
] as const;

/** Matches a UUID, a commit hash or a timestamp. */
const RUN_ID = /(?:^|[-.])(?=[a-f]*\d)[0-9a-f]{8,}(?:[-.]|$)/;

/** Owners that outlive their pods, so that even a name with a hash is stable. */
const LASTING = new Set([
  'CronJob',
  'DaemonSet',
  'Deployment',
  'ReplicaSet',
  'Rollout',
  'Sandbox',
  'StatefulSet',
]);

/** Warns if `agent`, which was derived from the pod, probably differs in the next run of the same task. */
export function warnOfRunName({ metadata }: Pick<Pod, 'metadata'>, agent: string): string[] {
  if (metadata?.ownerReferences?.some(({ kind, controller }) => controller && LASTING.has(kind))) return [];
  const labels = metadata?.labels ?? {};
  const keys = TASK_LABELS.find((each) => each.every((key) => labels[key]));
  const task = keys?.map((key) => labels[key]).join('-');
  if (task === undefined ? !RUN_ID.test(agent) : task === agent) return [];
  return [
    `the agent name ${agent} seems to change with each run, so a budget per agent would restart each time; add the annotation ${POD_KEYS.agent.key}: ${task ?? 'NAME'}`,
  ];
}
