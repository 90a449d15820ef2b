// Kubernetes resources as plain JSON.

import { listOf, mapOf } from '../../../core/common/plain-value.ts';

/** A resource as the API server sends it. */
export type Resource = Readonly<Record<string, unknown>>;

/** The condition of this type in a status; empty if there is none. */
export function conditionOf(status: Resource, type: string): Resource {
  const conditions = listOf(status.conditions).map(mapOf);
  return conditions.find((condition) => condition.type === type) ?? {};
}
