// Checks the control plane's usage history for gradual growth, in the namespaces that have runaway detection.

import type { Policy } from '../../core/policy/policy.ts';
import { GrowthCheck, type GrowthCheckParts } from '../../lib/notices/growth-check.ts';
import type { NoticeParts, ReplicaNotices } from './replica-notices.ts';
import { StoredSent } from './stored-sent.ts';

export class ReplicaGrowth {
  readonly #check: GrowthCheck;
  #watching: readonly Policy[] = [];

  constructor(
    parts: NoticeParts,
    history: GrowthCheckParts['history'],
    notices: Pick<ReplicaNotices, 'runaway'>,
  ) {
    this.#check = new GrowthCheck({
      ...parts,
      history,
      sent: new StoredSent(parts.store, parts.clock),
      // Selectors are ignored, because the history does not have the labels that they match.
      policyOf: (namespace) => this.#watching.find((policy) => (policy.namespace ?? namespace) === namespace),
      report: (namespace, report) => {
        parts.log.warn('usage has grown in a namespace', { name: namespace, problem: report.sentences });
        notices.runaway(namespace, report);
      },
    });
  }

  setPolicies(policies: readonly Policy[]): void {
    this.#watching = policies.filter(({ anomaly }) => anomaly !== 'None');
  }

  /** Starts the daily check if it is due. */
  poll(): void {
    if (this.#watching.length > 0) void this.#check.run();
  }

  close(): void {
    this.#check.close();
  }
}
