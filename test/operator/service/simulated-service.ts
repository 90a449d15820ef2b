// A service with 10,000 users of 200 customers, in virtual time. Each user starts a conversation every five days, and one
// token starts 5,000 a day. 500 refunds are always waiting for approval. The control plane is replaced every week.
//
// The parts that keep records are the real ones, with their default bounds. An hour is one step, so there are no shares,
// holds or faults: test/core/lease/ simulates those.

import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import type { KeyRecord } from '../../../core/gateway/key-record.ts';
import { JOB_RECORD_MS } from '../../../core/gateway/owner-bounds.ts';
import { monthStartOf } from '../../../core/history/closed-months.ts';
import { REPORT_BOUNDS } from '../../../core/lease/protocol/reserve-messages.ts';
import { SharedKeys } from '../../../operator/gateway/shared-keys.ts';
import { SharedOwners } from '../../../operator/gateway/shared-owners.ts';
import { createChoices } from '../../../scripts/corpus/random.ts';
import { planOf } from '../../core/action/tool-calls.ts';
import { createCall } from '../../core/sample-rules.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';
import { SimulatedApprovals } from './simulated-approvals.ts';
import { SimulatedHistory } from './simulated-history.ts';
import { type PricedCall, SimulatedLimits } from './simulated-limits.ts';

const USERS = 10_000;
export const CUSTOMERS = 200;
const USER_CONVERSATIONS_A_DAY = USERS / 5;
const TOKEN_CONVERSATIONS_A_DAY = 5_000;
export const CALLS_A_DAY = USER_CONVERSATIONS_A_DAY + TOKEN_CONVERSATIONS_A_DAY;
export const OPEN_APPROVALS = 500;
const REFUNDS_AN_HOUR = 4;
/** Each user's token is renewed this often. */
const TOKEN_DAYS = 30;

const GATEWAY = { namespace: 'agents', serviceAccount: 'flyball-gateway' };

const budget = (limit: string, period: string, more = {}) => ({
  unit: 'USD',
  budget: { limit, period, ...more },
});

/** No conversation, user or customer reaches its own limit, but many conversations in one bucket would. */
const POLICIES = planOf({
  limits: [
    { name: 'conversation', per: ['session'], ...budget('0.25', 'Total', { resetAfterIdle: '24h' }) },
    { name: 'user', per: ['user'], ...budget('5000', 'Month') },
    { name: 'customer', per: ['claim:customer'], ...budget('10000', 'Month') },
  ],
});

/** Each part has its own keys, because a read of the store in memory scans them all. */
export const PARTS = ['usage', 'history', 'approvals', 'objects', 'tokens'] as const;

/** The state at the end of a day. */
export type DaySample = {
  readonly buckets: number;
  readonly openApprovals: number;
  readonly etcdBytes: Readonly<Record<(typeof PARTS)[number], number>>;
};

/** What each customer has cost in a month, by three accounts. */
export type MonthCosts = Record<'meter' | 'budget' | 'history', ReadonlyMap<string, number>>;

export class SimulatedService {
  /** The number of denied calls by reason. `full table` counts the alerts. */
  readonly denials = new Map<string, number>();
  calls = 0;
  readonly #clock: VirtualClock;
  readonly #choices = createChoices(1);
  readonly #keys = new Map(PARTS.map((part) => [part, new MemoryKeys()]));
  readonly #history: SimulatedHistory;
  readonly #approvals: SimulatedApprovals;
  readonly #owners: SharedOwners;
  readonly #tokens: SharedKeys;
  /** The provider's bill, by the start of the month and the customer. */
  readonly #meter = new Map<number, Map<string, number>>();
  /** What the customers' budgets had counted at the end of each month's last simulated hour. */
  readonly #budgets = new Map<number, ReadonlyMap<string, number>>();
  #limits: SimulatedLimits | undefined;
  #hours = 0;

  /** `startMs` must be the start of a day. */
  constructor(startMs: number) {
    this.#clock = new VirtualClock(startMs + HOUR_MS / 2);
    this.#history = new SimulatedHistory(this.#storeOf('history'), this.#clock);
    this.#approvals = new SimulatedApprovals(this.#storeOf('approvals'), this.#clock, () =>
      this.#count('full table'),
    );
    this.#owners = new SharedOwners(this.#storeOf('objects'), this.#clock);
    this.#tokens = new SharedKeys(this.#storeOf('tokens'), this.#clock);
    this.#tokens.watch();
  }

  /** Rejects if a token or an object cannot be recorded. */
  async runDay(): Promise<DaySample> {
    const limits = await this.#startDay(this.#hours / 24);
    for (let hour = 0; hour < 24; hour++, this.#hours++) {
      if (this.#hours > 0) this.#clock.advance(HOUR_MS);
      limits.wake();
      await this.#converse(limits);
      await this.#refund();
      await this.#storeObjects();
      await this.#history.flush();
    }
    await this.#approvals.sweep();
    this.#budgets.set(monthStartOf(this.#clock.wallMs()), limits.spentBy('customer'));
    const etcdBytes = Object.fromEntries(
      PARTS.map((part) => [part, this.#bytesOf(part)]),
    ) as DaySample['etcdBytes'];
    return { buckets: limits.buckets, openApprovals: await this.#approvals.countOpen(), etcdBytes };
  }

  /** The costs of a month in which the service has run. */
  async costsOf(fromMs: number): Promise<MonthCosts> {
    const history = await this.#history.costsIn({ fromMs, toMs: monthStartOf(fromMs + 32 * DAY_MS) });
    return {
      meter: this.#meter.get(fromMs) ?? new Map(),
      budget: this.#budgets.get(fromMs) ?? new Map(),
      history,
    };
  }

  async #startDay(day: number): Promise<SimulatedLimits> {
    const parts = {
      store: this.#storeOf('usage'),
      clock: this.#clock,
      policies: POLICIES,
      onFull: () => this.#count('full table'),
    };
    this.#limits ??= await SimulatedLimits.start(parts);
    if (day % 7 === 3) this.#limits = await this.#limits.replace();
    if (day === 0)
      for (let at = 0; at < OPEN_APPROVALS; at++) this.#count(await this.#approvals.ask(this.#anyUser()));
    await this.#renewTokens(day);
    return this.#limits;
  }

  async #converse(limits: SimulatedLimits): Promise<void> {
    const first = (perDay: number, hours: number): number => Math.floor((perDay * hours) / 24);
    const started = (perDay: number): number[] =>
      Array.from(
        { length: first(perDay, this.#hours + 1) - first(perDay, this.#hours) },
        (_, at) => first(perDay, this.#hours) + at,
      );
    const calls = [
      ...started(USER_CONVERSATIONS_A_DAY).map((number) => this.#toCall(`user-${number % USERS}`, number)),
      ...started(TOKEN_CONVERSATIONS_A_DAY).map((number) => this.#toCall('help-desk', number)),
    ];
    const meter = this.#meter.getOrInsert(monthStartOf(this.#clock.wallMs()), new Map());
    while (calls.length > 0) {
      const some = calls.splice(0, REPORT_BOUNDS.reserveRequests);
      const reasons = await limits.run(some);
      for (const [at, priced] of some.entries()) {
        this.calls += 1;
        this.#count(reasons[at] ?? '');
        if (reasons[at] !== '') continue;
        const customer = String(priced.call.keys?.['claim:customer']);
        meter.set(customer, (meter.get(customer) ?? 0) + priced.micros);
        this.#history.add(priced);
      }
    }
  }

  /** A user always belongs to the same customer. The help desk works for each in turn. */
  #toCall(user: string, number: number): PricedCall {
    const keys = { 'claim:customer': `customer-${number % CUSTOMERS}` };
    const call = createCall({ agent: 'support', user, userVerified: true, session: `chat-${number}`, keys });
    return { call, micros: this.#choices.between(1_000, 20_000) };
  }

  async #refund(): Promise<void> {
    for (let at = 0; at < REFUNDS_AN_HOUR; at++) {
      this.#count(await this.#approvals.ask(this.#anyUser()));
      this.#count(await this.#approvals.approveOldest());
    }
  }

  /** The help desk creates a cache that lasts an hour, and a batch, with the lifetimes that a gateway gives their records. */
  async #storeObjects(): Promise<void> {
    const wallMs = this.#clock.wallMs();
    await this.#owners.claim(GATEWAY, `cache-${this.#hours}`, 'help-desk', wallMs + HOUR_MS + DAY_MS);
    await this.#owners.claim(GATEWAY, `batch-${this.#hours}`, 'help-desk', wallMs + JOB_RECORD_MS);
  }

  async #renewTokens(day: number): Promise<void> {
    const issuedMs = this.#clock.wallMs();
    const times = { issuedMs, expiresMs: issuedMs + TOKEN_DAYS * DAY_MS };
    const records: KeyRecord[] = [];
    for (let at = day % TOKEN_DAYS; at < USERS; at += TOKEN_DAYS)
      records.push({
        kind: 'token',
        id: `${day}-${at}`,
        user: `user-${at}`,
        agent: undefined,
        claims: {},
        issuer: 'root',
        ...times,
      });
    while (records.length > 0) await this.#tokens.record(GATEWAY.namespace, records.splice(0, 100));
    this.#tokens.forgetObsolete();
    await this.#tokens.prune();
  }

  #anyUser(): string {
    return `user-${this.#choices.between(0, USERS - 1)}`;
  }

  #count(reason: string): void {
    if (reason !== '') this.denials.set(reason, (this.denials.get(reason) ?? 0) + 1);
  }

  #storeOf(part: (typeof PARTS)[number]) {
    return createMemoryStore(this.#clock, this.#keys.get(part));
  }

  #bytesOf(part: (typeof PARTS)[number]): number {
    const entries = this.#keys.get(part)?.read('').entries ?? [];
    return entries.reduce(
      (sum, { key, value }) => sum + Buffer.byteLength(key) + Buffer.byteLength(value),
      0,
    );
  }
}
