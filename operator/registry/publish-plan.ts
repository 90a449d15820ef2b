// Decides whether this replica publishes the policies of its source.
//
// The sources of replicas may differ, by mistake or while a user updates one after the other. The active policies then
// stay active. A crash must not change policies, and two replicas must not overwrite each other forever.

/** The input of the decision. Each set of policies is given by its digest. */
export type PublishView = {
  /** The policies in this replica's source. */
  readonly own: string;
  /** The active policies; undefined before the first publication. */
  readonly active: string | undefined;
  /** True if the source changed after that publication, while this replica was running. */
  readonly isEdited: boolean;
  /** The policies in the sources of the other running replicas. */
  readonly others: readonly string[];
  /** True if another replica's source was seen to hold the active policies, or if it is too early to know. */
  readonly isVouched: boolean;
};

/** `in-force`: the source is active. `differs`: it is not, and a user must decide which policies are right. */
export type PublishPlan = 'in-force' | 'publish' | 'differs';

/** Decides what the publisher does. */
export function planPublishing({ own, active, isEdited, others, isVouched }: PublishView): PublishPlan {
  if (own === active) return 'in-force';
  if (active === undefined || isEdited) return 'publish';
  // The source changed while this replica was down. The other sources may have had the same change by now.
  const isAgreed = others.length > 0 && others.every((other) => other === own);
  return isAgreed || !isVouched ? 'publish' : 'differs';
}
