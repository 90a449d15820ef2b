// Since when each policy is in force as it is.

import type { RegistryState } from '../../registry/registry.ts';

export class RevisionLog {
  #since: ReadonlyMap<string, number> = new Map();
  #newest = 0;

  /** The newest revision that was taken in. */
  get newest(): number {
    return this.#newest;
  }

  /** Takes in what is in force now. Of what was in force before the first time only that is known. */
  take(registry: RegistryState): void {
    if (registry.kind !== 'current' || registry.policies.revision === this.#newest) return;
    const { revision, documents } = registry.policies;
    this.#since = new Map(documents.map((text) => [text, this.#since.get(text) ?? revision]));
    this.#newest = revision;
  }

  /** The revision since which this text is in force without a break; undefined while it is not. */
  of(text: string): number | undefined {
    return this.#since.get(text);
  }
}
