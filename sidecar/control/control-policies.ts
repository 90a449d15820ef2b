// Parses and applies the policies that the control plane sends. The revision never decreases.

import { LastGoodPolicies } from '../../core/policy/last-good-policies.ts';
import type { PolicyLoad, SourceProblem } from '../../core/policy/policy-source.ts';
import { runToCompletion, type Steps } from '../../lib/runtime/slices.ts';
import { StepQueue } from '../../lib/runtime/step-queue.ts';
import type { PolicyRevision } from '../../lib/wire/policies-message.ts';

/** The result of applying the newest policies. `problem` explains why they are not all active, or is '' if they are. */
export type AppliedPolicies = { readonly revision: number; readonly problem: string };

/** Receives new policies. Its last step must activate them, unless they are invalid. */
export type PolicyListener = (load: PolicyLoad, revision: number) => Steps;

/** Tracks the newest policies that any replica has sent. */
export class ControlPolicies {
  readonly #changed: PolicyListener;
  readonly #lastGood = new LastGoodPolicies({ deniesUnread: true });
  readonly #queue = new StepQueue();
  #newestRevision = 0;
  #applied: AppliedPolicies = { revision: 0, problem: '' };
  #active: { readonly load: PolicyLoad & { readonly kind: 'loaded' }; readonly revision: number } | undefined;
  #isPartial = false;

  /**
   * `changed` is called once for each newer revision, unless that revision is superseded first. `reapply` calls it too.
   */
  constructor(changed: PolicyListener) {
    this.#changed = changed;
  }

  /** The result of applying the newest policies. */
  get applied(): AppliedPolicies {
    return this.#applied;
  }

  /** Whether the active revision has a policy that this version cannot read. */
  get isPartial(): boolean {
    return this.#isPartial;
  }

  /**
   * Returns the policy documents to save for the next start. The received documents come first, followed by the last
   * valid version of each unreadable one.
   */
  documentsToSave({ documents }: PolicyRevision): readonly string[] {
    return this.#isPartial
      ? [...new Set([...documents, ...(this.#active?.load.documents ?? [])])]
      : documents;
  }

  /**
   * Applies the policies that an earlier process saved. Returns false, and changes nothing, if none can be parsed.
   */
  resume(kept: PolicyRevision): boolean {
    const load = runToCompletion(this.#lastGood.read(kept.revision, kept.documents));
    if (load.kind === 'broken') return false;
    runToCompletion(this.#apply(load, kept.revision));
    return true;
  }

  /**
   * Applies a revision from a replica, if it is newer. All replicas send the same policies, but at different times. A
   * large revision is applied in steps, so that calls can be decided in between. `activated` is called in the last
   * step.
   */
  async applyRevision(received: PolicyRevision, activated?: () => void): Promise<AppliedPolicies> {
    this.#newestRevision = Math.max(this.#newestRevision, received.revision);
    await this.#queue.run(this.#applyRevision(received, activated));
    return this.#applied;
  }

  /**
   * Reapplies the active revision, after any revision that is currently being applied. Does nothing if no revision is
   * active yet.
   */
  reapply(): Promise<void> {
    return this.#queue.run(this.#reapply());
  }

  /** Discards pending revisions that have not been activated yet. */
  close(): void {
    this.#queue.close();
  }

  *#applyRevision({ revision, documents }: PolicyRevision, activated: (() => void) | undefined): Steps {
    if (revision <= this.#applied.revision || revision < this.#newestRevision) return;
    const load = yield* this.#lastGood.read(revision, documents);
    yield* this.#apply(load, revision);
    if (load.kind === 'loaded') activated?.();
  }

  *#reapply(): Steps {
    if (this.#active !== undefined) yield* this.#changed(this.#active.load, this.#active.revision);
  }

  *#apply(load: PolicyLoad, revision: number): Steps {
    yield* this.#changed(load, revision);
    if (load.kind === 'loaded') {
      this.#isPartial = load.unread !== undefined;
      this.#active = { load, revision };
    }
    this.#applied = {
      revision,
      problem: describe(load.kind === 'broken' ? load.problems : (load.unread ?? [])),
    };
  }
}

function describe(problems: readonly SourceProblem[]): string {
  const [first] = problems;
  const more = problems.length > 1 ? `, and ${problems.length - 1} more` : '';
  return first === undefined ? '' : `${first.where}: ${first.path} ${first.message}${more}`;
}
