// The owner's session with one sidecar. It stores the sidecar's open reserve requests and the next reply. Invariants:
// - A lease is sent, or a call completion is acknowledged, only after its usage is saved.
// - The session is in `PendingSessions` as long as it has anything to send.

import type { Chain } from '../../chain/chain.ts';
import { NORMAL } from '../../policy/priority.ts';
import type { OwnerReply, ReserveReply } from '../protocol/reserve-messages.ts';
import { NO_SHARE_REPLIES, type ShareReplies } from '../protocol/share-messages.ts';
import { ReserveRequests } from './reserve-requests.ts';

/**
 * The sessions that have a reply to send, either now or after the next save. Tracking them avoids scanning thousands of
 * sessions on every report.
 */
export class PendingSessions {
  /** The sessions that may be able to send a reply now. */
  readonly ready = new Set<OwnerSession>();
  /** The sessions that wait for a save. After a takeover or a recall, that can be all of them. */
  readonly #waiting = new Set<OwnerSession>();

  add(session: OwnerSession): void {
    this.ready.add(session);
  }

  /** Sets the session aside until the next `retry`, or until it is added again. */
  defer(session: OwnerSession): void {
    this.#waiting.add(session);
  }

  /** Call this when a write has ended, or none is needed any more. */
  retry(): void {
    if (this.#waiting.size === 0) return;
    for (const session of this.#waiting) this.ready.add(session);
    this.#waiting.clear();
  }

  delete(session: OwnerSession): void {
    this.ready.delete(session);
    this.#waiting.delete(session);
  }
}

/**
 * The buckets that a finished call used. `version` is the version of the saved usage at the time the call was settled.
 */
export type UnsavedEnd = { readonly rows: Chain['rows']; readonly version: number };

/** Collects what goes into the next reply. */
export class OwnerSession {
  readonly sidecar: string;
  /** The owner's number for this session. The sidecar adopts it and sends it in its reports. */
  readonly number: number;
  readonly requests = new ReserveRequests();
  /** The sequence number of the newest accepted report; 0 if there is none. */
  seq = 0;
  /** The revision of the sidecar's policies. */
  revision = 0;
  /** The priorities as reported by the sidecar; unverified. */
  priorities = NORMAL;
  lastSeenMs: number;
  readonly #pending: PendingSessions;
  #mustAdopt = false;
  #mustSendShares = false;
  /** When the last hold announced to the sidecar ends. */
  #holdsUntilMs = Number.NEGATIVE_INFINITY;
  /** The duration of a hold that has not been announced to the sidecar yet. */
  #holdsMs = 0;
  readonly #replies: ReserveReply[] = [];
  readonly #ended: number[] = [];
  /** Call completions to acknowledge once their usage is saved. */
  readonly #unsavedEnds = new Map<number, UnsavedEnd>();

  constructor(sidecar: string, number: number, pending: PendingSessions, nowMs: number) {
    this.sidecar = sidecar;
    this.number = number;
    this.lastSeenMs = nowMs;
    this.#pending = pending;
  }

  /** Queues a reply that makes the sidecar adopt the epoch and session. */
  adopt(): void {
    this.#mustAdopt = true;
    this.#pending.add(this);
  }

  /** Queues a reply with the sidecar's shares. */
  sendShares(): void {
    this.#mustSendShares = true;
    this.#pending.add(this);
  }

  /** Notifies the sidecar, once, that a request may be held until `untilMs`. */
  hold(untilMs: number, nowMs: number): void {
    if (untilMs <= this.#holdsUntilMs) return;
    this.#holdsUntilMs = untilMs;
    this.#holdsMs = Math.ceil(untilMs - nowMs);
    this.sendShares();
  }

  reply(reply: ReserveReply): void {
    this.#replies.push(reply);
    this.#pending.add(this);
  }

  /**
   * Queues the acknowledgement of a call completion. If `spent` is set, the acknowledgement is delayed until the usage
   * of those buckets is saved.
   */
  end(id: number, spent: UnsavedEnd | undefined): void {
    if (spent !== undefined) this.#unsavedEnds.set(id, spent);
    // A duplicate completion must not be acknowledged before the first one is saved.
    else if (!this.#unsavedEnds.has(id)) this.#ended.push(id);
    this.#pending.add(this);
  }

  /** Queues the acknowledgements whose usage is now saved. */
  acknowledge(isUnsaved: (spent: UnsavedEnd) => boolean): void {
    for (const [id, spent] of this.#unsavedEnds) {
      if (isUnsaved(spent)) continue;
      this.#unsavedEnds.delete(id);
      this.#ended.push(id);
    }
  }

  /**
   * Consumes the pending reply, or returns undefined if there is none. `findShares` must return the share updates for
   * the sidecar's newest report, or undefined if they are not saved yet.
   */
  takeReply(
    from: Pick<OwnerReply, 'shard' | 'epoch' | 'leasesSlots'>,
    findShares: (sidecar: string) => ShareReplies | undefined,
  ): OwnerReply | undefined {
    this.#pending.delete(this);
    if (this.#unsavedEnds.size > 0) this.#pending.defer(this);
    const hasReplies = this.#replies.length + this.#ended.length > 0;
    if (!this.#mustAdopt && !this.#mustSendShares && !hasReplies) return undefined;
    const shares = this.#mustSendShares && !this.#mustAdopt ? findShares(this.sidecar) : NO_SHARE_REPLIES;
    if (shares === undefined) this.#pending.defer(this);
    if (shares === undefined && !hasReplies) return undefined;
    const inReplyTo = this.#mustAdopt ? 0 : this.seq;
    this.#mustAdopt = false;
    this.#mustSendShares = shares === undefined;
    const [replies, ended] = [this.#replies.splice(0), this.#ended.splice(0)];
    const extra = { ...(shares ?? NO_SHARE_REPLIES), ...this.#consumeHold() };
    return { ...from, session: this.number, inReplyTo, reserveReplies: replies, ended, ...extra };
  }

  #consumeHold(): Pick<OwnerReply, 'holdsMs'> {
    const holdsMs = this.#holdsMs;
    this.#holdsMs = 0;
    return holdsMs > 0 ? { holdsMs } : {};
  }
}
