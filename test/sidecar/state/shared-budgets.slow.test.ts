import { DatabaseSync } from 'node:sqlite';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { bucketOfCall } from '../../../core/budgets/budget-name.ts';
import { TYPICAL } from '../../../core/call/cost.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { UsageTrend } from '../../../core/page/usage-trend.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { selectMostUsed } from '../../../core/view/limit-view.ts';
import { Governor } from '../../../sidecar/call/governor.ts';
import type { FolderStorage } from '../../../sidecar/state/usage/folder-storage.ts';
import { listUsage } from '../../../sidecar/state/usage/usage-list.ts';
import { budgetAct } from '../../core/budgets/actions.ts';
import { budgetOf, ruleOf } from '../../core/decide/crashing-process.ts';
import { amounts, costOf, createCall, createRule } from '../../core/sample-rules.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { openStorage } from './folder-storage.ts';

const BOUNDS = { maxBuckets: 100, maxKeysPerAgent: 10, maxChains: 100 };
const LIMIT = 200;

let folder: Folder;
let clock = new VirtualClock(Date.UTC(2026, 0, 1, 16));
let open: Process[] = [];
let failures: unknown[] = [];
let onFailure = (): void => undefined;

beforeEach(() => {
  folder = createFolder();
  clock = new VirtualClock(Date.UTC(2026, 0, 1, 16));
  failures = [];
});
afterEach(() => {
  endAll();
  onFailure = () => undefined;
  folder.remove();
  expect(failures).toEqual([]);
});

function endAll(): void {
  for (const process of open) process.end();
  open = [];
}

/** The persisted usage of each budget. */
function savedUse(): number[] {
  return listUsage(folder.pathOf('state')).map(({ used }) => used);
}

/** Loses every record. */
function reset(): void {
  const database = new DatabaseSync(folder.pathOf('state/use.db'));
  database.exec('DELETE FROM bucket_use; DELETE FROM open_call');
  database.close();
}

/** Makes only the next step fail, as if another process held the lock too long. */
function lockOnce(): void {
  const stopped = new DatabaseSync(folder.pathOf('state/use.db'));
  stopped.exec('BEGIN IMMEDIATE');
  onFailure = () => {
    stopped.close();
    onFailure = () => undefined;
  };
}

/** One of several flyball processes run by the same user. */
class Process {
  readonly governor: Governor;
  readonly #storage: FolderStorage;

  constructor(rules: readonly LimitRule[]) {
    const failed = (error: unknown): void => {
      failures.push(error);
      onFailure();
    };
    this.#storage = openStorage(folder.pathOf('state'), { clock, onFailure: failed }).storage;
    this.governor = new Governor(BOUNDS, clock, { storage: this.#storage });
    this.governor.apply({
      revision: 1,
      rules: rules.map((rule) => ({ ...rule, isMachineWide: true })),
      tools: [],
    });
    open.push(this);
  }

  call(amount: number, user = 'ada'): number | undefined {
    const decision = this.governor.decide(requestOf(amount, user), () => undefined);
    return 'kind' in decision && decision.kind === 'allow' ? decision.reservation : undefined;
  }

  end(): void {
    this.governor.close();
    this.#storage.close();
  }
}

function requestOf(amount: number, user = 'ada'): DecideRequest {
  return {
    call: createCall({ user }),
    cost: costOf({ TotalTokens: amount }, {}),
    metering: 'complete',
    hold: { maxHoldMs: 0 },
    callerHash: () => 0,
  };
}

type OpenCall = {
  readonly process: Process;
  readonly reservation: number;
  readonly amount: number;
  readonly period: string;
};

/** Three processes, and a running total of their usage. */
class World {
  readonly used = new Map<string, number>();
  readonly #rules: readonly LimitRule[];
  readonly #processes: Process[];
  #calls: OpenCall[] = [];

  constructor(rules: readonly LimitRule[]) {
    this.#rules = rules;
    this.#processes = [0, 1, 2].map(() => new Process(rules));
  }

  call(at: number, amount: number, user: string): void {
    const process = this.#processes[at] as Process;
    const reservation = process.call(amount, user);
    if (reservation === undefined) return;
    const period = `${user} ${Math.floor(clock.wallMs() / HOUR_MS)}`;
    this.#calls.push({ process, reservation, amount, period });
  }

  settle(at: number, share: number): void {
    const [call] = this.#calls.splice(at % Math.max(1, this.#calls.length), 1);
    if (call === undefined) return;
    const used = Math.floor(call.amount * share);
    call.process.governor.settle(call.reservation, amounts({ TotalTokens: used }));
    this.#charge(call, used);
  }

  /** Kills a process without a final write. Its in-flight calls count as used. */
  kill(at: number): void {
    const killed = this.#processes[at] as Process;
    for (const call of this.#calls.filter(({ process }) => process === killed))
      this.#charge(call, call.amount);
    this.#calls = this.#calls.filter(({ process }) => process !== killed);
    this.#processes[at] = new Process(this.#rules);
  }

  /** Clears all usage, including the eventual usage of in-flight calls. */
  reset(): void {
    reset();
    this.used.clear();
    this.#calls = this.#calls.map((call) => ({ ...call, period: 'reset' }));
  }

  /** Settles all calls at their reserved cost. */
  end(): void {
    while (this.#calls.length > 0) this.settle(0, 1);
  }

  /** The amount that each process would allow the user immediately. */
  leftOf(user: string): number[] {
    return this.#processes.map((process) => {
      for (let amount = LIMIT; amount > 0; amount--) {
        const reservation = process.call(amount, user);
        if (reservation === undefined) continue;
        process.governor.settle(reservation, amounts({}));
        return amount;
      }
      return 0;
    });
  }

  #charge({ period }: OpenCall, amount: number): void {
    if (period === 'reset') return;
    this.used.set(period, (this.used.get(period) ?? 0) + amount);
  }
}

type Step = (world: World) => void;
const at = fc.nat(2);
const users = fc.constantFrom('ada', 'grace');
const steps: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 10,
    arbitrary: fc.tuple(at, fc.nat(60), users).map(
      ([process, amount, user]): Step =>
        (world) =>
          world.call(process, amount, user),
    ),
  },
  {
    weight: 7,
    arbitrary: fc.tuple(fc.nat(20), fc.double({ min: 0, max: 1, noNaN: true })).map(
      ([call, share]): Step =>
        (world) =>
          world.settle(call, share),
    ),
  },
  {
    weight: 1,
    arbitrary: at.map(
      (process): Step =>
        (world) =>
          world.kill(process),
    ),
  },
  { weight: 1, arbitrary: fc.constant((world: World) => world.reset()) },
  {
    weight: 1,
    arbitrary: fc.integer({ min: 1, max: HOUR_MS }).map(
      (ms): Step =>
        () =>
          clock.skip(ms),
    ),
  },
);

describe('a budget shared by several processes', () => {
  it('is never overspent, and loses only the open reservations of killed processes', async () => {
    let run = 0;
    await fc.assert(
      fc.property(fc.array(steps, { maxLength: 60 }), (list) => {
        run += 1;
        const world = new World([ruleOf(`budget-${run}`, budgetOf(LIMIT))]);
        for (const step of list) step(world);
        world.end();
        expect(Math.max(0, ...world.used.values())).toBeLessThanOrEqual(LIMIT);
        const hour = Math.floor(clock.wallMs() / HOUR_MS);
        for (const user of ['ada', 'grace']) {
          const left = LIMIT - (world.used.get(`${user} ${hour}`) ?? 0);
          expect(world.leftOf(user)).toEqual([left, left, left]);
        }
        endAll();
      }),
      { numRuns: 60 },
    );
  });

  it('holds a call until another process refunds enough of its reservations', async () => {
    const rules = [{ ...ruleOf('day', budgetOf(100)), maxWaitMs: 1_000, maxEndWaitMs: 60_000 }];
    const [first, second] = [new Process(rules), new Process(rules)];
    const running = first.call(90) ?? -1;
    const decided = new Promise<string>((resolve) => {
      const request = { ...requestOf(50), hold: { maxHoldMs: 60_000, hasKnownTimeout: true } };
      const hold = second.governor.decide(request, ({ kind }) => resolve(kind));
      expect(hold).toHaveProperty('giveUp');
    });
    first.governor.settle(running, amounts({ TotalTokens: 10 }));
    clock.advance(1_000);
    expect(await decided).toBe('allow');
  });

  it('is reloaded for a held call if it was evicted from memory during the hold', () => {
    const day = ruleOf('day', budgetOf(100));
    const all = createRule({ ...ruleOf('all', budgetOf(100)), per: [], maxWaitMs: 60_000 });
    const [first, second] = [new Process([day]), new Process([all, day])];
    const running = second.call(90, 'grace') ?? -1;
    const decided: string[] = [];
    const request = { ...requestOf(50), hold: { maxHoldMs: 60_000, hasKnownTimeout: true } };
    second.governor.decide(request, ({ kind }) => void decided.push(kind));
    clock.advance(5_000);
    first.governor.settle(first.call(60) ?? -1, amounts({ TotalTokens: 60 }));
    second.governor.settle(running, amounts({}));
    expect(decided).toEqual(['deny']);
    expect(savedUse()).toContain(60);
  });

  it("counts a dead process's open reservations as used instead of waiting for them", () => {
    const rules = [ruleOf('day', budgetOf(100))];
    const [first, second] = [new Process(rules), new Process(rules)];
    first.call(90);
    const reasonOf = (): unknown => {
      const decision = second.governor.decide(requestOf(50), () => undefined);
      return 'kind' in decision && decision.kind === 'deny' ? decision.denial.class : decision;
    };
    expect(reasonOf()).toBe('THROTTLED');
    clock.skip(20_000);
    expect(reasonOf()).toBe('DEFERRED');
  });

  it('allows only one final call that might exceed the budget, not one per process', () => {
    const rules = [ruleOf('day', budgetOf(100))];
    const [first, second] = [new Process(rules), new Process(rules)];
    // A call reserves 80, and typically uses 10.
    const cost = Float64Array.from(costOf({ TotalTokens: 80 }, {}));
    cost[TYPICAL + UNIT_INDEX.TotalTokens] = 10;
    const request = { ...requestOf(80), cost };
    for (const process of [first, second])
      process.governor.settle(process.call(25) ?? -1, amounts({ TotalTokens: 25 }));
    const kinds = [first, second].map(({ governor }) => {
      const decision = governor.decide(request, () => undefined);
      return 'kind' in decision && decision.kind;
    });
    expect(kinds).toEqual(['allow', 'deny']);
  });

  it.each([
    ["the call's own process", 0],
    ['another process', 1],
  ])(
    'gets no refund from a call that was open during a reset, when the first to spend afterwards is %s',
    (_, next) => {
      const rules = [ruleOf('day', budgetOf(100))];
      const processes = [new Process(rules), new Process(rules)];
      const open = processes[0]?.call(90) ?? -1;
      expect(processes[1]?.call(10)).toBeDefined();
      reset();
      expect(processes[next]?.call(5)).toBeDefined();
      processes[0]?.governor.settle(open, amounts({ TotalTokens: 10 }));
      expect(savedUse()).toEqual([5]);
      for (const process of processes) expect(process.call(96)).toBeUndefined();
      expect(processes[0]?.call(95)).toBeDefined();
    },
  );

  it("does not refund the previous period's overage if the budget is reset while the overspending call is open", () => {
    const process = new Process([ruleOf('hour', budgetOf(100))]);
    const open = process.call(50) ?? -1;
    process.governor.reportProgress(open, amounts({ TotalTokens: 150 }));
    clock.skip(HOUR_MS);
    expect(process.call(51)).toBeUndefined();
    process.governor.settle(process.call(50) ?? -1, amounts({ TotalTokens: 0 }));
    reset();
    process.governor.settle(open, amounts({ TotalTokens: 0 }));
    process.call(1);
    expect(savedUse()).toEqual([1]);
  });

  it('applies a top-up from another process once', () => {
    const rule = ruleOf('day', budgetOf(100));
    const [first, second] = [new Process([rule]), new Process([rule])];
    second.governor.settle(second.call(100) ?? -1, undefined);
    const bucket = bucketOfCall(rule, createCall({ user: 'ada' }));
    const act = budgetAct(bucket, { kind: 'add', units: 150 }, { atMs: clock.wallMs() });
    expect([first, second].map(({ governor }) => governor.changeBudget(act).outcome)).toEqual([
      'done',
      'repeated',
    ]);
    expect([second.call(151), second.call(150), new Process([rule]).call(1)]).toEqual([
      undefined,
      expect.any(Number),
      undefined,
    ]);
  });

  it('deletes a key once it has been idle in every process', () => {
    const shape = { ...budgetOf(100), calendar: { period: 'Total', timeZone: 'UTC' } } as const;
    const rules = [{ ...ruleOf('total', shape), idleMs: HOUR_MS }];
    const pass = (ms: number): void => {
      clock.suspend(ms - 5_000);
      clock.advance(5_000);
    };
    const [first, second] = [new Process(rules), new Process(rules)];
    first.governor.settle(first.call(100) ?? -1, undefined);
    pass(0);
    pass(HOUR_MS - 1);
    expect(second.call(1)).toBeUndefined();
    pass(0);
    pass(HOUR_MS - 1);
    expect(savedUse()).toEqual([100]);
    pass(HOUR_MS / 8);
    expect(savedUse()).toEqual([]);
    expect([first.call(100), second.call(1)]).toEqual([expect.any(Number), undefined]);
  });

  it("is not spent by a process that cannot read the others' usage", () => {
    const rules = [ruleOf('day', budgetOf(100))];
    const [first, second] = [new Process(rules), new Process(rules)];
    for (const process of [first, second]) process.governor.settle(process.call(10) ?? -1, amounts({}));
    first.call(90);
    const stopped = new DatabaseSync(folder.pathOf('state/use.db'));
    stopped.exec('BEGIN IMMEDIATE');
    const decision = second.governor.decide(requestOf(50), () => undefined);
    expect(decision).toMatchObject({ kind: 'deny', denial: { reason: 'STATE_NOT_SAVED' } });
    stopped.close();
    expect([second.call(50), second.call(10)]).toEqual([undefined, expect.any(Number)]);
    expect(failures.splice(0).length).toBeGreaterThan(0);
  });

  it('eventually applies a refund that initially failed to save', () => {
    const process = new Process([ruleOf('day', budgetOf(100))]);
    const running = process.call(90) ?? -1;
    clock.advance(4_999);
    lockOnce();
    process.governor.settle(running, amounts({}));
    expect([failures.splice(0).length, savedUse()]).toEqual([1, [90]]);
    // Full buckets are evicted every 5 s.
    clock.advance(1);
    expect(savedUse()).toEqual([0]);
  });

  it('denies a call when the saved usage cannot be read', () => {
    const rules = [ruleOf('day', budgetOf(100))];
    const [first, second] = [new Process(rules), new Process(rules)];
    first.call(10);
    const damaged = new DatabaseSync(folder.pathOf('state/use.db'));
    damaged.exec('UPDATE bucket_use SET used = -1');
    damaged.close();
    const decision = second.governor.decide(requestOf(10), () => undefined);
    expect(decision).toMatchObject({ kind: 'deny', denial: { reason: 'STATE_NOT_SAVED' } });
    endAll();
    expect(failures.splice(0).length).toBeGreaterThan(0);
  });

  it("preserves other processes' usage when the shared state becomes readable only after a local charge", () => {
    const rules = [ruleOf('day', budgetOf(100))];
    const [first, second] = [new Process(rules), new Process(rules)];
    first.governor.settle(first.call(30) ?? -1, amounts({ TotalTokens: 30 }));
    lockOnce();
    expect(second.call(50)).toBeUndefined();
    expect([failures.splice(0).length, savedUse()]).toEqual([1, [30]]);
    expect([second.call(71), second.call(70)]).toEqual([undefined, expect.any(Number)]);
  });
});

describe('a budget shared by several runs when the system clock jumps', () => {
  const rules = [ruleOf('budget', budgetOf(LIMIT))];
  const YEAR_MS = 365 * 24 * HOUR_MS;
  /** Returns how many calls of half the budget the process can make. */
  const spend = (process: Process): number =>
    [0, 1, 2].filter(() => {
      const reservation = process.call(LIMIT / 2);
      return reservation !== undefined && process.governor.settle(reservation, undefined);
    }).length;

  it('is not replenished for each new run, and resets according to the corrected clock', () => {
    const startMs = clock.wallMs();
    const spent = [0, YEAR_MS, 0, YEAR_MS, 0, HOUR_MS].map((aheadMs) => {
      endAll();
      clock.setWall(startMs + aheadMs);
      return spend(new Process(rules));
    });
    expect(spent).toEqual([2, 2, 0, 0, 0, 2]);
  });

  it('keeps its usage in a run that is idle while the clock is ahead', () => {
    const startMs = clock.wallMs();
    spend(new Process(rules));
    endAll();
    clock.setWall(startMs + YEAR_MS);
    new Process(rules).call(1, 'grace');
    endAll();
    clock.setWall(startMs);
    expect(spend(new Process(rules))).toBe(0);
  });

  it('has its usage counted only once by runs that are active during the jump', () => {
    const startMs = clock.wallMs();
    clock.setWall(startMs + YEAR_MS);
    const [first, second] = [new Process(rules), new Process(rules)];
    first.governor.settle(first.call(LIMIT / 2) as number, undefined);
    for (const aheadMs of [0, YEAR_MS, 0, YEAR_MS, 0]) {
      clock.setWall(startMs + aheadMs);
      for (const process of [first, second]) process.call(0);
    }
    expect([spend(second), spend(first)]).toEqual([1, 0]);
    clock.skip(HOUR_MS);
    expect([spend(first), spend(second)]).toEqual([2, 0]);
  });
});

it("the runaway forecast ignores another process's earlier spending on a key", () => {
  const rules = [ruleOf('day', budgetOf(100))];
  const [here, other] = [new Process(rules), new Process(rules)];
  const spend = (process: Process, amount: number, user: string): void => {
    process.governor.settle(process.call(amount, user) ?? -1, amounts({ TotalTokens: amount }));
  };
  const trend = new UsageTrend();
  trend.sample(rules, selectMostUsed(here.governor.views), 0);
  spend(other, 60, 'ada');
  spend(here, 1, 'ada');
  spend(here, 30, 'bob');
  expect(trend.read(here.governor.views, 10_000).limits).toMatchObject([
    { usedPercent: 61, stepsPerMinute: 0 },
    { usedPercent: 30, stepsPerMinute: 30 },
  ]);
});

it('the final balance of a process includes what others have spent since its last call', () => {
  const rule = ruleOf('day', budgetOf(LIMIT));
  const [first, second] = [new Process([rule]), new Process([rule])];
  first.call(10);
  second.call(30);
  first.end();
  expect([...first.governor.views.statusesByKey(rule)]).toMatchObject([
    { status: { remaining: LIMIT - 40 } },
  ]);
});
