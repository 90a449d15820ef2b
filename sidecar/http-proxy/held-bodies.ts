// The bodies of held requests, bounded in bytes. All calls of a sidecar have one priority, so whoever keeps the most gives way.

import type { Subject } from '../../core/call/subject.ts';

/** Held requests keep at most so many bodies of the largest size that is read, and never less room than this. */
const LARGEST_BODIES = 4;
const LEAST_BYTES = 128 * 2 ** 20;

/** The bound that goes with `--max-body`. */
export function maxHeldBytes(maxBodyBytes: number): number {
  return Math.max(LEAST_BYTES, LARGEST_BODIES * maxBodyBytes);
}

/** Denies a held request. */
type Shed = () => void;

/** All requests, those of a party, a user or a session, or one request. */
type Group = { bytes: number; readonly members: Map<string | Shed, Group>; shed?: Shed };

export class HeldBodies {
  readonly #maxBytes: number;
  readonly #all: Group = { bytes: 0, members: new Map() };

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Counts a request until the returned function is called. Beyond the bound some `shed` is called, before more is read but not within
   * this call: that of the largest request of the session, of the user, of the party that keeps the most; of equal ones the newest.
   */
  add({ party, user, session }: Subject, bytes: number, shed: Shed): () => void {
    const path: { readonly parent: Group; readonly name: string | Shed; readonly group: Group }[] = [];
    let parent = this.#all;
    for (const name of [party, user, session, shed]) {
      const group = parent.members.get(name) ?? { bytes: 0, members: new Map() };
      parent.members.set(name, group);
      group.bytes += bytes;
      path.unshift({ parent, name, group });
      parent = group;
    }
    this.#all.bytes += bytes;
    const remove = (): void => {
      for (const { parent, name, group } of path) {
        group.bytes -= bytes;
        if (group.members.size === 0) parent.members.delete(name);
      }
      if (path.splice(0).length > 0) this.#all.bytes -= bytes;
    };
    parent.shed = () => {
      remove();
      shed();
    };
    // Not now: the governor may be in the middle of waking the very call that has to go.
    if (this.#all.bytes > this.#maxBytes) queueMicrotask(() => this.#makeRoom());
    return remove;
  }

  #makeRoom(): void {
    while (this.#all.bytes > this.#maxBytes) shedHeaviest(this.#all);
  }
}

function shedHeaviest({ members, shed }: Group): void {
  let heaviest: Group | undefined;
  for (const member of members.values()) if (member.bytes >= (heaviest?.bytes ?? 0)) heaviest = member;
  if (heaviest === undefined) shed?.();
  else shedHeaviest(heaviest);
}
