// Bounds the size of one kind of entry in etcd, for each namespace and for the cluster.

import { MAX_OPEN_JOBS } from '../../core/jobs/job.ts';

/** Entry sizes are rounded up to a multiple of this. A job usually takes under 1 KiB. */
const UNIT_BYTES = 4_096;

const MAX_IN_CLUSTER = 4 * MAX_OPEN_JOBS;

/** The minimum quota guaranteed to each namespace, even when the cluster-wide quota is full. */
const GUARANTEED = 256;

type Namespace = { readonly units: Map<string, number>; total: number };

/**
 * One replica's view of quota usage. It counts the entries from the last sweep, plus this replica's writes since then.
 * Between sweeps, each replica can therefore use up the entire remaining quota.
 */
export class NamespaceQuota {
  /** Entries grouped by key prefix, oldest first. */
  readonly #namespaces = new Map<string, Namespace>();
  #total = 0;

  set(key: string, value: string): void {
    this.#resize(key, Math.ceil(value.length / UNIT_BYTES));
  }

  delete(key: string): void {
    this.#resize(key, 0);
  }

  /**
   * Returns the fraction of the quota that is used. Of the namespace quota and the cluster quota, the tighter one
   * counts.
   */
  usedFraction(prefix: string): number {
    const own = this.#namespaces.get(prefix)?.total ?? 0;
    return Math.max(own / MAX_OPEN_JOBS, Math.min(this.#total / MAX_IN_CLUSTER, own / GUARANTEED));
  }

  /** The key of the namespace's oldest entry, if it has any. */
  oldestOf(prefix: string): string | undefined {
    return this.#namespaces.get(prefix)?.units.keys().next().value;
  }

  #resize(key: string, units: number): void {
    const prefix = key.slice(0, key.lastIndexOf('/') + 1);
    const namespace = this.#namespaces.getOrInsertComputed(prefix, () => ({ units: new Map(), total: 0 }));
    const added = units - (namespace.units.get(key) ?? 0);
    namespace.total += added;
    this.#total += added;
    if (units === 0) namespace.units.delete(key);
    else namespace.units.set(key, units);
  }
}
