// Generates scenarios. Limits are tight, and calls and rules mostly name the same tool and caller. So calls are often
// held, and events often concern a held call.

import {
  ACTIONS,
  type Action,
  APP,
  type Call,
  FROM_ANN,
  isModelCall,
  LARGE_AMOUNT,
  type Limit,
  METER,
  MODEL_VIAS,
  NOT_FOR_RED,
  OWN_DOMAIN,
  PLAN_USED_PERCENT,
  type Policies,
  type Scenario,
  type Spec,
  START_MS,
  type Stop,
  startsJob,
  UNKNOWN_ADDRESS,
  UPSTREAMS,
} from './model.ts';

/** A seeded generator of numbers in [0, 1). */
export function createRandom(seed: number): () => number {
  let state = Math.imul(seed % 2 ** 31, 0x2c1b3c6d) + Math.floor(seed / 2 ** 31);
  return () => {
    state = (state + 0x9e3779b9) | 0;
    const mixed = Math.imul(state ^ (state >>> 16), 0x21f0aaad);
    const again = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97);
    return ((again ^ (again >>> 15)) >>> 0) / 2 ** 32;
  };
}

const TOOLS = ['make_payment', 'send_email', 'delete_file'];
const VIAS = ['chat', 'stream', 'socket', 'http', 'mcp', 'mcp', 'grpc', 'task', 'tunnel'] as const;
const BILLED_VIAS = [...MODEL_VIAS, 'background', 'background', 'mistral', 'messageBatch'] as const;

/** Longer than a sidecar keeps an unpolled job's reservation, plus the time that it keeps an idle key. */
const LATE_MS = 18 * 60_000;

/** For each optional field, its probability and its generator. */
type Fields = Record<string, readonly [chance: number, draw: () => unknown]>;

class Dice {
  /** Whether this is a billing scenario, with only model calls and budgets in tokens or dollars. */
  readonly isAboutBill: boolean;
  readonly #random: () => number;
  readonly #favourites = new Map<string, unknown>();

  constructor(seed: number) {
    this.#random = createRandom(seed);
    this.isAboutBill = this.chance(0.25);
  }

  chance(share: number): boolean {
    return this.#random() < share;
  }

  one<const T>(...choices: readonly T[]): T {
    return choices[Math.floor(this.#random() * choices.length)] as T;
  }

  /** Picks a value, usually the same one throughout a scenario. */
  usual<const T>(...choices: readonly T[]): T {
    const name = choices.join();
    if (!this.#favourites.has(name)) this.#favourites.set(name, this.one(...choices));
    return this.chance(0.8) ? (this.#favourites.get(name) as T) : this.one(...choices);
  }

  some(fields: Fields): object {
    const present = Object.entries(fields).filter(([, [share]]) => this.chance(share));
    return Object.fromEntries(present.map(([name, [, draw]]) => [name, draw()]));
  }

  many<T>(count: number, draw: (at: number) => T): T[] {
    return Array.from({ length: count }, (_, at) => draw(at));
  }
}

const viaOf = (dice: Dice) => dice.usual<Call['via']>(...(dice.isAboutBill ? BILLED_VIAS : VIAS));
const agentOf = (dice: Dice) => dice.usual('coder', 'helper');
const userOf = (dice: Dice) => dice.usual('ann', 'bob');
const sessionOf = (dice: Dice) => dice.usual('s1', 's2');
const toolOf = (dice: Dice) => dice.usual(...TOOLS);
function globsOf(dice: Dice): string[] {
  const tool = toolOf(dice);
  return [dice.one(tool.replace(/_.*/, '_*'), `action:${ACTIONS[tool]}`, tool, tool, tool)];
}

/** For each unit, amounts that a few calls use up. */
const AMOUNTS = {
  Requests: [1, 1, 2, 3],
  ToolCalls: [1, 2, 3],
  Concurrency: [1, 1, 2, 3],
  Sessions: [1],
  ArgumentSum: [600, 1_200],
  ComputeSeconds: [2, 10],
  InputTokens: [50],
  OutputTokens: [70],
  TotalTokens: [150],
  USD: ['0.0008', '0.002'],
} as const;
type Unit = keyof typeof AMOUNTS;

/** The simplest limit that holds a second call. */
function drawHoldingLimit(dice: Dice): Limit {
  const rates = [{ limit: 1, window: dice.one('6s', '10s'), burst: dice.one(1, 1, 3) }];
  return { name: 'limit-0', unit: 'Requests', rates, onLimit: { action: 'Hold', maxWait: '60s' } };
}

/** A budget in tokens or dollars, for a few calls or for many. */
function drawSpendLimit(dice: Dice): Limit {
  const unit = dice.one('USD', 'USD', 'USD', 'InputTokens', 'OutputTokens', 'TotalTokens');
  const limit =
    unit === 'USD' ? dice.one('0.002', '0.05', '0.20', '1.00') : dice.one(150, 5_000, 20_000, 100_000);
  return {
    name: 'limit-0',
    unit,
    ...drawBudget(dice, unit, limit),
    ...dice.some({
      per: [0.6, () => [dice.one('agent', 'user', 'session', 'upstream')]],
      reserve: [0.5, () => 'Strict'],
      cacheReads: [/^(Input|Total)/.test(unit) ? 0.5 : 0, () => 'Count'],
      onLimit: [0.3, () => dice.one({ action: 'Deny' }, { action: 'Ask' }, { maxWait: '30s' })],
    }),
  };
}

function drawLimit(dice: Dice, at: number): Limit {
  const isForModels = isModelCall({ via: viaOf(dice) });
  const unit = dice.chance(0.65)
    ? dice.one('Requests', 'Requests', isForModels ? 'USD' : 'ToolCalls', 'Concurrency')
    : dice.one(...(Object.keys(AMOUNTS) as Unit[]));
  const isMetered = /Tokens|USD/.test(unit);
  const isBudget = !['Concurrency', 'Sessions'].includes(unit) && dice.chance(unit === 'USD' ? 0.7 : 0.3);
  const hold = () => ({ action: 'Hold', maxWait: dice.one('5s', '30s', '60s', '60s') });
  const ask = isBudget && dice.chance(0.7);
  return {
    name: `limit-${at}`,
    unit,
    ...(isBudget
      ? drawBudget(dice, unit, dice.one<number | string>(...AMOUNTS[unit]))
      : drawRates(dice, unit)),
    ...dice.some({
      match: [unit === 'ArgumentSum' ? 1 : 0.35, () => drawMatch(dice, unit, isMetered)],
      argument: [unit === 'ArgumentSum' ? 1 : 0, () => 'amount'],
      per: [0.3, () => [dice.one('agent', 'user', 'upstream', unit === 'Sessions' ? 'pod' : 'session')]],
      onLimit: [
        0.7,
        () => (ask ? { action: 'Ask' } : dice.one<object>(hold(), hold(), hold(), { action: 'Deny' })),
      ],
      cacheReads: [/^(Input|Total)/.test(unit) ? 0.3 : 0, () => dice.one('Ignore', 'Count')],
      reserve: [isMetered ? 0.3 : 0, () => dice.one('Strict', 'Learned')],
      warnAt: [0.1, () => [50]],
      mode: [0.08, () => dice.one('Enforce', 'Shadow')],
    }),
  };
}

function drawFirstLimit(dice: Dice): Limit {
  if (dice.isAboutBill) return withMaxCost(dice, drawSpendLimit(dice));
  return dice.chance(0.25) ? drawHoldingLimit(dice) : withMaxCost(dice, drawLimit(dice, 0));
}

function withMaxCost(dice: Dice, limit: Limit): Limit {
  const { budget, unit, reserve } = limit;
  if (budget === undefined || !/Tokens|USD/.test(unit) || reserve === 'Strict') return limit;
  return { ...limit, budget: { ...budget, assumeMaxCost: dice.one('Always', 'WhenUncertain', 'Never') } };
}

function drawMatch(dice: Dice, unit: Unit, isMetered: boolean): object {
  const forTools = unit === 'ArgumentSum' || (!isMetered && dice.chance(0.6));
  return dice.some({
    tools: [forTools ? 1 : 0, () => globsOf(dice)],
    kinds: [0.3, () => [forTools || unit === 'ToolCalls' ? 'Tool' : 'LLM']],
    models: [isMetered ? 0.4 : 0, () => ['gpt-*']],
    agents: [0.2, () => [agentOf(dice)]],
    upstreams: [0.2, () => [UPSTREAMS[viaOf(dice)]]],
    when: [0.2, () => FROM_ANN],
  });
}

function drawRates(dice: Dice, unit: Unit): object {
  const limit = dice.one<number | string>(...AMOUNTS[unit]);
  if (unit === 'Concurrency') return { max: limit };
  // A burst above 1 with a slow refill holds each call of a batch in turn.
  const isCount = unit === 'Requests' || unit === 'ToolCalls';
  const shape = isCount ? dice.one({}, {}, { burst: 3 }, { burst: 3 }, { strict: true }) : {};
  const second = isCount && dice.chance(0.1) ? [{ limit: 6, window: '2m' }] : [];
  return { rates: [{ limit, window: dice.one('3s', '10s', '14s', '14s', '40s'), ...shape }, ...second] };
}

function drawBudget(dice: Dice, unit: Unit, limit: number | string): object {
  const period = dice.one('Day', 'Month', 'Total');
  const isTotal = period === 'Total';
  const options = dice.some({
    timeZone: [isTotal ? 0 : 0.2, () => 'Europe/Paris'],
    pace: [isTotal ? 0 : 0.2, () => ({ headStartPercent: 50 })],
    resetAfterIdle: [isTotal ? 0.3 : 0, () => '1m'],
    tellModelAtPercent: [/Requests|USD|Tokens/.test(unit) ? 0.3 : 0, () => 30],
  });
  const cheaper = () => [{ fromSpentPercent: 30, replace: 'gpt-4o', with: 'gpt-4o-mini' }];
  return {
    budget: { limit, period, ...options },
    ...dice.some({ cheaperModels: [unit === 'USD' ? 0.6 : 0, cheaper] }),
  };
}

function drawStop(dice: Dice): Stop {
  const tool = { tool: toolOf(dice) };
  const caller = dice.one({ agent: agentOf(dice) }, { user: userOf(dice) }, { session: sessionOf(dice) });
  const until = () => new Date(START_MS + dice.one(10_000, 20_000, 40_000)).toISOString();
  return {
    ...dice.one<Stop>(tool, tool, tool, { ...tool, ...caller }, caller, caller, { allCalls: true }),
    ...dice.some({ until: [0.2, until], reason: [0.2, () => 'it loops'] }),
  };
}

function drawSelector(dice: Dice, key: string, value: string): object {
  return dice.some({
    matchLabels: [0.6, () => ({ [key]: key === 'app' ? dice.one(value, value, 'other') : value })],
    matchExpressions: [0.5, () => [{ key, operator: 'In', values: [value] }]],
  });
}

/** The fields of `spec`, each with the chance that a first policy has it. */
function specFields(dice: Dice, policy: string): Fields {
  const large = () => dice.some({ when: [0.5, () => dice.one(LARGE_AMOUNT, UNKNOWN_ADDRESS)] });
  const deferred = () => ({
    tools: [toolOf(dice)],
    defer: true,
    ...dice.some({ when: [0.5, () => LARGE_AMOUNT] }),
  });
  const target = {
    upstreams: ['*'],
    latency: { percentile: 90, objective: '1s' },
    errors: { objective: 10 },
  };
  return {
    limits: [
      0.92,
      () => dice.many(dice.one(1, 1, 2), (at) => (at === 0 ? drawFirstLimit(dice) : drawLimit(dice, at))),
    ],
    requireApproval: [0.3, () => [dice.chance(0.3) ? deferred() : { tools: globsOf(dice), ...large() }]],
    knownDomains: [0.3, () => [OWN_DOMAIN]],
    restrictedTools: [0.05, () => globsOf(dice)],
    restrictedCalls: [0.05, () => [{ tools: globsOf(dice), when: LARGE_AMOUNT }]],
    restrictedActions: [0.04, () => [dice.one('DeleteFiles', 'SendMail', 'MakePayments')]],
    allowedTools: [0.04, () => [dice.one(...TOOLS)]],
    governAgentTools: [0.1, () => dice.one('Named', 'Named', 'All')],
    hideRestrictedTools: [0.1, () => true],
    stops: [0.03, () => [drawStop(dice)]],
    anomaly: [0.3, () => ({ action: dice.one('Throttle', 'Throttle', 'Quarantine', 'Alert') })],
    adaptive: [0.06, () => ({ targets: [target], minPercent: 50, mode: dice.one('Enforce', 'Shadow') })],
    longRunning: [0.3, () => [{ tools: ['*'], after: dice.one('0s', '2s'), resultTTL: '30s' }]],
    sessions: [0.05, () => ({ maxSubagentDepth: 1, maxAge: '30s' })],
    priority: [0.1, () => dice.one('High', 'Low')],
    failureMode: [0.3, () => dice.one('Closed', 'Share', 'Open')],
    mode: [0.05, () => dice.one('Enforce', 'Shadow')],
    selector: [0.08, () => drawSelector(dice, 'app', APP)],
    namespaceSelector: [
      policy === 'cluster' ? 0.3 : 0,
      () => drawSelector(dice, 'kubernetes.io/metadata.name', 'default'),
    ],
  };
}

function drawCall(dice: Dice): Call {
  const via = viaOf(dice);
  const counts: Partial<Record<Call['via'], number[]>> = {
    background: [0],
    messageBatch: [0],
    mcp: [1, 1, 2, 3, 3],
  };
  const count = dice.one(...(counts[via] ?? (isModelCall({ via }) ? [0, 1, 1, 2] : [1])));
  const uses = dice.many(count, () => ({
    tool: via === 'tunnel' ? UPSTREAMS.tunnel : toolOf(dice),
    amount: dice.usual(50, 500, 500),
  }));
  return {
    via,
    agent: agentOf(dice),
    user: userOf(dice),
    session: sessionOf(dice),
    uses,
    ...dice.some({
      timeoutS: [via === 'mcp' ? 0 : 0.75, () => dice.one(20, 60, 60, 120)],
      thinkMs: [0.4, () => dice.one(100, 2_000, 6_000)],
      restMs: [0.25, () => dice.one(100, 3_000)],
      fails: [0.05, () => true],
      habit: [0.3, () => dice.one('waits', 'waits', 'waits', 'hammers', 'hammers', 'loops')],
    }),
    ...(dice.isAboutBill && drawUsage(dice, via)),
  };
}

/** A client leaves before the headers, in the text, or after the text: shortly or long before the usage. */
const DEPARTURES: Partial<Call>[] = [
  { leavesAfterMs: 523 },
  { leavesAfterMs: 2_345 },
  { leavesAfterMs: 2_345, finishesEarly: true },
  { leavesAfterMs: 1_234, finishesEarly: true },
];

/** Generates a model call's usage, and whether its client disconnects before or after the response headers. */
function drawUsage(dice: Dice, via: Call['via']): object {
  const leaves = { thinkMs: 1_000, restMs: 3_000, ...dice.one(...DEPARTURES) };
  return {
    ...dice.some({
      outputTokens: [0.7, () => dice.one(7, 100, 3_000, 12_000, 12_000)],
      isCached: [0.3, () => true],
    }),
    ...(dice.chance(startsJob({ via }) ? 0.15 : 0.4) && leaves),
  };
}

/** When jobs are fetched: soon, on the next day, or after their reservations have ended. */
function drawPauses(dice: Dice, scenario: Scenario): number[] {
  if (!scenario.steps.some((step) => step.do === 'call' && startsJob(step.call))) return [];
  return dice.one([5_000], [70_000], [LATE_MS], [LATE_MS], [1_000, LATE_MS]);
}

/** Fetches some jobs after a pause, perhaps twice or as another agent. */
function addFetches(dice: Dice, { steps }: Scenario, pauseMs: number): void {
  const other = () => ({ agent: dice.one('coder', 'helper', 'reader'), session: 's3' });
  // These calls expose a refund that is credited to the wrong period.
  const toCall = (): Action => ({
    do: 'call',
    call: { via: 'chat', agent: agentOf(dice), user: userOf(dice), session: sessionOf(dice), uses: [] },
  });
  const calls = dice.many(dice.one(0, 1, 2, 2), toCall);
  const fetches = dice.many(
    dice.one(1, 3, 6, 9),
    (at): Action => ({
      do: 'fetch',
      pick: dice.chance(0.8) ? at : 0,
      ...dice.some({ as: [0.4, other] }),
    }),
  );
  for (const [at, action] of [...calls, ...fetches].entries())
    steps.push({ afterMs: at === 0 ? pauseMs : dice.one(0, 0, 1_000), ...action });
}

function drawEdit(dice: Dice): Action {
  const policy = dice.one('main', 'main', 'main', 'cluster');
  const fields = specFields(dice, policy);
  const name = dice.chance(0.7)
    ? dice.one('requireApproval', 'requireApproval', 'restrictedTools', 'restrictedCalls', 'stops', 'limits')
    : dice.one(...Object.keys(fields).filter((each) => fields[each]?.[0] !== 0));
  if (dice.chance(0.2)) return { do: 'edit', policy, unset: [name] };
  return { do: 'edit', policy, set: { [name]: fields[name]?.[1]() } };
}

/** Generates one event or a related group. `soFar` is the JSON of the scenario so far. */
function drawEvents(dice: Dice, soFar: string): Action[] {
  const pick = dice.one(0, 0, 1, 2);
  if (/requireApproval|"Ask"/.test(soFar) && dice.chance(0.5)) {
    const [yes, no] = [{ do: 'approve', pick } as const, { do: 'deny', pick } as const];
    return dice.one<Action[]>([yes], [yes], [yes, no], [yes, no], [yes, yes, no], [no], [no, yes]);
  }
  if (soFar.includes('hasControl') && dice.chance(0.3))
    return dice.one<Action[]>([{ do: 'lose-control' }], [{ do: 'lose-control' }, { do: 'regain-control' }]);
  if (/"limit-\d","unit":"\w+","budget"/.test(soFar) && dice.chance(0.3)) return [{ do: 'top-up', pick }];
  if (dice.chance(0.4)) return [drawEdit(dice)];
  // A sidecar polls the stops file, which makes long pauses slow to simulate.
  const stop: Action = dice.isAboutBill
    ? { do: 'edit', policy: 'main', set: { stops: [drawStop(dice)] } }
    : { do: 'stop', stop: drawStop(dice) };
  const resume: Action = dice.isAboutBill
    ? { do: 'edit', policy: 'main', unset: ['stops'] }
    : { do: 'resume' };
  if (dice.chance(0.5)) return dice.one<Action[]>([stop], [stop], [stop, resume]);
  return [
    {
      do: dice.one('abort', 'abort', 'abort', 'resume', 'break-upstream', 'break-upstream', 'shutdown'),
      pick,
    },
  ];
}

/**
 * Generates budgets that only count usage. A billing scenario also gets a keyed budget for each way that a budget can
 * reset.
 */
function drawMeter(dice: Dice): Spec {
  const toLimit = (unit: string): Limit => ({
    name: unit.toLowerCase(),
    unit,
    match: { kinds: [unit === 'ToolCalls' ? 'Tool' : 'LLM'] },
    budget: { limit: METER, period: 'Total' },
  });
  const periods = {
    total: { period: 'Total' },
    day: { period: 'Day' },
    idle: { period: 'Total', resetAfterIdle: '1m' },
  };
  const keyed = (dice.isAboutBill ? Object.entries(periods) : []).map(([name, period]): Limit => {
    const unit = dice.one('USD', 'USD', name === 'total' ? 'TotalTokens' : 'OutputTokens');
    return {
      ...toLimit(unit),
      name,
      per: [dice.one('agent', 'user', 'session', 'claim:group')],
      budget: { limit: unit === 'USD' ? '100.00' : METER, ...period },
      ...dice.some({ reserve: [name === 'total' ? 0.3 : 0, () => 'Strict'] }),
    };
  });
  return {
    // The judge compares the meter with the calls that tool servers received.
    governAgentTools: 'Named',
    limits: [...['Requests', 'OutputTokens', 'ToolCalls'].map(toLimit), ...keyed],
  };
}

/** For each key part, the values that calls use, and globs. The pod's own team label, `sales`, must be ignored. */
const VALUES: Record<string, string[]> = {
  'label:team': ['research', 'res*', 'sales'],
  'label:site': ['east', '*'],
  'label:floor': ['unknown', '*'],
  'claim:group': ['staff', 'guests', '*', 'unknown'],
  'tag:project': ['red', 'blue', '*', 'unknown'],
  user: ['ann', 'b*'],
};

/** Higher and lower amounts, and 0. One of them may expire. */
function drawOverrides(dice: Dice, { unit, per = [] }: Limit): NonNullable<Limit['overrides']> {
  const amounts = [...AMOUNTS[unit as Unit], { USD: '0.01', ArgumentSum: 2_000 }[unit] ?? 5, 0];
  const parts = per.filter((part) => part in VALUES);
  const until = () => new Date(START_MS + dice.one(500, 2_000, 5_000, 12_000)).toISOString();
  return dice.many(dice.one(1, 2, 3), (at) => ({
    key: Object.fromEntries(
      (dice.chance(0.3) ? parts : [dice.one(...parts)]).map((part) => [
        part,
        dice.usual(...(VALUES[part] ?? [])),
      ]),
    ),
    limit: dice.one<number | string>(...amounts),
    ...dice.some({ until: [at === 0 ? 0.6 : 0, until] }),
  }));
}

function addKeysToLimit(dice: Dice, limit: Limit): void {
  const drawPart = () => dice.usual(...Object.keys(VALUES), 'claim:group', 'tag:project');
  if (dice.chance(0.8)) {
    limit.per = [...new Set([...(limit.per ?? []), ...dice.many(dice.one(1, 1, 2), drawPart)])];
    if ((limit.rates?.length ?? 1) === 1 && dice.chance(0.7)) limit.overrides = drawOverrides(dice, limit);
  }
  const part = drawPart();
  const keys = () => ({ [part]: [dice.usual(...(VALUES[part] ?? []))] });
  const match = dice.some({ keys: [part === 'user' ? 0 : 0.3, keys], when: [0.15, () => NOT_FOR_RED] });
  limit.match = { ...limit.match, ...match };
  const { budget, onLimit } = limit;
  if (budget === undefined || budget.pace || 'resetAfterIdle' in budget || onLimit?.action === 'Ask') return;
  budget.scope = dice.usual('AllClusters', 'Cluster');
}

/**
 * A running call has only the key parts that policies used when it started, so stops use a part that is in use
 * throughout the run.
 */
function addKeysToStops(dice: Dice, { policies: { main }, steps }: Scenario): void {
  const parts = main?.limits?.flatMap(({ per = [] }) => per).filter((part) => part.includes(':')) ?? [];
  if (parts.length === 0 || main?.selector || /"(limits|selector)"/.test(JSON.stringify(steps))) return;
  for (const { stop } of steps.filter((step) => step.do === 'stop')) {
    const part = dice.one(...parts);
    stop.key = `${part}=${dice.usual(...(VALUES[part] ?? []))}`;
  }
}

/** Gives the limits of a scenario custom keys, overrides and a scope, and its calls tags and tokens. */
function addKeys(dice: Dice, { policies, steps }: Scenario): void {
  const edits = steps.map((step) => (step.do === 'edit' ? step.set : undefined));
  for (const limit of [policies.main, policies.cluster, ...edits].flatMap((spec) => spec?.limits ?? []))
    addKeysToLimit(dice, limit);
  // A user has a token in all calls that can carry one, or in none.
  const claims: Record<string, Call['claim']> = {
    ann: dice.one<Call['claim']>(
      'staff',
      ['staff'],
      ['staff', 'guests'],
      ['admins', 'guests', 'staff'],
      undefined,
    ),
    bob: dice.one<Call['claim']>('staff', 'guests', ['guests', 'admins'], ['guests', 'staff'], undefined),
  };
  for (const { call } of steps.filter((step) => step.do === 'call')) {
    const [tag, claim] = [dice.usual('red', 'blue', undefined), call.via !== 'grpc' && claims[call.user]];
    Object.assign(call, tag && { tag }, claim && { claim });
  }
  // Once users are verified, the calls without a token are all one user.
  const calls = steps.flatMap((step) => (step.do === 'call' ? [step.call] : []));
  if (calls.some(({ claim }) => claim !== undefined))
    for (const call of calls) if (call.claim === undefined) call.user = 'unknown';
}

/** Gives most model responses a reading, and sets a ceiling that is reached, near or far. It may change later. */
function addPlan(dice: Dice, { policies, steps }: Scenario): void {
  const planResetMs = dice.one(2_000, 8_000, 20_000, 3_600_000);
  const drawCeiling = () => ({ planCeilingPercent: PLAN_USED_PERCENT + dice.one(-10, 0, 0, 1, 15) });
  policies.main = { ...policies.main, ...drawCeiling() };
  for (const step of steps) {
    if (step.do === 'call' && isModelCall(step.call) && dice.chance(0.8)) step.call.planResetMs = planResetMs;
    if (step.do === 'edit' && dice.chance(0.3)) step.set = { ...step.set, ...drawCeiling() };
  }
}

/** Gives most policies their own text for denials. */
function addMessages(dice: Dice, { policies }: Scenario): void {
  for (const [at, spec] of Object.values(policies).entries())
    if (dice.chance(0.8)) spec.denialMessage = `Bitte später, sagt Nr. ${at}.`;
}

/** The same seed gives the same scenario. */
export function drawScenario(seed: number): Scenario {
  const dice = new Dice(seed);
  const scenario = drawWithoutKeys(dice);
  if (dice.chance(0.4)) addKeys(dice, scenario);
  addKeysToStops(dice, scenario);
  // Without a control plane, a budget over all clusters is an ordinary one. With one, the world has a hub.
  const needsHub = JSON.stringify(scenario).includes('AllClusters');
  const hasControl = scenario.hasControl || (needsHub && dice.chance(0.7));
  if (dice.chance(0.25)) addPlan(dice, scenario);
  const keepsPauses = !hasControl || (!needsHub && dice.chance(0.1));
  // No scenario has a program, so this setting must change nothing.
  if (dice.chance(0.1)) Object.assign(scenario.policies.main ?? {}, { uncountedToolCalls: 'Allow' });
  if (dice.chance(0.2)) addMessages(dice, scenario);
  if (!hasControl) return scenario;
  return { ...scenario, hasControl: true, steps: keepsPauses ? scenario.steps : withoutLongPauses(scenario) };
}

/** A control plane takes seconds to simulate `LATE_MS`. An outage during the fetches makes a settlement late too. */
function withoutLongPauses({ steps }: Scenario): Scenario['steps'] {
  return steps.flatMap((step): Scenario['steps'] => {
    if (step.afterMs !== LATE_MS) return [step];
    return [
      { afterMs: 5_000, do: 'lose-control' },
      { ...step, afterMs: 0 },
    ];
  });
}

/** Some calls, then some events. */
function addRound(dice: Dice, scenario: Scenario): void {
  for (const call of dice.many(dice.one(2, 3, 4), () => drawCall(dice)))
    scenario.steps.push({ afterMs: dice.one(0, 0, 0, 50, 1_000), do: 'call', call });
  for (let events = dice.one(1, 2, 3); events > 0; events -= 1)
    for (const event of drawEvents(dice, JSON.stringify(scenario)))
      scenario.steps.push({ afterMs: dice.one(0, 300, 300, 1_000, 1_000, 4_000, 12_000), ...event });
}

function drawPolicies(dice: Dice): Policies {
  // Features can hide each other's gaps, so some scenarios start with only one or two.
  const drawBare = () => ({
    limits: [drawHoldingLimit(dice)],
    ...dice.some({ requireApproval: [0.35, () => [{ tools: globsOf(dice) }]] }),
  });
  return dice.some({
    main: [
      1,
      () => (!dice.isAboutBill && dice.chance(0.35) ? drawBare() : dice.some(specFields(dice, 'main'))),
    ],
    cluster: [0.15, () => dice.some(specFields(dice, 'cluster'))],
    meter: [dice.isAboutBill ? 0.7 : 0.25, () => drawMeter(dice)],
  });
}

function drawWithoutKeys(dice: Dice): Scenario {
  const hasControl = dice.chance(0.12);
  const scenario: Scenario = { ...(hasControl && { hasControl }), policies: drawPolicies(dice), steps: [] };
  // A single caller. Its short deadline makes limits deny it instead of holding it.
  if (!dice.isAboutBill && dice.chance(0.15))
    return {
      ...scenario,
      steps: [{ do: 'call', call: { ...drawCall(dice), timeoutS: 4, habit: 'repeats' } }],
    };
  for (let rounds = dice.one(1, 2, 3); rounds > 0; rounds -= 1) addRound(dice, scenario);
  for (const pauseMs of drawPauses(dice, scenario)) addFetches(dice, scenario, pauseMs);
  // A batch is read only while some limit counts tokens or dollars.
  if (JSON.stringify(scenario).includes('messageBatch')) scenario.policies.meter ??= drawMeter(dice);
  // The sidecar sees an abort only after reading the body, so it may still allow and count such a call.
  const isLarge = dice.chance(0.1) && !/"abort"|leavesAfterMs/.test(JSON.stringify(scenario));
  for (const step of isLarge ? scenario.steps : []) if (step.do === 'call') step.call.isLarge = true;
  return scenario;
}

/** Variants of a value with one item or optional field removed, at any depth. Large parts are removed first. */
export function smaller<T>(value: T): T[] {
  if (typeof value !== 'object' || value === null) return [];
  const entries = Object.entries(value);
  const mayGo = (name: string) => (Array.isArray(value) ? entries.length > 1 : !NEEDED.includes(name));
  const without = entries.flatMap(([name], at) => (mayGo(name) ? [entries.toSpliced(at, 1)] : []));
  const within = entries.flatMap(([name, item], at) =>
    (name === 'meter' ? [] : smaller(item)).map((less) => entries.with(at, [name, less])),
  );
  return [...without.reverse(), ...within].map(
    (kept) => (Array.isArray(value) ? kept.map(([, item]) => item) : Object.fromEntries(kept)) as T,
  );
}

const NEEDED = 'policies main steps do call policy stop via agent user session uses tool amount'.split(' ');
