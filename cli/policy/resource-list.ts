// The items of a list of Kubernetes resources, as `kubectl get -o yaml` and the API server write one.

import { isMap } from '../../core/common/plain-value.ts';

/**
 * The resources of a `List` or of a list of one kind; undefined for any other value. As for kubectl, an item of a
 * `PodList` that has neither `apiVersion` nor `kind` is a `Pod`.
 */
export function itemsOf(resource: unknown): unknown[] | undefined {
  if (!isMap(resource)) return undefined;
  const { apiVersion, kind, items } = resource;
  if (typeof kind !== 'string' || !kind.endsWith('List') || !Array.isArray(items)) return undefined;
  const inherited = kind === 'List' ? {} : { apiVersion, kind: kind.slice(0, -'List'.length) };
  return items.map((item: unknown) =>
    isMap(item) && item.apiVersion === undefined && item.kind === undefined
      ? { ...inherited, ...item }
      : item,
  );
}
