// Keeps apart what a gateway's callers store at an upstream, where they all share one account.
//
// An object that can be listed, such as a file, gets an owner (owned-objects.ts). Any other object, such as a response or
// an MCP session, can be reached only by its id. That id is sealed to its creator (sealed-calls.ts), which needs no write.
// An object with neither an owner nor a sealed id is shared, unless it is a job, such as a batch.

import type { Denial } from '../../../../core/denial/denial.ts';
import { reportFull, type TableMetrics } from '../../../../lib/runtime/full-tables.ts';
import { inSlices } from '../../../../lib/runtime/slices.ts';
import type { Crossing } from '../../http/boundary.ts';
import type { KeyRoute } from '../../http/key-routes.ts';
import type { SocketEventFilter } from '../../http/socket-front-end.ts';
import { type CheckedRequest, checkBody, NOT_READABLE } from './checked-body.ts';
import { NOT_OWNED, ownerStoreFailed } from './object-denials.ts';
import type { OwnedObjects } from './owned-objects.ts';
import { findInJson, type References } from './references.ts';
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
    if (socket === 'responses') this.#denyOnFailure(crossing, this.#passSocket(crossing));
    else if (socket !== undefined) crossing.pass(messages, crossing.target);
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

  async #passSocket({ caller: { user }, messages, target, pass }: Crossing): Promise<void> {
    const ids = await this.#seals.idsOf(user, false);
    const check = async (event: Buffer): Promise<Buffer | Denial> => {
      const references = await new Promise<References | undefined>((resolve) =>
        inSlices(findInJson(event, user), messages.connection, resolve),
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
