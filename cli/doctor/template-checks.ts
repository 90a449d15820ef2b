// Checks for labels and annotations that are on a workload instead of its pod template, where injection reads them.
// helm/flyball/templates/pod-template-warning.yaml warns about the same mistake when a workload is applied.

import type { Pod } from '../../operator/inject/pod.ts';
import { POD_KEYS } from '../../operator/inject/pod-keys.ts';
import { toShellWord } from '../command/shell-word.ts';
import type { Check, CheckFinding, ClusterSnapshot } from './check.ts';
import { decide } from './injection-checks.ts';
import type { TemplateOwner } from './resources.ts';

const INJECT = POD_KEYS.inject.key;

const FIELDS = { label: 'labels', annotation: 'annotations' } as const;

/** A label or an annotation. */
type Entry = { readonly kind: keyof typeof FIELDS; readonly key: string; readonly value: string };

const notOnTemplate: Check = {
  name: 'not-on-pod-template',
  title: 'A label or an annotation is on a workload instead of its pod template, and has no effect there.',
  severity: 'mistake',
  find: (cluster) =>
    [...cluster.deployments, ...cluster.statefulSets, ...cluster.otherWorkloads]
      // A workload with a controller is fixed in that controller, and a completed Job starts no more pods.
      .filter(
        ({ metadata, status }: TemplateOwner) =>
          !metadata.ownerReferences?.some(({ controller }) => controller) &&
          !(status && 'completionTime' in status),
      )
      .flatMap((workload) => findMisplaced(workload, cluster)),
};

export const TEMPLATE_CHECKS: readonly Check[] = [notOnTemplate];

function findMisplaced(workload: TemplateOwner, cluster: ClusterSnapshot): CheckFinding[] {
  const { metadata, spec } = workload;
  const template = (spec.jobTemplate?.spec ?? spec).template;
  if (template === undefined) return [];
  const decideFor = (pod: Pod) =>
    decide(cluster, { ...pod, metadata: { ...pod.metadata, namespace: metadata.namespace ?? '' } }).kind;
  const entries = Object.values(POD_KEYS).flatMap(({ kind, key }) => {
    const field = FIELDS[kind];
    const value = metadata[field]?.[key] ?? spec.jobTemplate?.metadata?.[field]?.[key];
    if (value === undefined || value === template.metadata?.[field]?.[key]) return [];
    // The template may make the same choice with the other kind of key, or leave it to its namespace.
    const isRedundant =
      key === INJECT &&
      decideFor(template) === decideFor({ ...template, metadata: { [field]: { [key]: value } } });
    return isRedundant ? [] : { kind, key, value };
  });
  return entries.length === 0 ? [] : [toFinding(workload, template, entries)];
}

function toFinding(
  { kind = '', metadata, spec }: TemplateOwner,
  template: Pod,
  entries: readonly Entry[],
): CheckFinding {
  const workload = `${kind.toLowerCase()}/${metadata.name}`;
  const path = [...(spec.jobTemplate ? ['spec', 'jobTemplate'] : []), 'spec', 'template', 'metadata'];
  const names = entries.map((entry) => `the ${entry.kind} ${entry.key}`).join(' and ');
  const found = {
    where: `${workload} in ${metadata.namespace}`,
    problem: `${names} must be in ${path.join('.')}, because pods inherit nothing from the metadata of a ${kind}`,
  };
  if (kind === 'Job')
    return { ...found, fix: 'correct the manifest, then delete the Job and create it again' };
  // Either value may be the intended one, and a patch could weaken a correct template.
  const { labels, annotations } = template.metadata ?? {};
  if (entries.some(({ key }) => key in { ...labels, ...annotations }))
    return {
      ...found,
      note: 'the template has a different value; keep the one that you want there, and remove the other',
      fix: `kubectl edit ${workload} -n ${metadata.namespace}`,
    };
  const patch = path.reduceRight<object>((inner, field) => ({ [field]: inner }), toMetadataPatch(entries));
  return {
    ...found,
    note: `${spec.jobTemplate ? 'the fix applies from the next Job' : 'the fix replaces the pods'}; correct the manifest too`,
    fix: `kubectl patch ${workload} -n ${metadata.namespace} --type=merge -p ${toShellWord(JSON.stringify(patch))}`,
  };
}

/** Returns a merge patch that sets the entries. */
function toMetadataPatch(entries: readonly Entry[]): object {
  const valuesOf = (wanted: Entry['kind']) =>
    Object.fromEntries(entries.filter(({ kind }) => kind === wanted).map(({ key, value }) => [key, value]));
  return { labels: valuesOf('label'), annotations: valuesOf('annotation') };
}
