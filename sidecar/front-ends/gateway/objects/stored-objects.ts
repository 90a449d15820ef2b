// Keeps apart what a gateway's callers store at an upstream, where they all share one account.
//
// An object that its creator can list, such as an upload, gets an owner (owned-objects.ts). Any other, such as a response or
// an MCP session, can be reached only by its id. That id is sealed to its creator (sealed-calls.ts), which needs no write.
// An object with neither is in no list. Whoever is given its id can use it, unless it is a job, such as a batch.

import type { Denial } from '../../../../core/denial/denial.ts';
import { reportFull, type TableMetrics } from '../../../../lib/runtime/full-tables.ts';
import { inSlices } from '../../../../lib/runtime/slices.ts';
import type { Crossing } from '../../http/boundary.ts';
import type { KeyRoute } from '../../http/key-routes.ts';
import type { SocketEventFilter } from '../../http/socket-front-end.ts';
import { type CheckedRequest, checkBody, findInMessage, NOT_READABLE } from './checked-body.ts';
import { NOT_OWNED, ownerStoreFailed } from './object-denials.ts';
import type { OwnedObjects } from './owned-objects.ts';
import type { References } from './references.ts';
import { withSealedIds, withSealedSession } from './sealed-calls.ts';
import type { Seals } from './seals.ts';

export class StoredObjects {
  readonly #owned: OwnedObjects | undefined;
  readonly #seals: Seals;
  readonly #metrics: TableMetrics;

  /** Without `owned`, no object has an owner. */
  constructor(owned: OwnedObjects | undefined, seals: Seals, metrics: TableMetrics) {
    this.#metrics = metrics;
    this.#owned = owned;
    this.#seals = seals;
  }

  /** Passes or denies a call that borrows a provider's key. */
  passToProvider(crossing: Crossing, route: KeyRoute): void {
    const { messages, socket } = crossing;
    if (socket !== undefined) this.#denyOnFailure(crossing, this.#passSocket(crossing));
    else {
      const room = crossing.claimMemory(messages);
      checkBody(crossing, route, (body) =>
        this.#denyOnFailure(crossing, this.#pass(crossing, { route, body, room })),
      );
    }
  }

  /** Passes or denies a call to a tool server. */
  passToTool(crossing: Crossing): void {
    this.#denyOnFailure(crossing, withSealedSession(crossing, this.#seals).then(passOn));
  }

  async #pass(given: Crossing, request: CheckedRequest): Promise<void> {
    const denial = await this.#owned?.denialOf(given, request);
    if (denial !== undefined) return given.deny(given.messages, denial);
    const crossing = await withSealedIds(given, request, this.#seals);
    return this.#owned === undefined ? passOn(crossing) : this.#owned.pass(crossing, request);
  }

  async #passSocket(crossing: Crossing): Promise<void> {
    const { caller, messages, target, socket, pass } = crossing;
    const { user } = caller;
    // The ids that a voice session creates end with it, so they need no seal.
    const ids = socket === 'responses' ? await this.#seals.idsOf(user, false) : undefined;
    if (ids === undefined && this.#owned === undefined) return passOn(crossing);
    const check = async (event: Buffer): Promise<Buffer | Denial> => {
      const references = await new Promise<References | undefined>((resolve) =>
        inSlices(findInMessage(event, crossing), messages.connection, resolve),
      );
      if (references === undefined) return NOT_READABLE;
      if (await this.#owned?.hasForeign(user, [...references.owned])) return NOT_OWNED;
      return ids?.openIn(event, references.sealable) ?? event;
    };
    const filter: SocketEventFilter = {
      fromAgent: (event) => check(event).catch(ownerStoreFailed),
      toAgent: (event) => ids?.sealIn(event) ?? event,
    };
    pass(messages, target, { filter });
  }

  #denyOnFailure({ messages, deny }: Crossing, passing: Promise<void>): void {
    passing.catch((error: unknown) => {
      const denial = ownerStoreFailed(error);
      if (denial.reason === 'TABLE_FULL') reportFull(this.#metrics, 'objects');
      if (messages.response.hasBegun) messages.response.destroy();
      else deny(messages, denial);
    });
  }
}

function passOn({ pass, messages, target }: Crossing): void {
  pass(messages, target);
}
