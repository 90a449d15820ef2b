// The conversations on open sockets. On a socket an agent sends only what is new, with the id of the last response.
// Runaway detection, tool rules and cheaper models need the whole history, so the sidecar keeps it in memory.

/** A conversation up to and including one response. */
export type KeptConversation = {
  /** The id of that response, as the agent knows it. */
  readonly id: string;
  /** Its items as the agent knows them: JSON objects with commas between them. */
  readonly items: Buffer;
  /** The JSON value of `previous_response_id` for what precedes these items. */
  readonly root: string;
  /** The model at the upstream; undefined if the agent did not get the upstream's response as it was. */
  readonly model: string | undefined;
};

/** Keeps the latest conversation of each lane. Beyond the total bound, the least recently continued is forgotten. */
export class Conversations {
  /** The most bytes of one conversation. */
  readonly maxBytes: number;
  readonly #maxTotalBytes: number;
  /** In slots, which are emptied: the outgrown tables of a map stay in the old generation with all that they held. */
  readonly #byLane = new Map<object, { kept: KeptConversation | undefined }>();
  #bytes = 0;

  constructor(maxBytes: number, maxTotalBytes: number) {
    this.maxBytes = maxBytes;
    this.#maxTotalBytes = maxTotalBytes;
  }

  of(lane: object): KeptConversation | undefined {
    return this.#byLane.get(lane)?.kept;
  }

  keep(lane: object, conversation: KeptConversation): void {
    this.forget(lane);
    if (conversation.items.length > this.maxBytes) return;
    this.#byLane.set(lane, { kept: conversation });
    this.#bytes += conversation.items.length;
    for (const oldest of this.#byLane.keys()) {
      if (this.#bytes <= this.#maxTotalBytes) break;
      this.forget(oldest);
    }
  }

  forget(lane: object): void {
    const slot = this.#byLane.get(lane);
    if (slot === undefined) return;
    this.#bytes -= slot.kept?.items.length ?? 0;
    slot.kept = undefined;
    this.#byLane.delete(lane);
  }
}
