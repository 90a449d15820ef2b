// Finds the pods and pod templates in Kubernetes resources.

import { isMap } from '../../core/common/plain-value.ts';
import type { Pod } from '../../operator/inject/pod.ts';
import { itemsOf } from '../policy/resource-list.ts';

/** A pod or a pod template, with its path in the resource. */
export type FoundPod = {
  readonly path: readonly (string | number)[];
  /** A template has the owner reference that its pods will have. */
  readonly pod: Pod;
  /** `Deployment coder`. */
  readonly resource: string;
  readonly namespace: string | undefined;
};

/** The path of the pod in each kind of resource. */
const POD_PATHS: Readonly<Record<string, readonly string[]>> = {
  'v1 Pod': [],
  'v1 ReplicationController': ['spec', 'template'],
  'apps/v1 Deployment': ['spec', 'template'],
  'apps/v1 StatefulSet': ['spec', 'template'],
  'apps/v1 DaemonSet': ['spec', 'template'],
  'apps/v1 ReplicaSet': ['spec', 'template'],
  'batch/v1 Job': ['spec', 'template'],
  'batch/v1 CronJob': ['spec', 'jobTemplate', 'spec', 'template'],
};

/** Every pod of a resource or of a list. Resources without a pod or without containers are skipped. */
export function findPods(resource: unknown): FoundPod[] {
  if (!isMap(resource)) return [];
  const { apiVersion, kind } = resource;
  const items = itemsOf(resource);
  if (items !== undefined)
    return items.flatMap((item, position) =>
      findPods(item).map((found) => ({ ...found, path: ['items', position, ...found.path] })),
    );
  const path = POD_PATHS[`${apiVersion} ${kind}`];
  const template = path?.reduce<unknown>((value, key) => (isMap(value) ? value[key] : undefined), resource);
  if (path === undefined || !isPod(template)) return [];
  const { name, namespace } = (isMap(resource.metadata) ? resource.metadata : {}) as Record<string, string>;
  const ownerReferences = [{ kind: String(kind), name: name ?? '', controller: true }];
  const pod =
    path.length === 0 ? template : { ...template, metadata: { ...template.metadata, ownerReferences } };
  return [{ path, pod, resource: `${kind} ${name}`, namespace }];
}

/** The API server validates the rest. */
function isPod(value: unknown): value is Pod {
  return isMap(value) && isMap(value.spec) && Array.isArray(value.spec.containers);
}
