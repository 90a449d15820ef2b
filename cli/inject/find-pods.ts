// Finds the pods and pod templates in a resource of any kind. Templates are recognized by their shape, because custom
// workloads keep them at paths of their own.

import { isMap, mapOf } from '../../core/common/plain-value.ts';
import type { Pod } from '../../operator/inject/pod.ts';
import { POD_KEYS } from '../../operator/inject/pod-keys.ts';
import { itemsOf } from '../policy/resource-list.ts';

type Path = readonly (string | number)[];

/** A resource, with its path in the document. */
export type DocumentResource = { readonly path: Path; readonly fields: Readonly<Record<string, unknown>> };

/** A pod or a pod template, with its path in the document. */
export type FoundPod = {
  readonly kind: 'pod';
  readonly path: Path;
  /** The pod. If it comes from a template, it has the resource as its owner. */
  readonly pod: Pod;
  /** The resource's kind and name, such as `Deployment coder`, and the template's path if it has several. */
  readonly resource: string;
  readonly namespace: string | undefined;
};

/** A resource, or a part of one, that cannot get a sidecar. */
export type SkippedResource = {
  readonly kind: 'skipped';
  readonly resource: string;
  readonly reason: string;
};

const USE_WEBHOOK = `if it creates pods, label their namespace ${POD_KEYS.injectLabel.key}=enabled`;

/** Matches the API versions of Kubernetes and Flyball. Their kinds create pods only from pod templates. */
const KNOWN_API = /^[^.]*$|\.k8s\.io\/|^flyball\.dev\//;

/** The resource in a document, or the items if it is a list. */
export function findResources(value: unknown, path: Path = []): DocumentResource[] {
  if (!isMap(value)) return [];
  return (
    itemsOf(value)?.flatMap((item, at) => findResources(item, [...path, 'items', at])) ?? [
      { path, fields: value },
    ]
  );
}

/** Returns the pods of a resource, and the parts that were skipped. The result is never empty. */
export function findPods({ path: base, fields }: DocumentResource): (FoundPod | SkippedResource)[] {
  const { apiVersion, kind = 'resource', metadata, status: _, ...body } = fields;
  // The API server validates the types of these fields.
  const { generateName = '', name = generateName, namespace } = mapOf(metadata) as Record<string, string>;
  const resource = `${kind} ${name}`.trimEnd();
  const skip = (reason: string): SkippedResource => ({ kind: 'skipped', resource, reason });
  if (apiVersion === 'v1' && kind === 'Pod' && isPod(fields))
    return [{ kind: 'pod', path: base, pod: withoutNulls(fields), resource, namespace }];
  const lists = findContainerLists(body, [], []);
  if (lists.length === 0)
    return [skip(`no pod template found${KNOWN_API.test(String(apiVersion)) ? '' : `; ${USE_WEBHOOK}`}`)];
  if (String(apiVersion).startsWith('serving.knative.dev/'))
    return [skip(`Knative restricts the fields of a pod template; ${USE_WEBHOOK}`)];
  const ownerReferences = [{ kind: String(kind), name, controller: true }];
  return lists.map(({ path: listPath, template }) => {
    const path = listPath.slice(0, -2);
    const isTemplate = listPath.at(-2) === 'spec' && path.some((step) => /template/i.test(String(step)));
    if (!isTemplate || !isPod(template))
      return skip(`${formatPath(listPath)} is not in a standard pod template; ${USE_WEBHOOK}`);
    return {
      kind: 'pod',
      path: [...base, ...path],
      pod: withoutNulls({ ...template, metadata: { ...template.metadata, ownerReferences } }),
      resource: lists.length === 1 ? resource : `${resource} (${formatPath(path)})`,
      namespace,
    };
  });
}

/** Drops the keys that have no value, as Kubernetes does. A label or an annotation without a value is empty instead. */
function withoutNulls(pod: Pod): Pod {
  const copy = (value: unknown, key: string, parents: readonly unknown[]): unknown => {
    // A YAML alias may refer to one of its own parents.
    if (parents.includes(value)) return undefined;
    if (Array.isArray(value)) return value.map((item) => copy(item, '', [...parents, value]));
    // Every amount that injection reads fits into a number.
    if (!isMap(value)) return typeof value === 'bigint' ? Number(value) : value;
    const empty = key === 'labels' || key === 'annotations' ? '' : undefined;
    const fields = Object.entries(value).map(([name, field]) => [
      name,
      copy(field, name, [...parents, value]) ?? empty,
    ]);
    return Object.fromEntries(fields.filter(([, field]) => field !== undefined));
  };
  // The cast is safe: only optional fields can be null.
  return copy(pod, '', []) as Pod;
}

/** A list named `containers`. `template` is the value two levels above it. */
type ContainerList = { readonly path: Path; readonly template: unknown };

function findContainerLists(value: unknown, path: Path, parents: readonly unknown[]): ContainerList[] {
  // A YAML alias may refer to one of its own parents.
  if (parents.includes(value)) return [];
  if (path.at(-1) === 'containers' && Array.isArray(value)) return [{ path, template: parents.at(-2) }];
  const children = Array.isArray(value) ? [...value.entries()] : Object.entries(mapOf(value));
  return children.flatMap(([step, child]) => findContainerLists(child, [...path, step], [...parents, value]));
}

/** Checks only the structure that injection relies on. The API server validates the rest. */
function isPod(value: unknown): value is Pod {
  const { containers, initContainers, volumes } = mapOf(mapOf(value).spec);
  return (
    Array.isArray(containers) &&
    [containers, initContainers].every((list) => isListOf(list, isContainer)) &&
    isListOf(volumes, isMap)
  );
}

/** A name with a wildcard belongs to a pattern that matches pods, as in Kyverno's policies. */
function isContainer(value: unknown): boolean {
  const { name, env, envFrom, volumeMounts } = mapOf(value);
  return (
    name != null &&
    !/[*?]/.test(String(name)) &&
    [env, envFrom, volumeMounts].every((list) => isListOf(list, isMap))
  );
}

function isListOf(list: unknown, isItem: (item: unknown) => boolean): boolean {
  return list == null || (Array.isArray(list) && list.every(isItem));
}

function formatPath(path: Path): string {
  return path
    .map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`))
    .join('')
    .slice(1);
}
