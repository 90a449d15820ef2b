// Tells the sidecar of a called agent for whom the agent works. The message carries a random id in its W3C baggage, and
// the agent passes that on with its own calls. The id says nothing itself: it is looked up here (ADR 60).

import { randomUUID } from 'node:crypto';
import type { Delegation } from '../../core/call/delegation.ts';
import { RecentTable } from '../../core/runaway/recent-table.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { TaskStorage } from '../tasks/store/task-records.ts';
import { LINGER_MS, StoredDelegation } from './stored-delegation.ts';

/** The delegation of one message. */
export type OpenDelegation = {
  /** The member to add to the baggage of the message. */
  readonly member: string;
  /** Resolves to whether other sidecars can find it. Undefined without a control plane. */
  readonly stored: Promise<boolean> | undefined;
  /** Call it once. `isOver`: the agent is known to have ended its work. Otherwise the id stays valid for a while. */
  close(isOver: boolean): void;
};

/** `unavailable`: the control plane cannot say whether the id is valid. */
export type FoundDelegation = Delegation | undefined | 'unavailable';

type Known = { readonly delegation: Delegation | undefined; readonly untilMs: number };

const KEY = 'flyball.delegation';
const MEMBER = /(?:^|,)[ \t]*flyball\.delegation[ \t]*=[ \t]*([0-9a-f-]{36})/;

/** How long an answer of the control plane is used. */
const CACHE_MS = 2_000;

/** At least this many closed delegations, and as many answers of the control plane, are remembered. */
const REMEMBERED = 2_000;

/** The most closed delegations that this process leaves in the store, which its whole namespace shares. */
const MAX_LEFT = 500;

export class Delegations {
  readonly #shared: TaskStorage | undefined;
  readonly #clock: Clock;
  readonly #open = new Map<string, Delegation>();
  readonly #lingering = new RecentTable<Known, string>(REMEMBERED);
  /** Separate, so that invented ids cannot evict a lingering delegation. */
  readonly #read = new RecentTable<Known, string>(REMEMBERED);
  /** Oldest first. */
  readonly #left: StoredDelegation[] = [];
  readonly #reading = new Map<string, Promise<FoundDelegation>>();

  /** `shared` is the storage of the control plane, if there is one. */
  constructor(shared: TaskStorage | undefined, clock: Clock) {
    this.#shared = shared;
    this.#clock = clock;
  }

  /** `ownPolicies` returns the labels of the policies that select the agents of this process. */
  open(delegation: Delegation, ownPolicies: () => readonly string[]): OpenDelegation {
    const id = randomUUID();
    this.#open.set(id, delegation);
    const record = this.#shared && new StoredDelegation(this.#shared, this.#clock, id);
    return {
      member: `${KEY}=${id}`,
      stored: record?.create(withPolicies(delegation, ownPolicies())).then(
        () => true,
        () => false,
      ),
      close: (isOver) => {
        this.#open.delete(id);
        if (!isOver) this.#lingering.set(id, { delegation, untilMs: this.#clock.nowMs() + LINGER_MS });
        record?.close(isOver);
        if (!isOver && record !== undefined && this.#left.push(record) > MAX_LEFT)
          this.#left.shift()?.close(true);
      },
    };
  }

  /** The delegation that a baggage header names. Asynchronous only if the control plane must be asked. Never rejects. */
  find(baggage: string): FoundDelegation | Promise<FoundDelegation> {
    const id = MEMBER.exec(baggage)?.[1];
    if (id === undefined) return undefined;
    const own = this.#open.get(id) ?? this.#valid(this.#lingering.get(id))?.delegation;
    if (own !== undefined || this.#shared === undefined) return own;
    const cached = this.#valid(this.#read.get(id));
    if (cached !== undefined) return cached.delegation;
    const reading = this.#reading.get(id) ?? this.#readAt(this.#shared, id);
    this.#reading.set(id, reading);
    return reading;
  }

  async #readAt(shared: TaskStorage, id: string): Promise<FoundDelegation> {
    const remember = (delegation: Delegation | undefined): FoundDelegation =>
      this.#read.set(id, { delegation, untilMs: this.#clock.nowMs() + CACHE_MS }).delegation;
    try {
      return remember(await new StoredDelegation(shared, this.#clock, id).read());
    } catch {
      const earlier = this.#read.get(id);
      return earlier === undefined ? 'unavailable' : remember(earlier.delegation);
    } finally {
      this.#reading.delete(id);
    }
  }

  #valid(known: Known | undefined): Known | undefined {
    return known !== undefined && this.#clock.nowMs() < known.untilMs ? known : undefined;
  }
}

/** Names the policies of the payers of this process, for a sidecar that has other ones. */
function withPolicies({ payers: [first, ...others], depth }: Delegation, own: readonly string[]): Delegation {
  const named = (payer: typeof first): typeof first => ({ ...payer, policies: payer.policies ?? own });
  return { payers: [named(first), ...others.map(named)], depth };
}
