// The lengths of conversations that providers store, to estimate calls that only refer to one.

import { BoundedMap } from '../common/bounded-map.ts';

/** The most conversations that are kept. The least recently updated one is evicted. */
const MOST_CONVERSATIONS = 4_096;

/** Tokens by the id with which a later call continues the conversation. Only served calls are learned. */
export class ConversationLengths {
  readonly #tokens = new BoundedMap<number>(MOST_CONVERSATIONS);

  /** Undefined if the conversation is unknown. */
  tokensOf(id: string | undefined): number | undefined {
    return id === undefined ? undefined : this.#tokens.get(id);
  }

  /** Records the tokens that the provider stores under this id: all that the model has read and written so far. */
  learn(id: string, tokens: number): void {
    this.#tokens.setNewest(id, tokens);
  }
}
