// Bounds the memory used by the bodies of held requests. All calls in a sidecar have the same priority, so the caller
// that uses the most memory is shed first.

import type { FairnessSubject } from '../../../core/call/subject.ts';

/** The bound is this many bodies of the maximum size, but at least `LEAST_BYTES`. */
const LARGEST_BODIES = 4;
const LEAST_BYTES = 128 * 2 ** 20;

/** The bound for a given `--max-body`. */
export function maxHeldBytes(maxBodyBytes: number): number {
  return Math.max(LEAST_BYTES, LARGEST_BODIES * maxBodyBytes);
}

/** Denies a held request. */
type Shed = () => void;

/** A node in the tree of held bytes: all requests, a party, a user, a session, or one request. */
type Group = { bytes: number; readonly members: Map<string | Shed, Group>; shed?: Shed };

export class HeldBodies {
  readonly #maxBytes: number;
  readonly #all: Group = { bytes: 0, members: new Map() };

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Counts a request until the returned function is called. If the bound is exceeded, requests are shed in a microtask,
   * before more is read. The choice goes down the tree: the largest party, its largest user, session and request. Among
   * equals it takes the newest.
   */
  add({ party, user, session }: FairnessSubject, bytes: number, shed: Shed): () => void {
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
    // Deferred, because the governor may be waking the very call that must be shed.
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
