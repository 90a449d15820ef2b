// The calls waiting for one bucket, in fair order: hierarchical start-time fair queueing (Goyal, Vin, Cheng 1996).
// Parties (verified users or agents) share the queue by weight. The users of a party, and the sessions of a user, share
// equally. Weights apply per party rather than per priority class; otherwise one Background agent would get more than
// each of 100 Normal ones.

import type { FairnessSubject } from '../call/subject.ts';
import { type Tag, TagTree } from './tag-tree.ts';

/**
 * Maximum number of idle groups to remember. Beyond it, the longest idle groups are forgotten and count as new again.
 */
export const MAX_RESTING = 4_096;

/** In a group with at most this many members, new members cannot delay the others for long. */
const FEW_MEMBERS = 32;

/** A call that joins the queue. */
export type Joining = {
  readonly subject: FairnessSubject;
  /** The weight of the call's party. */
  readonly weight: number;
  readonly amount: number;
  /** The arrival number, unique to the call. It breaks ties: the lower one goes first. */
  readonly order: number;
  /** True if the call goes before the other calls of its session. */
  readonly isReturning: boolean;
};

/** The position of a call in the queue. */
export type QueuePosition<Item> = {
  readonly party: Group<Item>;
  readonly session: Group<Item>;
  readonly tag: Tag<Item>;
  readonly amount: number;
};

/**
 * A node of the fairness hierarchy: the entire queue, a party, a user or a session. Its tags are measured in its
 * parent's virtual time.
 */
class Group<Item> {
  readonly parent: Group<Item> | undefined;
  readonly name: string;
  readonly weight: number;
  members: Map<string, Group<Item>> | undefined = undefined;
  /** The waiting members, indexed by the start tags of their first and last calls. */
  readonly firsts = new TagTree<Group<Item>>();
  readonly lasts = new TagTree<Group<Item>>();
  /** The waiting calls. Only sessions have any. */
  readonly calls = new TagTree<Item>();
  /** The start tag of the member that was served last. An idle member restarts here, so it cannot save up credit. */
  virtualTime = 0;
  /**
   * The start tag for new members. If they started at `virtualTime`, a steady stream of new members would keep that
   * time from advancing and starve the others.
   */
  newTime = 0;
  /** True until the group is first served. */
  isNew = true;
  /**
   * The start tag of the group's next call. Only served calls advance it, because otherwise a flood of unserved calls
   * would starve the group.
   */
  startTag = 0;
  amount = 0;
  length = 0;
  head: Tag<Item> | undefined = undefined;
  first: Tag<Group<Item>> | undefined = undefined;
  last: Tag<Group<Item>> | undefined = undefined;
  /** A waiting party's position among those of its weight. */
  amongPeers: Tag<Group<Item>> | undefined = undefined;

  constructor(parent: Group<Item> | undefined, name: string, weight: number) {
    this.parent = parent;
    this.name = name;
    this.weight = weight;
  }

  memberOf(name: string, weight: number): Group<Item> {
    this.members ??= new Map();
    return this.members.getOrInsertComputed(name, () => new Group(this, name, weight));
  }

  /** The start tag of a member that adds a call now. */
  startOf(member: Group<Item> | undefined): number {
    const isNew = member === undefined || (member.isNew && member.length === 0);
    return Math.max(this.virtualTime, isNew ? this.newTime : member.startTag);
  }

  /** Charges the member for a served call. */
  charge(member: Group<Item>, amount: number): void {
    member.startTag += amount / member.weight;
    if (member.isNew && (this.members?.size ?? 0) > FEW_MEMBERS) {
      const sharedTime = Math.max(this.virtualTime, this.newTime) + amount / this.firsts.weight;
      this.newTime = Math.max(this.newTime, Math.min(sharedTime, member.startTag));
    }
    member.isNew = false;
  }

  /** Updates the group's position among its parent's members after its calls have changed. */
  requeue({ firsts, lasts }: Group<Item>): void {
    firsts.remove(this.first);
    lasts.remove(this.last);
    this.head = this.calls.first ?? this.firsts.first?.item.head;
    this.first = undefined;
    this.last = undefined;
    if (this.head === undefined) return;
    const { weight, startTag, amount } = this;
    const { order } = this.head;
    const mean = amount / this.length;
    this.first = firsts.add(this, { at: startTag, order, weight, extra: -mean });
    this.last = lasts.add(this, { at: startTag + (amount - mean) / weight, order, weight });
  }

  /**
   * Returns how many units the other members receive before this member receives `units` more. Assumes that each
   * member's calls are of equal size.
   */
  othersBefore(member: Group<Item> | undefined, weight: number, units: number): number {
    const tag = this.startOf(member) + units / weight;
    const behind = this.lasts.beyond(tag) - this.firsts.beyond(tag);
    const ownBehind = weight * Math.max(0, (member?.last?.at ?? tag) - tag);
    return this.amount - (member?.amount ?? 0) - (behind - ownBehind);
  }
}

/** The waiting parties of one weight, in fair order, and the number of their calls. */
type Peers<Item> = { readonly parties: TagTree<Group<Item>>; length: number };

/** A fair queue. Each operation takes O(log n) time for n calls. */
export class FairQueue<Item> {
  readonly #all = new Group<Item>(undefined, '', 1);
  /** The groups without a waiting call, longest idle first. */
  readonly #idle = new Set<Group<Item>>();
  readonly #byWeight = new Map<number, Peers<Item>>();

  /** The number of waiting calls. */
  get length(): number {
    return this.#all.length;
  }

  /** The total units of the waiting calls. */
  get amount(): number {
    return this.#all.amount;
  }

  /** The number of remembered groups without a waiting call. */
  get resting(): number {
    return this.#idle.size;
  }

  /** The call whose turn it is. */
  get head(): Item | undefined {
    return this.#all.firsts.first?.item.head?.item;
  }

  /** The call whose turn it would be if only the parties whose weight passes `test` were waiting. */
  headWhere(test: (weight: number) => boolean): Item | undefined {
    const firsts = [...this.#byWeight].flatMap(
      ([weight, { parties }]) => (test(weight) && parties.first) || [],
    );
    return firsts.sort((a, b) => a.at - b.at || a.order - b.order)[0]?.item.head?.item;
  }

  /** The number of waiting calls whose party has this weight. */
  lengthOf(weight: number): number {
    return this.#byWeight.get(weight)?.length ?? 0;
  }

  /**
   * Returns how many units would be served before a new call from this subject. That includes all waiting calls in its
   * session, and a fair portion of the other sessions' calls.
   */
  amountBefore(subject: FairnessSubject, weight: number): number {
    const party = this.#all.members?.get(partyName(subject, weight));
    const user = party?.members?.get(subject.user);
    const session = user?.members?.get(subject.session);
    let units = session?.amount ?? 0;
    units += user?.othersBefore(session, 1, units) ?? 0;
    units += party?.othersBefore(user, 1, units) ?? 0;
    return Math.round(units + this.#all.othersBefore(party, weight, units));
  }

  join(item: Item, { subject, weight, amount, order, isReturning }: Joining): QueuePosition<Item> {
    const party = this.#all.memberOf(partyName(subject, weight), weight);
    const session = party.memberOf(subject.user, 1).memberOf(subject.session, 1);
    const tag = session.calls.add(item, { at: isReturning ? 0 : 1, order });
    for (let group: Group<Item> | undefined = session; group !== undefined; group = group.parent) {
      group.startTag = group.parent?.startOf(group) ?? 0;
      group.amount += amount;
      group.length += 1;
      if (group.parent === undefined) break;
      this.#idle.delete(group);
      group.requeue(group.parent);
    }
    this.#requeueAmongPeers(party, 1);
    return { party, session, tag, amount };
  }

  /** Removes a call. A call that was not served does not count against its subject. */
  leave({ party, session, tag, amount }: QueuePosition<Item>, wasServed: boolean): void {
    // A call may be served before those of lower weights. Time advances then too, or new parties would gain credit.
    const wasHead = this.#byWeight.get(party.weight)?.parties.first?.item.head === tag;
    session.calls.remove(tag);
    for (let group: Group<Item> | undefined = session; group !== undefined; group = group.parent) {
      group.amount -= amount;
      group.length -= 1;
      if (group.parent === undefined) break;
      if (wasServed && wasHead) group.parent.virtualTime = Math.max(group.parent.virtualTime, group.startTag);
      if (wasServed) group.parent.charge(group, amount);
      group.requeue(group.parent);
      if (group.length === 0) this.#markIdle(group);
    }
    this.#requeueAmongPeers(party, -1);
  }

  #requeueAmongPeers(party: Group<Item>, addedCalls: number): void {
    const peers = this.#byWeight.getOrInsertComputed(party.weight, () => ({
      parties: new TagTree(),
      length: 0,
    }));
    peers.length += addedCalls;
    peers.parties.remove(party.amongPeers);
    party.amongPeers =
      party.head && peers.parties.add(party, { at: party.startTag, order: party.head.order });
  }

  /** Members become idle before their group does, so they are also dropped before it. */
  #markIdle(group: Group<Item>): void {
    this.#idle.add(group);
    if (this.#idle.size <= MAX_RESTING) return;
    // Evict in batches, because finding the oldest entry of a Set means skipping the gaps left by deleted entries.
    for (const oldest of this.#idle) {
      if (2 * this.#idle.size <= MAX_RESTING) return;
      this.#idle.delete(oldest);
      oldest.parent?.members?.delete(oldest.name);
    }
  }
}

/** The key includes the weight, because one user's agents may have different priorities. */
function partyName({ party }: FairnessSubject, weight: number): string {
  return `${weight}\n${party}`;
}
