// Parses and applies the policies that the control plane sends. The revision never goes back.

import { LastGoodPolicies } from '../../core/policy/last-good-policies.ts';
import type { PolicyLoad, SourceProblem } from '../../core/policy/policy-source.ts';
import type { PolicyRevision } from '../../wire/policies-message.ts';

/** The result of applying the newest policies. `problem` explains why they are not all active, or is '' if they are. */
export type AppliedPolicies = { readonly revision: number; readonly problem: string };

/** Must activate the policies before it returns, unless they are broken. */
export type PolicyListener = (load: PolicyLoad, revision: number) => void;

/** Tracks the newest policies that any replica has sent. */
export class ControlPolicies {
  readonly #changed: PolicyListener;
  readonly #lastGood = new LastGoodPolicies();
  #applied: AppliedPolicies = { revision: 0, problem: '' };
  #active: readonly string[] = [];
  #isPartial = false;

  /** `changed` is called once for each newer revision. */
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

  /** The documents to save for a later start: those received, then the last good versions that stand in for some. */
  toKept({ documents }: PolicyRevision): readonly string[] {
    return this.#isPartial ? [...new Set([...documents, ...this.#active])] : documents;
  }

  /**
   * Applies the policies that an earlier process saved. Returns false, and changes nothing, if none can be parsed.
   */
  resume(kept: PolicyRevision): boolean {
    const load = this.#lastGood.read(kept.revision, kept.documents);
    if (load.kind === 'broken') return false;
    this.#apply(load, kept.revision);
    return true;
  }

  /** Applies what a replica has sent, if it is newer. All replicas send the same policies, some earlier than others. */
  take(received: PolicyRevision): AppliedPolicies {
    const { revision, documents } = received;
    if (revision > this.#applied.revision) this.#apply(this.#lastGood.read(revision, documents), revision);
    return this.#applied;
  }

  #apply(load: PolicyLoad, revision: number): void {
    if (load.kind === 'loaded') {
      this.#isPartial = load.unread !== undefined;
      this.#active = load.documents;
    }
    this.#changed(load, revision);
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
