// The calls that wait for one bucket, in fair order: hierarchical start-time fair queueing (Goyal, Vin, Cheng 1996). Parties share the
// line by their weights; the users of a party, and the sessions of a user, share theirs equally.

import type { Subject } from '../call/subject.ts';
import { type Tag, TagTree } from './tag-tree.ts';

/** Groups remembered that have no call in the line; beyond it the one that left longest ago counts as new. */
export const MAX_RESTING = 4_096;

/** Among so few members the new ones cannot keep the others waiting for long. */
const FEW_MEMBERS = 32;

/** A call that joins. */
export type Joining = {
  readonly subject: Subject;
  /** Of its party. */
  readonly weight: number;
  readonly amount: number;
  /** Its age: of two that are equal otherwise the lower goes first. No other call has it. */
  readonly order: number;
  /** It goes before the other calls of its session. */
  readonly isReturning: boolean;
};

/** Where a call stands in a line. */
export type Seat<Item> = { readonly session: Group<Item>; readonly tag: Tag<Item>; readonly amount: number };

/** The whole line, a party, a user or a session. Its tags are in the virtual time of its parent. */
class Group<Item> {
  readonly parent: Group<Item> | undefined;
  readonly name: string;
  readonly weight: number;
  members: Map<string, Group<Item>> | undefined = undefined;
  /** Members that wait, by the start tags of their first and of their last calls. */
  readonly firsts = new TagTree<Group<Item>>();
  readonly lasts = new TagTree<Group<Item>>();
  /** Of a session. */
  readonly calls = new TagTree<Item>();
  /** Start tag of the member that was served last: one that returns is lifted to it and cannot claim the past. */
  virtualTime = 0;
  /** Where new members start. If they all did at `virtualTime`, a stream of them would stop that, and nobody would be served twice. */
  newTime = 0;
  /** It was not served yet. */
  isNew = true;
  /** Of its next call. Only what is served moves it, or a flood that is not would keep the group from being served at all. */
  startTag = 0;
  amount = 0;
  length = 0;
  head: Tag<Item> | undefined = undefined;
  first: Tag<Group<Item>> | undefined = undefined;
  last: Tag<Group<Item>> | undefined = undefined;

  constructor(parent: Group<Item> | undefined, name: string, weight: number) {
    this.parent = parent;
    this.name = name;
    this.weight = weight;
  }

  memberOf(name: string, weight: number): Group<Item> {
    this.members ??= new Map();
    const member = this.members.get(name) ?? new Group(this, name, weight);
    this.members.set(name, member);
    return member;
  }

  /** The start tag of a member that adds a call now. */
  startOf(member: Group<Item> | undefined): number {
    const isNew = member === undefined || (member.isNew && member.length === 0);
    return Math.max(this.virtualTime, isNew ? this.newTime : member.startTag);
  }

  /** A call of this member was served. */
  charge(member: Group<Item>, amount: number): void {
    member.startTag += amount / member.weight;
    if (member.isNew && (this.members?.size ?? 0) > FEW_MEMBERS) {
      const sharedTime = Math.max(this.virtualTime, this.newTime) + amount / this.firsts.weight;
      this.newTime = Math.max(this.newTime, Math.min(sharedTime, member.startTag));
    }
    member.isNew = false;
  }

  /** Its calls have changed: it takes its new place among the members of its parent. */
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

  /** Units of other members that are served before this one has had so many more. Each counts as if its calls were of one size. */
  othersBefore(member: Group<Item> | undefined, weight: number, units: number): number {
    const tag = this.startOf(member) + units / weight;
    const behind = this.lasts.beyond(tag) - this.firsts.beyond(tag);
    const ownBehind = weight * Math.max(0, (member?.last?.at ?? tag) - tag);
    return this.amount - (member?.amount ?? 0) - (behind - ownBehind);
  }
}

/** Each step takes time in the logarithm of the number of calls. */
export class FairQueue<Item> {
  readonly #all = new Group<Item>(undefined, '', 1);
  /** In the order in which they left. */
  readonly #resting = new Set<Group<Item>>();

  /** Calls in it. */
  get length(): number {
    return this.#all.length;
  }

  /** Units that they will take together. */
  get amount(): number {
    return this.#all.amount;
  }

  /** Groups remembered that have no call in it. */
  get resting(): number {
    return this.#resting.size;
  }

  /** The call whose turn it is. */
  get head(): Item | undefined {
    return this.#all.firsts.first?.item.head?.item;
  }

  /** Units that are served before a call that this subject would add now: all of its session, and of the others what is fair. */
  amountBefore(subject: Subject, weight: number): number {
    const party = this.#all.members?.get(partyName(subject, weight));
    const user = party?.members?.get(subject.user);
    const session = user?.members?.get(subject.session);
    let units = session?.amount ?? 0;
    units += user?.othersBefore(session, 1, units) ?? 0;
    units += party?.othersBefore(user, 1, units) ?? 0;
    return Math.round(units + this.#all.othersBefore(party, weight, units));
  }

  join(item: Item, { subject, weight, amount, order, isReturning }: Joining): Seat<Item> {
    const party = this.#all.memberOf(partyName(subject, weight), weight);
    const session = party.memberOf(subject.user, 1).memberOf(subject.session, 1);
    const tag = session.calls.add(item, { at: isReturning ? 0 : 1, order });
    for (let group: Group<Item> | undefined = session; group !== undefined; group = group.parent) {
      group.startTag = group.parent?.startOf(group) ?? 0;
      group.amount += amount;
      group.length += 1;
      if (group.parent === undefined) break;
      this.#resting.delete(group);
      group.requeue(group.parent);
    }
    return { session, tag, amount };
  }

  /** Removes a call. Unless it was served, its subject stands as if it had never come. */
  leave({ session, tag, amount }: Seat<Item>, wasServed: boolean): void {
    const wasHead = this.head === tag.item;
    session.calls.remove(tag);
    for (let group: Group<Item> | undefined = session; group !== undefined; group = group.parent) {
      group.amount -= amount;
      group.length -= 1;
      if (group.parent === undefined) break;
      if (wasServed && wasHead) group.parent.virtualTime = group.startTag;
      if (wasServed) group.parent.charge(group, amount);
      group.requeue(group.parent);
      if (group.length === 0) this.#rest(group);
    }
  }

  /** Members rest before their group does, and so are forgotten before it. */
  #rest(group: Group<Item>): void {
    this.#resting.add(group);
    if (this.#resting.size <= MAX_RESTING) return;
    // Many at once: a set finds its oldest only behind the gaps that others have left.
    for (const oldest of this.#resting) {
      if (2 * this.#resting.size <= MAX_RESTING) return;
      this.#resting.delete(oldest);
      oldest.parent?.members?.delete(oldest.name);
    }
  }
}

/** The agents of one user may have several priorities. */
function partyName({ party }: Subject, weight: number): string {
  return `${weight}\n${party}`;
}
