// One sidecar at the owner of a shard: what it asks for, and what it is yet to hear.

import type { Chain } from '../../chain/chain.ts';
import { NORMAL } from '../../policy/priority.ts';
import type { Answer, Reply } from '../protocol/reserve-messages.ts';
import { NO_SHARE_ANSWERS, type ShareAnswers } from '../protocol/share-messages.ts';
import { ReserveRequests } from './reserve-requests.ts';

/** Those that are to hear something, now or once it is saved. With thousands of sidecars nobody looks at all of them for each report. */
export type Listeners = Set<OwnerSession>;

/** See above. Time is whole monotonic milliseconds. */
export class OwnerSession {
  readonly sidecar: string;
  /** The owner's number for this sidecar; the sidecar reports with it once it has heard of it. */
  readonly number: number;
  readonly asks = new ReserveRequests();
  /** The newest report that was believed; 0 for none. */
  seq = 0;
  /** Of the policies that the sidecar follows. */
  revision = 0;
  /** As the sidecar says. */
  priorities = NORMAL;
  heardMs: number;
  readonly #listeners: Listeners;
  #mustAdopt = false;
  #mustLease = false;
  /** The last end of a hold that it was to hear of, and the length of one that it is yet to hear of. */
  #holdsUntilMs = Number.NEGATIVE_INFINITY;
  #holdsMs = 0;
  #answers: Answer[] = [];
  #ended: number[] = [];
  /** Ends that are acknowledged once it is saved what the calls used, with the buckets that they used it of. */
  readonly #unsavedEnds = new Map<number, Chain>();

  constructor(sidecar: string, number: number, listeners: Listeners, nowMs: number) {
    this.sidecar = sidecar;
    this.number = number;
    this.heardMs = nowMs;
    this.#listeners = listeners;
  }

  /** It is to adopt epoch and session. */
  adopt(): void {
    this.#mustAdopt = true;
    this.#listeners.add(this);
  }

  /** It is to hear of its shares. */
  lease(): void {
    this.#mustLease = true;
    this.#listeners.add(this);
  }

  /** It is to hear, once, that an ask may be held until then. */
  hold(untilMs: number, nowMs: number): void {
    if (untilMs <= this.#holdsUntilMs) return;
    this.#holdsUntilMs = untilMs;
    this.#holdsMs = Math.ceil(untilMs - nowMs);
    this.lease();
  }

  answer(answer: Answer): void {
    this.#answers.push(answer);
    this.#listeners.add(this);
  }

  /** An ask is over. `spent`: what it was granted of, where that is to be saved first. */
  end(id: number, spent: Chain | undefined): void {
    if (spent !== undefined) this.#unsavedEnds.set(id, spent);
    else if (!this.#unsavedEnds.has(id)) this.#ended.push(id);
    this.#listeners.add(this);
  }

  /** Ends are acknowledged whose use is saved by now. */
  acknowledge(isUnsaved: (spent: Chain) => boolean): void {
    for (const [id, spent] of this.#unsavedEnds) {
      if (isUnsaved(spent)) continue;
      this.#unsavedEnds.delete(id);
      this.#ended.push(id);
    }
  }

  /**
   * What it is to hear now, once; undefined for nothing. `findShares`: what it is to hold, in answer to its newest report; undefined
   * while that is not saved.
   */
  takeReply(
    from: Pick<Reply, 'shard' | 'epoch' | 'spreads'>,
    findShares: (sidecar: string) => ShareAnswers | undefined,
  ): Reply | undefined {
    if (this.#unsavedEnds.size === 0) this.#listeners.delete(this);
    const [mustAdopt, mustLease, answers, ended] = [
      this.#mustAdopt,
      this.#mustLease,
      this.#answers,
      this.#ended,
    ];
    if (!mustAdopt && !mustLease && answers.length + ended.length === 0) return undefined;
    const shares = mustLease && !mustAdopt ? findShares(this.sidecar) : NO_SHARE_ANSWERS;
    if (shares === undefined) this.#listeners.add(this);
    if (shares === undefined && answers.length + ended.length === 0) return undefined;
    this.#mustAdopt = false;
    this.#mustLease = shares === undefined;
    this.#answers = [];
    this.#ended = [];
    const inReplyTo = mustAdopt ? 0 : this.seq;
    const told = { ...(shares ?? NO_SHARE_ANSWERS), ...this.#takeHold() };
    return { ...from, session: this.number, inReplyTo, answers, ended, ...told };
  }

  #takeHold(): Pick<Reply, 'holdsMs'> {
    const holdsMs = this.#holdsMs;
    this.#holdsMs = 0;
    return holdsMs > 0 ? { holdsMs } : {};
  }
}
