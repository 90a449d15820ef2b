// Serves the lists of a gateway's callers, and keeps what they share: their pace, and the pages that have been read.

import { BoundedMap } from '../../../../../core/common/bounded-map.ts';
import type { CapacityShare } from '../../../../../core/common/caller-share.ts';
import { MAX_OBJECTS } from '../../../../../core/gateway/owner-bounds.ts';
import type { Clock } from '../../../../../lib/runtime/clock.ts';
import type { Crossing } from '../../../http/boundary.ts';
import type { ObjectLife } from '../../../http/key-routes.ts';
import type { Owners } from '../owners.ts';
import { ListPace } from './list-pace.ts';
import { ListEnded, ListSource } from './list-source.ts';
import { OwnList, type OwnListParts } from './own-list.ts';
import { largePageSizeOf } from './pages.ts';
import { SeenList, type SeenObject } from './seen-list.ts';

export class OwnedLists {
  readonly #owners: Owners;
  readonly #pace: ListPace;
  readonly #seen = new BoundedMap<SeenObject>(MAX_OBJECTS.gateway);

  constructor(owners: Owners, clock: Clock) {
    this.#owners = owners;
    this.#pace = new ListPace(clock);
  }

  /**
   * Passes a request for a list, and responds with the next objects for the caller. `memory` is the caller's share for
   * buffered responses.
   * @throws Problem (as a rejection) if the owners are unavailable, or the list is unreadable. Nothing has been sent then.
   */
  async pass(
    crossing: Crossing,
    memory: CapacityShare,
    life: ObjectLife | undefined,
    recordResults: OwnListParts['recordResults'],
  ): Promise<void> {
    const { caller, target, upstream } = crossing;
    const source = new ListSource(crossing, memory, this.#pace);
    const seen = SeenList.of(this.#seen, `${upstream.name} ${target.path}`, source.query);
    const largeSize = largePageSizeOf(upstream.service.name ?? '', target.path);
    try {
      source.send(
        await new OwnList({
          source,
          owners: this.#owners,
          seen,
          user: caller.user,
          largeSize,
          life,
          recordResults,
        }).read(),
      );
    } catch (error) {
      if (!(error instanceof ListEnded)) throw error;
    }
  }
}
