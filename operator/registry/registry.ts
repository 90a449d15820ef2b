// The registry: the active policies and their audit log, in etcd. registry-layout.ts describes the keys.

import { randomUUID } from 'node:crypto';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import { isAsRead, type Store, type WriteCondition } from '../store/store.ts';
import type { PolicyDocument } from './policy-document.ts';
import { planPublication } from './publication.ts';
import { auditKey, HEAD_KEY } from './registry-layout.ts';
import { type PublishedPolicies, RegistryReader } from './registry-reader.ts';

/** The state of the registry. */
export type RegistryState =
  /** Nothing was published yet. */
  | { readonly kind: 'empty' }
  | { readonly kind: 'current'; readonly policies: PublishedPolicies }
  /** Verification failed, and the active policies stay active. `problem` is a message for users. */
  | { readonly kind: 'doubtful'; readonly problem: string };

/** The policies to publish. */
export type ChangeSet = {
  /** Every policy, from `readDocuments`. An active policy that is not among them is deleted. */
  readonly documents: readonly PolicyDocument[];
  /** The actor, for the audit log. */
  readonly by: string;
  /** The author of each policy, if known; as in `PolicyChange`. */
  readonly authors?: ReadonlyMap<string, string>;
  /** Additional write conditions, which check that the publisher claim is unchanged. */
  readonly conditions: readonly WriteCondition[];
};

/** `conflict`: another replica published first, or a condition does not hold. */
export type Published =
  { readonly kind: 'published' | 'unchanged'; readonly revision: number } | { readonly kind: 'conflict' };

/** Retry interval after a failed read or a failed verification. */
const RETRY_MS = 1_000;

/**
 * The policy registry in a store. Use one instance per process, because it remembers the last state in order to reject
 * a different registry.
 */
export class Registry {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #createLineage: () => string;
  readonly #reader: RegistryReader;
  #lastTask: Promise<unknown> = Promise.resolve();

  constructor(store: Store, clock: Clock, createLineage: () => string = randomUUID) {
    this.#store = store;
    this.#clock = clock;
    this.#createLineage = createLineage;
    this.#reader = new RegistryReader(store);
  }

  /**
   * Activates the policies atomically, and records the actor.
   *
   * @throws Problem from `planPublication` or the store, or (CONFLICT) if the registry fails verification. After
   * UNAVAILABLE the write may have happened; a retry then returns `unchanged`.
   */
  publish(changes: ChangeSet): Promise<Published> {
    return this.#runSerially(() => this.#publish(changes));
  }

  /** Calls `changed` with the first known state, and after each change. Returns a function that stops the watch. */
  watch(changed: (state: RegistryState) => void): () => void {
    let isWatching = true;
    let last = '';
    let timer: Timer | undefined;
    const refresh = async (): Promise<void> => {
      const state = await this.#runSerially(() => this.#readState());
      if (!isWatching) return;
      timer?.cancel();
      if (state === undefined || state.kind === 'doubtful') {
        timer = this.#clock.after(RETRY_MS, () => void refresh());
      }
      if (state === undefined || nameOf(state) === last) return;
      last = nameOf(state);
      changed(state);
    };
    const stop = this.#store.watch(HEAD_KEY, () => void refresh());
    return () => {
      isWatching = false;
      timer?.cancel();
      stop();
    };
  }

  async #publish({ documents, by, authors = new Map(), conditions }: ChangeSet): Promise<Published> {
    const reading = await this.#reader.read();
    const { revision, writes } = planPublication(reading?.head, documents, {
      at: new Date(this.#clock.wallMs()).toISOString(),
      by,
      authors,
      lineage: reading?.head.lineage ?? this.#createLineage(),
    });
    const fence: readonly WriteCondition[] = [
      ...conditions,
      { kind: 'absent', key: auditKey(revision) },
      isAsRead(HEAD_KEY, reading),
    ];
    for (const write of writes) {
      const { kind } = await this.#store.write(fence, write);
      if (kind === 'conflict') return { kind };
    }
    return { kind: writes.length === 0 ? 'unchanged' : 'published', revision };
  }

  /** Reads the registry state. Returns undefined while the store is unavailable. */
  async #readState(): Promise<RegistryState | undefined> {
    try {
      const reading = await this.#reader.read();
      return reading === undefined ? { kind: 'empty' } : { kind: 'current', policies: reading.policies };
    } catch (error) {
      const { code, message } = toProblem(error);
      return code === 'UNAVAILABLE' ? undefined : { kind: 'doubtful', problem: message };
    }
  }

  /** Runs tasks one at a time, because the reader compares each read with the previous one. */
  #runSerially<T>(task: () => Promise<T>): Promise<T> {
    const done = this.#lastTask.then(task);
    this.#lastTask = done.catch(() => undefined);
    return done;
  }
}

function nameOf(state: RegistryState): string {
  if (state.kind === 'empty') return state.kind;
  return state.kind === 'current' ? `${state.policies.lineage} ${state.policies.revision}` : state.problem;
}
