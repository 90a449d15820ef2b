// The annotation in which the webhook records who last changed a policy. While the webhook is down, users could write
// any value there. So it carries an HMAC that only the replicas can compute.

import { createHmac } from 'node:crypto';

/** The annotation key. */
export const CHANGED_BY = 'flyball.dev/changed-by';

/** The policy id and the generation that results from the change. */
export type PolicyGeneration = { readonly id: string; readonly generation: number };

export function toChangedBy(user: string, { id, generation }: PolicyGeneration, secret: string): string {
  const mark = createHmac('sha256', secret)
    .update(JSON.stringify([id, generation, user]))
    .digest('hex');
  return `${user} (generation ${generation}, ${mark.slice(0, 32)})`;
}

/**
 * Returns the verified author, or undefined if the annotation is about another change, or was not written by the
 * webhook.
 */
export function readChangedBy(
  annotation: unknown,
  change: PolicyGeneration,
  secrets: readonly string[],
): string | undefined {
  if (typeof annotation !== 'string') return undefined;
  const user = annotation.slice(0, Math.max(0, annotation.lastIndexOf(' (generation ')));
  return secrets.some((secret) => toChangedBy(user, change, secret) === annotation) ? user : undefined;
}
