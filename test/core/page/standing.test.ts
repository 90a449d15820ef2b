// Generated states of limits, runs and stops. What the screens say about an agent must be what its next calls get.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { bucketOfCall } from '../../../core/budgets/budget-name.ts';
import type { KeyPart } from '../../../core/call/call.ts';
import { NO_HOLD } from '../../../core/chain/hold-policy.ts';
import type { PeriodName } from '../../../core/common/calendar.ts';
import { Decider } from '../../../core/decide/decider.ts';
import { type AgentActivity, toIdleAgent } from '../../../core/page/agent-activity.ts';
import { listBlocked, toBlocked } from '../../../core/page/blocked.ts';
import type { LimitRow } from '../../../core/page/page-api.ts';
import { Scene } from '../../../core/page/scene.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { findStop } from '../../../core/stops/stop.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';
import { toAllLimits } from '../../../core/view/limit-view.ts';
import { budgetAct } from '../budgets/actions.ts';
import { amounts, costOf, createCall, createRule } from '../sample-rules.ts';
import { CONTEXT, denialOf, MINUTE, NOW, stateOf, stopOf, USD } from './samples.ts';

const CENT = USD / 100;
const AGENTS = ['writer', 'tester'];
/** The writer has two runs. */
const RUNS = [
  { agent: 'writer', pod: 'vm:pid-1', session: 'one' },
  { agent: 'writer', pod: 'vm:pid-2', session: 'two' },
  { agent: 'tester', pod: 'vm:pid-3', session: 'three' },
] as const;
type Run = (typeof RUNS)[number];
const MODELS = ['big', 'small'];
/** No limit names this model, and no step calls it. So it is denied only if every model is. */
const OTHER_MODEL = 'other';

const budget = (cents: number, period: PeriodName) => ({
  capacity: cents * CENT,
  limit: cents * CENT,
  windowMs: BUDGET_WINDOW_MS,
  calendar: { period, timeZone: 'Asia/Kolkata' },
});
const LIMIT = fc.record({
  per: fc.constantFrom<KeyPart[]>([], ['agent'], ['pod'], ['session'], ['agent', 'model']),
  match: fc.constantFrom({}, {}, { models: ['big'] }, { agents: ['writer'] }),
  shadow: fc.constantFrom(false, false, false, true),
  shape: fc.oneof(
    {
      weight: 4,
      arbitrary: fc
        .tuple(fc.constantFrom(100, 250), fc.constantFrom<PeriodName>('Day', 'Week', 'Total'))
        .map(([cents, period]) => budget(cents, period)),
    },
    fc.constant({ capacity: USD, limit: USD, windowMs: 60 * MINUTE }),
  ),
});
const RUN = fc.constantFrom(...RUNS);
const STEP = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      run: RUN,
      model: fc.constantFrom(...MODELS),
      cents: fc.constantFrom(0, 0, 45, 90),
    }),
  },
  fc.record({ run: RUN, limit: fc.nat(2), topUp: fc.constantFrom(5, 100) }),
  fc.record({
    stop: fc.constantFrom({ agent: 'writer' }, { session: 'two' }, { tool: 'Bash' }),
    minutes: fc.constantFrom(30, 3_000),
  }),
  fc.record({ wait: fc.constantFrom(10, 1_500) }),
  fc.constant({ isRestart: true }),
);
const STATE = fc.record({
  limits: fc.array(LIMIT, { minLength: 1, maxLength: 3 }),
  /** Calls in parallel all pass a budget, and leave a debt of several periods. */
  overrun: fc.constantFrom(1, 1, 4),
  steps: fc.array(STEP, { minLength: 3, maxLength: 14 }),
});
type State = typeof STATE extends fc.Arbitrary<infer Value> ? Value : never;

class World {
  readonly rules: LimitRule[];
  readonly #stops: StopAction[] = [];
  readonly #agents = new Map<string, AgentActivity>();
  #decider: Decider;
  #nowMs = 0;
  /** A conversation only grows, so a call costs at least as much as the last one. */
  #cost = 30 * CENT;

  constructor({ limits, steps, overrun }: State) {
    this.rules = limits.map((limit, at) => createRule({ ...limit, unit: 'USD', limit: `limit-${at}` }));
    this.#decider = this.#start([]);
    for (const step of steps) {
      this.pass('wait' in step ? step.wait * MINUTE : 1_000);
      if ('model' in step) this.call(step.run, step.model, step.cents * CENT, overrun);
      if ('topUp' in step) this.topUp(step.limit % limits.length, step.run, step.topUp * CENT);
      if ('stop' in step)
        this.#stops.push(stopOf(step.stop, { untilMs: this.wallMs + step.minutes * MINUTE }));
      if ('isRestart' in step) this.restart();
    }
  }

  get wallMs(): number {
    return NOW + this.#nowMs;
  }

  pass(ms: number): void {
    this.#nowMs += ms;
    this.#decider.setWallClock(this.#nowMs, this.wallMs);
  }

  /** The new process knows only the saved usage. */
  restart(): void {
    this.#decider = this.#start(this.#decider.durable?.exact(this.#nowMs).records ?? []);
    this.#agents.clear();
  }

  /** Makes a call, and returns whether it was allowed. */
  call(run: Run, model: string, cost = 0, overrun = 1): boolean {
    const call = createCall({ ...run, model });
    const request = { call, cost: costOf({ USD: this.#cost }, {}), hold: NO_HOLD, callerHash: () => 0 };
    const decision = findStop(this.#stops, call, this.wallMs)
      ? undefined
      : this.#decider.decide({ ...request, metering: 'complete' }, this.#nowMs);
    const before = this.#agents.get(run.agent) ?? toIdleAgent('agents', run.agent);
    if (decision?.kind !== 'allow') {
      this.#agents.set(run.agent, { ...before, decisions: [denialOf({ atMs: this.wallMs })] });
      return false;
    }
    this.#cost = Math.max(this.#cost, cost);
    this.#decider.settle(
      decision.reservation,
      amounts({ USD: this.#cost * (cost > 0 ? overrun : 1) }),
      this.#nowMs,
    );
    this.#agents.set(run.agent, { ...before, lastAllowedMs: this.wallMs });
    return true;
  }

  check(run: Run, cost: number): string {
    const request = {
      call: createCall(run),
      cost: costOf({ USD: cost }),
      hold: NO_HOLD,
      callerHash: () => 0,
    };
    return this.#decider.check({ ...request, metering: 'complete' }, this.#nowMs).kind;
  }

  topUp(at: number, run: Run, units: number): void {
    const bucket = bucketOfCall(this.rules[at] as LimitRule, createCall({ ...run, model: 'big' }));
    this.#decider.budgets.change(
      budgetAct(bucket, { kind: 'add', units }, { atMs: this.wallMs }),
      this.#nowMs,
    );
  }

  look() {
    const source = {
      revision: 1,
      rules: this.rules,
      statusesByKey: (rule: LimitRule) => this.#decider.statusesByKey(rule, this.#nowMs),
    };
    const agents = AGENTS.map((agent) => ({
      ...(this.#agents.get(agent) ?? toIdleAgent('agents', agent)),
      callers: runsOf(agent).map(({ pod, session }) => ({ pod, session, scopes: ['agents/policy'] })),
    }));
    // The views of other processes arrive as JSON.
    const state = stateOf({ ...JSON.parse(JSON.stringify(toAllLimits(source))), agents, stops: this.#stops });
    const context = { ...CONTEXT, wallMs: this.wallMs };
    const scene = new Scene(state, context);
    const panelOf = (agent: string) =>
      scene.causesOf('agents', agent).map((cause) => toBlocked(cause, context));
    return { scene, panelOf, lines: listBlocked(state, context) };
  }

  #start(saved: NonNullable<ConstructorParameters<typeof Decider>[1]>['saved']): Decider {
    const decider = new Decider({ maxBuckets: 99, maxKeysPerAgent: 99, maxChains: 99 }, { saved });
    decider.setWallClock(this.#nowMs, this.wallMs);
    decider.apply({ revision: 1, rules: this.rules, tools: [] }, this.#nowMs);
    return decider;
  }
}

const runsOf = (agent: string): Run[] => RUNS.filter((run) => run.agent === agent);
const probesOf = (agent: string) =>
  runsOf(agent).flatMap((run) => [...MODELS, OTHER_MODEL].map((model) => ({ run, model })));
const deniedOf = (state: State, agent: string) =>
  probesOf(agent).filter(({ run, model }) => !new World(state).call(run, model));
const isBlocked = (state: string | null): boolean => state === 'denied' || state === 'stopped';

/** A limit learns what a call needs when it denies one. Such calls charge nothing. */
function afterRetries(state: State, agent: string): World {
  const world = new World(state);
  world.pass(0);
  for (const { run, model } of deniedOf(state, agent)) world.call(run, model);
  return world;
}

/** Checks the property, and that it has met at least five states that it applies to. */
async function check(holds: (state: State, agent: string) => boolean): Promise<void> {
  let met = 0;
  await fc.assert(
    fc.property(STATE, fc.constantFrom(...AGENTS), (state, agent) => {
      met += Number(holds(state, agent));
    }),
  );
  expect(met).toBeGreaterThanOrEqual(5);
}

it('an agent is blocked if all of its calls are denied, and partly denied if some are', () =>
  check((state, agent) => {
    const denied = deniedOf(state, agent).length;
    const { scene, panelOf, lines } = afterRetries(state, agent).look();
    const shown = scene.stateOf('agents', agent);
    const own = lines.filter(({ agents }) => agents.some(({ name }) => name === agent));
    expect(isBlocked(shown)).toBe(denied === probesOf(agent).length);
    expect([shown === 'partly' || isBlocked(shown), own.length > 0, panelOf(agent).length > 0]).toEqual(
      new Array(3).fill(denied > 0),
    );
    return shown === 'partly';
  }));

it('a restart unblocks nobody on the screen', () =>
  check(({ steps, ...state }, agent) => {
    const world = afterRetries({ ...state, steps: steps.filter((step) => !('stop' in step)) }, agent);
    const budgets = () =>
      world
        .look()
        .panelOf(agent)
        .filter(({ limit }) => limit?.period);
    const before = budgets().map(({ limit, until }) => [limit?.name, until]);
    world.restart();
    expect(budgets().map(({ limit, until }) => [limit?.name, until])).toEqual(expect.arrayContaining(before));
    return before.length > 0;
  }));

it('an overdrawn budget blocks before it has denied a call', () =>
  check((state, agent) => {
    const { scene, panelOf } = new World(state).look();
    const empty = scene.limitsOf('agents', agent).filter(({ left, isShadow }) => left <= 0 && !isShadow);
    expect(panelOf(agent).map(({ limit }) => limit?.id)).toEqual(
      expect.arrayContaining(empty.map(({ id }) => id)),
    );
    return empty.length > 0;
  }));

it('a blocked agent continues at the time that the screens give, and no earlier', () =>
  check((state, agent) => {
    const { scene, lines } = afterRetries(state, agent).look();
    const own = lines.filter(({ agents }) => agents.some(({ name }) => name === agent));
    // A stop hides from a limit what the calls need.
    const isHidden =
      own.some(({ state }) => state === 'stopped') && scene.limits.all.some(({ row }) => row.used > 0);
    if (isHidden || !isBlocked(scene.stateOf('agents', agent))) return false;
    const untilMs = Math.max(...own.map(({ until }) => Date.parse(until ?? '2030-01-01')));
    const passesAt = (wallMs: number): boolean =>
      runsOf(agent).every((run) => {
        const world = afterRetries(state, agent);
        world.pass(Math.max(0, wallMs - world.wallMs));
        return world.call(run, OTHER_MODEL);
      });
    const isEnding = own.every(({ until }) => until !== null);
    // A line of a rate has the latest time of its agents.
    const isExact = own.every(({ limit, count }) => limit?.period !== null || count === 1);
    expect([isExact && passesAt(untilMs - 2_000), passesAt(untilMs + 1)]).toEqual([false, isEnding]);
    return isEnding;
  }));

it('the suggested top-ups let the call pass, and a cent less does not', () =>
  check((state, agent) => {
    const [probe] = deniedOf(state, agent).filter(({ model }) => model === 'big');
    const causes = afterRetries(state, agent).look().panelOf(agent);
    if (probe === undefined || causes.some(({ limit }) => !limit?.topUp)) return false;
    const { run } = probe;
    const values: Record<string, string> = { ...run, model: 'big' };
    const rows = causes
      .map(({ limit }) => limit as LimitRow)
      .filter(({ key }) => Object.entries(key).every(([part, value]) => values[part] === value));
    const passesWith = (less: number): boolean => {
      const world = afterRetries(state, agent);
      for (const { name, topUp } of rows) world.topUp(Number(name.at(-1)), run, (topUp ?? 0) - less);
      return world.call(run, 'big');
    };
    expect([passesWith(CENT), passesWith(0)]).toEqual([false, true]);
    return true;
  }));

it('a dry run of a large call blocks nobody', () => {
  const limit = { per: [], match: {}, shadow: false, shape: budget(100, 'Day') };
  const world = new World({ limits: [limit], overrun: 1, steps: [{ run: RUNS[0], model: 'big', cents: 0 }] });
  expect(world.check(RUNS[0], 95 * CENT)).toBe('deny');
  expect(world.look().lines).toEqual([]);
});
