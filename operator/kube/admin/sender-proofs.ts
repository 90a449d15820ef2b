// Proves that the API server, and nobody else, has named the sender of an AdminRequest. Any pod can call the webhook
// and name any user, so a call alone proves nothing.
//
// Invariant: a claim is proven only if its object did not exist during the webhook call, and exists afterwards with the
// same uid. The API server generates the uid, and no user learns it before the object is stored. So only the API server
// can have made that call. It also follows that each request runs once, at one replica, and that no request runs while
// the webhook is not registered.
//
// All claims share one list request at a time, so forged calls can neither load the API server nor occupy a slot.
//
// A secret in the webhook's URL would prove nothing, because the API server shows that URL to users when a call fails.

import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { sleep } from '../../../lib/runtime/wait.ts';
import type { ApiClient } from '../api/api-client.ts';
import type { ClusterUser } from '../page/cluster-user.ts';
import { ADMIN_REQUESTS_PATH, type AdminRequestSpec } from './admin-request.ts';

/** What a webhook call says about a request. */
export type SenderClaim = AdminRequestSpec & {
  readonly name: string;
  readonly uid: string;
  readonly user: ClusterUser;
};

export type SenderProofsParts = {
  readonly client: Pick<ApiClient, 'send'>;
  readonly clock: Clock;
};

/** The claim is kept as JSON, whose length bounds its memory. */
type Unproven = { readonly json: string; readonly sinceMs: number };

/** The shortest pause between two list requests. */
const PAUSE_MS = 50;

/** How long a claim waits for its object. Other webhooks may delay or reject it. */
const WAIT_MS = 15_000;

/** Four times what the webhook server accepts at once, so that a claim outlasts several lists even in a flood. */
const MAX_CHARACTERS = 32 * 2 ** 20;

/** What an entry costs besides its JSON. */
const ENTRY_CHARACTERS = 512;

export class SenderProofs {
  readonly #parts: SenderProofsParts;
  readonly #onProven: (claim: SenderClaim) => void;
  /** By uid. */
  readonly #unproven = new BoundedMap<Unproven>(MAX_CHARACTERS, ({ json }) => json.length + ENTRY_CHARACTERS);
  /** The uids in the next list, which has not been requested yet. */
  #next: PromiseWithResolvers<ReadonlySet<unknown>> | undefined;
  #isPolling = false;
  #newestMs = 0;

  constructor(parts: SenderProofsParts, onProven: (claim: SenderClaim) => void) {
    this.#parts = parts;
    this.#onProven = onProven;
  }

  /**
   * Waits for the claim's object in the background. The webhook must not respond before this resolves.
   *
   * @throws If the API server cannot list the requests.
   */
  async expect(claim: SenderClaim): Promise<void> {
    this.#next ??= Promise.withResolvers();
    const listed = this.#next.promise;
    if (!this.#isPolling) void this.#poll();
    if ((await listed).has(claim.uid) || this.#unproven.has(claim.uid)) return;
    this.#newestMs = this.#parts.clock.nowMs();
    this.#unproven.set(claim.uid, { json: JSON.stringify(claim), sinceMs: this.#newestMs });
  }

  async #poll(): Promise<void> {
    const { clock } = this.#parts;
    this.#isPolling = true;
    let listedMs = 0;
    while (this.#next !== undefined || this.#unproven.size > 0) {
      // The pause doubles while no claim arrives.
      if (this.#next !== undefined || clock.nowMs() - listedMs >= listedMs - this.#newestMs) {
        const [next, listed] = [this.#next, this.#list()];
        this.#next = undefined;
        next?.resolve(listed);
        this.#conclude(await listed.catch(() => new Set()));
        listedMs = clock.nowMs();
      }
      await sleep(clock, PAUSE_MS, { ref: false });
    }
    this.#isPolling = false;
  }

  /** The list has no `resourceVersion`, so it is current. The invariant would not hold with a cache. */
  async #list(): Promise<ReadonlySet<unknown>> {
    const request = { method: 'GET', path: ADMIN_REQUESTS_PATH, isMetadataOnly: true } as const;
    const { items } = await this.#parts.client.send(request);
    return new Set(listOf(items).map((item) => mapOf(mapOf(item).metadata).uid));
  }

  #conclude(stored: ReadonlySet<unknown>): void {
    const oldestMs = this.#parts.clock.nowMs() - WAIT_MS;
    for (const [uid, { json, sinceMs }] of this.#unproven) {
      if (stored.has(uid) || sinceMs < oldestMs) this.#unproven.delete(uid);
      // The cast is safe: `expect` wrote this JSON.
      if (stored.has(uid)) this.#onProven(JSON.parse(json) as SenderClaim);
    }
  }
}
