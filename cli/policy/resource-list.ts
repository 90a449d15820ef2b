// Extracts the items from a Kubernetes resource list, as returned by `kubectl get -o yaml` or the API server.

import { isMap } from '../../core/common/plain-value.ts';

/**
 * Returns the items of a `List` or a typed list such as `PodList`, or undefined for any other value. As in kubectl, an
 * item with neither `apiVersion` nor `kind` inherits its type from a typed list.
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
