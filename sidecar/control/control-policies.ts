// Parses and applies the policies that the control plane sends. The revision never goes back.

import { parseJsonText } from '../../core/common/json-text.ts';
import { parsePolicies } from '../../core/policy/parse.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { PolicyLoad, SourceProblem } from '../../core/policy/policy-source.ts';
import type { PolicyRevision } from '../../wire/policies-message.ts';

/** The result of applying the newest policies. `problem` explains why they are not active, or is '' if they are. */
export type AppliedPolicies = { readonly revision: number; readonly problem: string };

/** Must activate the policies before it returns, unless they are broken. */
export type PolicyListener = (load: PolicyLoad, revision: number) => void;

/** Tracks the newest policies that any replica has sent. */
export class ControlPolicies {
  readonly #changed: PolicyListener;
  #applied: AppliedPolicies = { revision: 0, problem: '' };

  /** `changed` is called once for each newer revision. */
  constructor(changed: PolicyListener) {
    this.#changed = changed;
  }

  /** The result of applying the newest policies. */
  get applied(): AppliedPolicies {
    return this.#applied;
  }

  /**
   * Applies the policies that an earlier process saved. Returns false, and changes nothing, if they cannot be parsed.
   */
  resume(kept: PolicyRevision): boolean {
    const load = toLoad(kept);
    if (load.kind === 'broken') return false;
    this.#changed(load, kept.revision);
    this.#applied = { revision: kept.revision, problem: '' };
    return true;
  }

  /** Applies what a replica has sent, if it is newer. All replicas send the same policies, some earlier than others. */
  take(received: PolicyRevision): AppliedPolicies {
    if (received.revision > this.#applied.revision) {
      const load = toLoad(received);
      this.#changed(load, received.revision);
      this.#applied = {
        revision: received.revision,
        problem: load.kind === 'broken' ? describe(load.problems) : '',
      };
    }
    return this.#applied;
  }
}

/** Drops warnings: the author of a policy has already seen them. */
function toLoad({ revision, documents }: PolicyRevision): PolicyLoad {
  const policies: Policy[] = [];
  const problems: SourceProblem[] = [];
  parsePolicies(documents.map(parseJsonText), 'stored').forEach((parsed, at) => {
    const where = `revision ${revision}, document ${at + 1}`;
    if (parsed.kind === 'valid') policies.push(parsed.policy);
    else problems.push(...parsed.problems.map((problem) => ({ ...problem, where })));
  });
  return problems.length > 0
    ? { kind: 'broken', problems }
    : { kind: 'loaded', policies, documents, warnings: [] };
}

function describe(problems: readonly SourceProblem[]): string {
  const [first] = problems;
  const more = problems.length > 1 ? `, and ${problems.length - 1} more` : '';
  return first === undefined ? '' : `${first.where}: ${first.path} ${first.message}${more}`;
}
