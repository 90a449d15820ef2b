// The options that a control plane replica and its parts share.

import type { PolicySource } from '../core/policy/policy-source.ts';
import type { Clock } from '../runtime/clock.ts';
import type { Log } from '../runtime/log.ts';
import type { ControlMetrics } from './metrics.ts';
import type { Store } from './store/store.ts';

export type ControlReplicaOptions = {
  /** Unique among the replicas. */
  readonly name: string;
  /** The author of policy changes in the audit log. */
  readonly actor: string;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: ControlMetrics;
  readonly source: PolicySource;
};
