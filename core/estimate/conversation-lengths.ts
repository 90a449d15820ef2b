// The lengths of conversations that providers store, to estimate calls that only refer to one.

/** The most conversations that are kept. The least recently updated one is evicted. */
const MOST_CONVERSATIONS = 4_096;

/** Tokens by the id with which a later call continues the conversation. Only served calls are learned. */
export class ConversationLengths {
  readonly #tokens = new Map<string, number>();

  /** Undefined if the conversation is unknown. */
  tokensOf(id: string | undefined): number | undefined {
    return id === undefined ? undefined : this.#tokens.get(id);
  }

  /** Records the tokens that the provider stores under this id: all that the model has read and written so far. */
  learn(id: string, tokens: number): void {
    this.#tokens.delete(id);
    this.#tokens.set(id, tokens);
    if (this.#tokens.size > MOST_CONVERSATIONS) this.#tokens.delete(this.#tokens.keys().next().value ?? id);
  }
}
