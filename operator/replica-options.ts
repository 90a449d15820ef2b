// What a replica of the control plane and its parts are made with.

import type { PolicySource } from '../core/policy/policy-source.ts';
import type { Clock } from '../runtime/clock.ts';
import type { Log } from '../runtime/log.ts';
import type { ControlMetrics } from './metrics.ts';
import type { Store } from './store/store.ts';

export type ControlReplicaOptions = {
  /** Unlike that of every other replica. */
  readonly name: string;
  /** Who changes policies, for the record. */
  readonly actor: string;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: ControlMetrics;
  readonly source: PolicySource;
};
