// Tracks the revision since which each policy text has been active.

import type { RegistryState } from '../../registry/registry.ts';

export class RevisionLog {
  #since: ReadonlyMap<string, number> = new Map();
  #newest = 0;

  /** The newest revision seen. */
  get newest(): number {
    return this.#newest;
  }

  /** Records the active policies. Those of the first call count as active since that revision. */
  take(registry: RegistryState): void {
    if (registry.kind !== 'current' || registry.policies.revision === this.#newest) return;
    const { revision, documents } = registry.policies;
    this.#since = new Map(documents.map((text) => [text, this.#since.get(text) ?? revision]));
    this.#newest = revision;
  }

  /** The revision since which this text has been active without a break; undefined if it is not active. */
  of(text: string): number | undefined {
    return this.#since.get(text);
  }
}
