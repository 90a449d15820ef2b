// Tracks which policies have changed since this process started. It cannot record the author of a change, because files
// do not show who edited them.

import { policyLabel } from '../../../core/denial/denial.ts';
import type { PolicyEdit } from '../../../core/page/page-source.ts';
import type { PolicyLoad } from '../../../core/policy/policy-source.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';

const MAX_EDITS = 200;

export class PolicyEdits {
  /** All edits, oldest first. */
  all: readonly PolicyEdit[] = [];
  #documents: ReadonlyMap<string, string | undefined> | undefined;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records the differences from the previous load. The first load is not a change. */
  record({ policies, documents }: PolicyLoad & { kind: 'loaded' }, revision: number): void {
    const atMs = this.#clock.wallMs();
    const now = new Map(policies.map((policy, at) => [policyLabel(policy), documents[at]]));
    const before = this.#documents ?? now;
    this.#documents = now;
    const edits = [...new Set([...before.keys(), ...now.keys()])]
      .filter((policy) => before.get(policy) !== now.get(policy))
      .map((policy): PolicyEdit => {
        const change = before.has(policy) ? 'changed' : 'created';
        return { atMs, by: '', policy, revision, change: now.has(policy) ? change : 'deleted' };
      });
    this.all = [...this.all, ...edits].slice(-MAX_EDITS);
  }
}
