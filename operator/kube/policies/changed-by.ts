// Who changed a policy last, as our webhook writes it into the policy. While nobody answers the API server users could write there what
// they like, so it bears a mark that replicas alone can make.

import { createHmac } from 'node:crypto';

/** The annotation. */
export const CHANGED_BY = 'flyball.dev/changed-by';

/** `id` of the policy, and the generation that the change makes. */
export type PolicyChange = { readonly id: string; readonly generation: number };

export function toChangedBy(user: string, { id, generation }: PolicyChange, secret: string): string {
  const mark = createHmac('sha256', secret)
    .update(JSON.stringify([id, generation, user]))
    .digest('hex');
  return `${user} (generation ${generation}, ${mark.slice(0, 32)})`;
}

/** Undefined where it is about another change, or from somebody else: nobody was asked about this one. */
export function readChangedBy(
  annotation: unknown,
  change: PolicyChange,
  secrets: readonly string[],
): string | undefined {
  if (typeof annotation !== 'string') return undefined;
  const user = annotation.slice(0, Math.max(0, annotation.lastIndexOf(' (generation ')));
  return secrets.some((secret) => toChangedBy(user, change, secret) === annotation) ? user : undefined;
}
