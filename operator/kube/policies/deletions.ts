// Records who deleted which policy. A deleted resource has no annotation, so the author is kept in the store until
// publication.

import { KEY_PREFIX, type Store } from '../../store/store.ts';

const PREFIX = `${KEY_PREFIX}v1/deletions/`;

/** How long the author of a deletion is retained. Every deletion is published within this time. */
const RETENTION_MS = 3_600_000;

export class Deletions {
  readonly #store: Pick<Store, 'read' | 'write'>;

  constructor(store: Pick<Store, 'read' | 'write'>) {
    this.#store = store;
  }

  /**
   * Records that `by` is about to delete the policy with this id.
   *
   * @throws If the store operation fails.
   */
  async note(policy: string, by: string, wallMs: number): Promise<void> {
    const { entries } = await this.#store.read(PREFIX);
    const old = entries.filter(
      ({ value }) => wallMs - Number(value.slice(0, value.indexOf(' '))) > RETENTION_MS,
    );
    const key = PREFIX + policy;
    const changes = old
      .slice(0, 100)
      .flatMap((entry) => (entry.key === key ? [] : [{ kind: 'delete' as const, key: entry.key }]));
    await this.#store.write([], [...changes, { kind: 'put', key, value: `${wallMs} ${by}` }]);
  }

  /**
   * Returns the author of each deletion, by policy id.
   *
   * @throws If the store operation fails.
   */
  async authors(): Promise<ReadonlyMap<string, string>> {
    const { entries } = await this.#store.read(PREFIX);
    return new Map(
      entries.map(({ key, value }) => [key.slice(PREFIX.length), value.slice(value.indexOf(' ') + 1)]),
    );
  }
}
