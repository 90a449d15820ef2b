// Serves the lists of a gateway's callers, and keeps what they share: their pace, and when objects were created.

import { hash } from 'node:crypto';
import { BoundedMap } from '../../../../../core/common/bounded-map.ts';
import type { CapacityShare } from '../../../../../core/common/caller-share.ts';
import { MAX_OBJECTS } from '../../../../../core/gateway/owner-bounds.ts';
import type { Clock } from '../../../../../lib/runtime/clock.ts';
import type { Crossing } from '../../../http/boundary.ts';
import type { Owners } from '../owners.ts';
import { ListPace } from './list-pace.ts';
import { ListEnded, ListSource } from './list-source.ts';
import { OwnList } from './own-list.ts';
import { largePageSizeOf } from './pages.ts';
import type { CreationTimes } from './recorded-list.ts';

export class OwnedLists {
  readonly #owners: Owners;
  readonly #pace: ListPace;
  readonly #createdMs = new BoundedMap<number>(MAX_OBJECTS.gateway);

  constructor(owners: Owners, clock: Clock) {
    this.#owners = owners;
    this.#pace = new ListPace(clock);
  }

  /**
   * Passes a request for a list, and responds with the next objects for the caller. `memory` is the caller's share for
   * buffered responses.
   * @throws Problem (as a rejection) if the owners are unavailable, or the list is unreadable. Nothing has been sent then.
   */
  async pass(crossing: Crossing, memory: CapacityShare): Promise<void> {
    const { caller, target, upstream } = crossing;
    const source = new ListSource(crossing, memory, this.#pace);
    const keyOf = (id: string): string => hash('sha256', `${upstream.name} ${target.path} ${id}`, 'base64');
    const times: CreationTimes = {
      get: (id) => this.#createdMs.get(keyOf(id)),
      set: (id, createdMs) => this.#createdMs.setNewest(keyOf(id), createdMs),
    };
    const largeSize = largePageSizeOf(upstream.service.name ?? '', target.path);
    try {
      source.send(
        await new OwnList({ source, owners: this.#owners, times, user: caller.user, largeSize }).read(),
      );
    } catch (error) {
      if (!(error instanceof ListEnded)) throw error;
    }
  }
}
