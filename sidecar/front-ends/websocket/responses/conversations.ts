// The conversations on open WebSockets. On a WebSocket, an agent sends only the new items and the id of the previous
// response. Runaway detection, tool rules and cheaper models need the full history, so the sidecar keeps it in memory.

import type { BodyMemory, Claim, Claimant } from '../../http/body-memory.ts';

/** A conversation up to and including one response. */
export type StoredConversation = {
  /** The response id, as seen by the agent. */
  readonly id: string;
  /** The conversation items as seen by the agent, as comma-separated JSON objects. */
  readonly items: Buffer;
  /** The `previous_response_id`, as JSON, of the history that precedes `items`. */
  readonly root: string;
  /** The model used upstream; undefined if the response was modified before the agent received it. */
  readonly model: string | undefined;
};

/**
 * Keeps the latest conversation for each lane (`stream_id`). A conversation is evicted when its memory is needed for
 * another body.
 */
export class Conversations {
  /** Maximum size of one conversation. */
  readonly maxBytes: number;
  readonly #memory: BodyMemory;
  /**
   * Each value is a wrapper that is cleared on removal, because a Map's old hash tables stay in V8's old generation and
   * retain their values.
   */
  readonly #byLane = new Map<object, { kept: StoredConversation | undefined; readonly claim: Claim }>();

  constructor(maxBytes: number, memory: BodyMemory) {
    this.maxBytes = maxBytes;
    this.#memory = memory;
  }

  of(lane: object): StoredConversation | undefined {
    return this.#byLane.get(lane)?.kept;
  }

  store(lane: object, conversation: StoredConversation, subject: Claimant['subject']): void {
    this.forget(lane);
    const bytes = conversation.items.length;
    if (bytes > this.maxBytes) return;
    const claim = this.#memory.count({ subject, evicted: () => this.forget(lane) }, 'spare', bytes);
    this.#byLane.set(lane, { kept: conversation, claim });
  }

  forget(lane: object): void {
    const entry = this.#byLane.get(lane);
    if (entry === undefined) return;
    this.#memory.release(entry.claim);
    entry.kept = undefined;
    this.#byLane.delete(lane);
  }
}
