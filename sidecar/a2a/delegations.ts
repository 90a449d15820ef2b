// Propagates the caller's identity to the sidecar of a called agent. The message carries a random id in its W3C
// baggage, which the agent forwards with its own calls. The id is opaque and is resolved here (design/adr/0060-a2a.md).

import { hash, randomUUID } from 'node:crypto';
import { CLEAN_ID } from '../../core/call/call.ts';
import { parseCallKeys } from '../../core/call/custom-parts.ts';
import { type Delegation, MAX_DELEGATION_DEPTH, type Payer } from '../../core/call/delegation.ts';
import { hashString } from '../../core/common/hash-string.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { unavailable } from '../../core/decide/deny.ts';
import { RecentTable } from '../../core/runaways/recent-table.ts';
import { createTask, retentionOf, type Task, type TaskKey } from '../../core/tasks/task.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { denial } from '../call/denials.ts';
import type { FindDelegation } from '../front-ends/http/caller.ts';
import type { TaskStorage } from '../tasks/store/task-records.ts';

/** The open delegation of one A2A message. It lets the called agent's usage be charged to the caller. */
export type OpenDelegation = {
  /** The member to add to the baggage of the message. */
  readonly member: string;
  /** Resolves to true if the delegation was stored for other sidecars. Undefined without a control plane. */
  readonly stored: Promise<boolean> | undefined;
  /**
   * Closes the delegation. Call it once, with `isOver` set if the called agent is known to have finished. Otherwise the
   * delegation id remains valid until it expires.
   */
  close(isOver: boolean): void;
};

/** The result of a lookup. `unavailable` means that the id could not be checked with the control plane. */
type FoundDelegation = Delegation | undefined | 'unavailable';

type CachedDelegation = { readonly delegation: Delegation | undefined; readonly untilMs: number };

const KEY = 'flyball.delegation';
const MEMBER = /(?:^|,)[ \t]*flyball\.delegation[ \t]*=[ \t]*([0-9a-f-]{36})/;

/** How long a control plane lookup is cached. */
const CACHE_MS = 2_000;

/**
 * The minimum capacity of the two caches. One stores closed delegations, and the other stores control plane lookups.
 */
const REMEMBERED = 2_000;

/**
 * Maximum number of closed delegations that this process leaves in the store. The store is shared by the entire
 * namespace.
 */
const MAX_RETAINED = 500;

const UNKNOWN_PAYERS =
  'The call is made on behalf of another agent, but the control plane could not identify that agent.';
const TOO_DEEP = `A chain of calls between agents may have at most ${MAX_DELEGATION_DEPTH} calls.`;

export class Delegations {
  readonly #shared: TaskStorage | undefined;
  readonly #clock: Clock;
  readonly #open = new Map<string, Delegation>();
  readonly #lingering = new RecentTable<CachedDelegation, string>(REMEMBERED);
  /** A separate cache, so that forged ids cannot evict a closed delegation that is still valid. */
  readonly #read = new RecentTable<CachedDelegation, string>(REMEMBERED);
  /** The closed delegations that remain in the store, oldest first. */
  readonly #retained: StoredDelegation[] = [];
  readonly #reading = new Map<string, Promise<FoundDelegation>>();

  /** `shared` is the storage of the control plane, if there is one. */
  constructor(shared: TaskStorage | undefined, clock: Clock) {
    this.#shared = shared;
    this.#clock = clock;
  }

  /** Opens a delegation. `ownPolicies` returns a label for each policy that selects this process's agents. */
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
        if (!isOver && record !== undefined && this.#retained.push(record) > MAX_RETAINED)
          this.#retained.shift()?.close(true);
      },
    };
  }

  /** See `FindDelegation`. An unknown id is ignored. */
  verify(baggage: string, found: Parameters<FindDelegation>[1]): void {
    const conclude = (delegation: FoundDelegation): void => {
      if (delegation === 'unavailable')
        found(undefined, unavailable('OWNER_MISSING', hashString(baggage), UNKNOWN_PAYERS));
      else if ((delegation?.depth ?? 0) > MAX_DELEGATION_DEPTH)
        found(delegation, denial('FORBIDDEN', 'SUBAGENT_TOO_DEEP', TOO_DEEP));
      else found(delegation);
    };
    const finding = this.find(baggage);
    if (finding instanceof Promise) void finding.then(conclude);
    else conclude(finding);
  }

  /**
   * Looks up the delegation in a baggage header. Returns a promise only if it must query the control plane. Never
   * rejects.
   */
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

  #valid(known: CachedDelegation | undefined): CachedDelegation | undefined {
    return known !== undefined && this.#clock.nowMs() < known.untilMs ? known : undefined;
  }
}

/**
 * Adds the names of the callers' policies to the delegation, because the called agent's sidecar may have different
 * policies.
 */
function withPolicies({ payers: [first, ...others], depth }: Delegation, own: readonly string[]): Delegation {
  const named = (payer: typeof first): typeof first => ({ ...payer, policies: payer.policies ?? own });
  return { payers: [named(first), ...others.map(named)], depth };
}

/** How long a delegation stays valid if the sidecar does not see the agent finish. */
export const LINGER_MS = 600_000;

/** The renewal interval. It is short enough that a delegation survives two failed renewals. */
const RENEW_MS = LINGER_MS / 4;

/** The maximum number of payers in a delegation. Each caller in the chain adds at most two, one for each session. */
const MAX_PAYERS = 2 * MAX_DELEGATION_DEPTH;

/**
 * A delegation in the control plane's task store, where other sidecars in the namespace can look it up. It is stored as
 * the result of a finished task, so it expires automatically.
 */
class StoredDelegation {
  readonly #storage: TaskStorage;
  readonly #clock: Clock;
  readonly #key: TaskKey;
  #revision = 0;
  #renewer: Timer | undefined;
  /** The most recently queued write. This promise never rejects. */
  #writing: Promise<unknown> = Promise.resolve();

  constructor(storage: TaskStorage, clock: Clock, id: string) {
    this.#storage = storage;
    this.#clock = clock;
    // The caller key is derived from the id, so the record never appears in a task listing.
    const digest = hash('sha256', id);
    this.#key = { caller: digest.slice(0, 32), id: `fbt_${digest.slice(32)}` };
  }

  /**
   * Reads the delegation, or returns undefined if the namespace has no such delegation. Rejects if the store is
   * unavailable.
   */
  async read(): Promise<Delegation | undefined> {
    const { store } = this.#storage;
    const [stored, body] = await Promise.all([store.get(this.#key), store.body(this.#key)]);
    const isKept = stored !== undefined && retentionOf(stored.task, this.#clock.wallMs()) === 'kept';
    return isKept && body !== undefined ? parseDelegation(Buffer.from(body).toString()) : undefined;
  }

  /** Stores the delegation, and renews it until `close`. Rejects if it could not be stored. */
  create(delegation: Delegation): Promise<void> {
    const creating = this.#put(Buffer.from(JSON.stringify(delegation)));
    this.#writing = creating.catch(() => undefined);
    this.#renewer = this.#clock.every(RENEW_MS, () => this.#enqueue(() => this.#put()));
    return creating;
  }

  /** Stops the renewals. Unless `isRevoked`, the record stays until it expires. */
  close(isRevoked: boolean): void {
    this.#renewer?.cancel();
    if (isRevoked) this.#enqueue(() => this.#storage.store.remove(this.#key, this.#revision));
  }

  /**
   * Queues a write and ignores its failure: a failed renewal is followed by the next one, and a record that could not
   * be removed expires.
   */
  #enqueue(write: () => Promise<unknown>): void {
    this.#writing = this.#writing.then(() => this.#revision > 0 && write()).catch(() => undefined);
  }

  async #put(body?: Buffer): Promise<void> {
    const { store, worker } = this.#storage;
    const plan = { ...this.#key, upstream: '', tool: 'delegation', ttlMs: LINGER_MS + RENEW_MS };
    const task: Task = {
      ...createTask(plan, worker, this.#clock.wallMs()),
      state: 'succeeded',
      executed: true,
    };
    // A conflict means that an earlier write succeeded but its reply was lost.
    this.#revision = (await store.put(task, this.#revision, body)) ?? (await store.get(task))?.revision ?? 0;
  }
}

/** Parses a stored delegation. Returns undefined if it is invalid. */
export function parseDelegation(text: string): Delegation | undefined {
  const value = parseJsonText(text);
  if (!isMap(value) || !Array.isArray(value.payers) || value.payers.length > MAX_PAYERS) return undefined;
  const { depth } = value;
  const [first, ...others] = value.payers.flatMap((payer) => toPayer(payer) ?? []);
  const isWhole = first !== undefined && others.length + 1 === value.payers.length;
  return isWhole && typeof depth === 'number' && Number.isInteger(depth) && depth > 0
    ? { payers: [first, ...others], depth }
    : undefined;
}

function toPayer(value: unknown): Payer | undefined {
  if (!isMap(value)) return undefined;
  const { agent, user, session, policies } = value;
  if (!isId(agent) || !isId(user) || !isId(session) || !Array.isArray(policies)) return undefined;
  return {
    agent,
    user,
    session,
    keys: parseCallKeys(value.keys),
    policies: policies.filter((label) => typeof label === 'string'),
    ...(isId(value.agentAlias) && { agentAlias: value.agentAlias }),
    agentListed: value.agentListed === true,
    userVerified: value.userVerified === true,
    podSession: value.podSession === true,
  };
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && CLEAN_ID.test(value);
}
