// Who deleted which policy. What is gone has no annotation that could say it, so it is noted in the store until it is published.

import { KEY_PREFIX, type Store } from '../../store/store.ts';

const PREFIX = `${KEY_PREFIX}v1/deletions/`;

/** By then every deletion was published. */
const KEPT_MS = 3_600_000;

export class Deletions {
  readonly #store: Pick<Store, 'read' | 'write'>;

  constructor(store: Pick<Store, 'read' | 'write'>) {
    this.#store = store;
  }

  /** Somebody is about to delete a policy, by its id. Rejects with the Problems of the store. */
  async note(policy: string, by: string, wallMs: number): Promise<void> {
    const { entries } = await this.#store.read(PREFIX);
    const old = entries.filter(({ value }) => wallMs - Number(value.slice(0, value.indexOf(' '))) > KEPT_MS);
    const key = PREFIX + policy;
    const changes = old
      .slice(0, 100)
      .flatMap((entry) => (entry.key === key ? [] : [{ kind: 'delete' as const, key: entry.key }]));
    await this.#store.write([], [...changes, { kind: 'put', key, value: `${wallMs} ${by}` }]);
  }

  /** By id of the policy. Rejects with the Problems of the store. */
  async authors(): Promise<ReadonlyMap<string, string>> {
    const { entries } = await this.#store.read(PREFIX);
    return new Map(
      entries.map(({ key, value }) => [key.slice(PREFIX.length), value.slice(value.indexOf(' ') + 1)]),
    );
  }
}
