// The policies that are in force, and the record of how they came to be: registry-layout.ts says what is kept, and how.

import { randomUUID } from 'node:crypto';
import type { Clock } from '../../runtime/clock.ts';
import { toProblem } from '../../runtime/problem.ts';
import { type Condition, isAsRead, type Store } from '../store/store.ts';
import type { PolicyDocument } from './policy-document.ts';
import { planPublication } from './publication.ts';
import { auditKey, HEAD_KEY } from './registry-layout.ts';
import { type PolicySet, RegistryReader } from './registry-reader.ts';

/** How the registry stands. */
export type RegistryState =
  /** Nothing was published yet. */
  | { readonly kind: 'empty' }
  | { readonly kind: 'current'; readonly policies: PolicySet }
  /** It is not what it was. What was in force stays so; `problem` is for people. */
  | { readonly kind: 'doubtful'; readonly problem: string };

/** What shall be in force. */
export type ChangeSet = {
  /** Every policy, from `readDocuments`. An active policy that is not among them is deleted. */
  readonly documents: readonly PolicyDocument[];
  /** Who wants it so. */
  readonly by: string;
  /** Who changed each policy, where that is known; as in `PolicyChange`. */
  readonly authors?: ReadonlyMap<string, string>;
  /** What must hold as well: that the publisher's claim is unchanged. */
  readonly conditions: readonly Condition[];
};

/** `conflict`: somebody else published, or one of the conditions does not hold. */
export type Published =
  | { readonly kind: 'published' | 'unchanged'; readonly revision: number }
  | { readonly kind: 'conflict' };

/** After a failure, and in doubt, it is looked again this often. */
const LOOK_AGAIN_MS = 1_000;

/** The registry in a store. One object for a process: it remembers what it has seen, and follows no other registry. */
export class Registry {
  readonly #store: Store;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #createLineage: () => string;
  readonly #reader: RegistryReader;
  #turn: Promise<unknown> = Promise.resolve();

  constructor(store: Store, clock: Pick<Clock, 'wallMs'>, createLineage: () => string = randomUUID) {
    this.#store = store;
    this.#clock = clock;
    this.#createLineage = createLineage;
    this.#reader = new RegistryReader(store);
  }

  /**
   * Puts policies in force, all at once, and records who did. Rejects with the Problems of `readDocuments` and of the store, and
   * with CONFLICT when the registry is in doubt. After UNAVAILABLE it may have happened: publish again, and it is `unchanged`.
   */
  publish(changes: ChangeSet): Promise<Published> {
    return this.#inTurn(() => this.#publish(changes));
  }

  /** Calls `told` with the state as soon as it is known, and whenever it has changed. Returns how to stop. */
  follow(told: (state: RegistryState) => void): () => void {
    let isFollowing = true;
    let last = '';
    let timer: NodeJS.Timeout | undefined;
    const look = async (): Promise<void> => {
      const state = await this.#inTurn(() => this.#look());
      if (!isFollowing) return;
      clearTimeout(timer);
      if (state === undefined || state.kind === 'doubtful') {
        timer = setTimeout(() => void look(), LOOK_AGAIN_MS);
      }
      if (state === undefined || nameOf(state) === last) return;
      last = nameOf(state);
      told(state);
    };
    const stop = this.#store.follow(HEAD_KEY, () => void look());
    return () => {
      isFollowing = false;
      clearTimeout(timer);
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
    const fence: readonly Condition[] = [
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

  /** Undefined while the store does not answer. */
  async #look(): Promise<RegistryState | undefined> {
    try {
      const reading = await this.#reader.read();
      return reading === undefined ? { kind: 'empty' } : { kind: 'current', policies: reading.policies };
    } catch (error) {
      const { code, message } = toProblem(error);
      return code === 'UNAVAILABLE' ? undefined : { kind: 'doubtful', problem: message };
    }
  }

  /** What is known is compared with what is read: nobody else may read meanwhile. */
  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const done = this.#turn.then(task);
    this.#turn = done.catch(() => undefined);
    return done;
  }
}

function nameOf(state: RegistryState): string {
  if (state.kind === 'empty') return state.kind;
  return state.kind === 'current' ? `${state.policies.lineage} ${state.policies.revision}` : state.problem;
}
