// How much do ten typical expressions, and the ten most expensive valid ones, add to a decision?
//
// The limits differ only in their `when`, which is true for every call. So the same buckets are charged, and the
// difference is the cost of the expressions. The expensive expressions use all the parts that a policy may have. Each
// does one kind of work, on input that makes that work as slow as possible. "Loading" is the validation of a policy's
// expressions alone.

import type { Call } from '../core/call/call.ts';
import { createRequestCost } from '../core/call/cost.ts';
import type { DecideRequest } from '../core/chain/decide-request.ts';
import { NO_HOLD } from '../core/chain/hold-policy.ts';
import { Decider } from '../core/decide/decider.ts';
import { parsePolicy } from '../core/policy/parse.ts';
import { planPolicySet } from '../core/policy/plan.ts';
import { checkWhens, MAX_POLICY_PARTS } from '../core/policy/rules/when-rules.ts';
import { readWhen } from '../core/policy/when/when.ts';
import { median } from './percentile.ts';
import { printRatio, printTable } from './report.ts';

const BATCH = 50;
const BATCHES = 4;
const LIMITS = 10;

/** Typical expressions. All are true for the calls below. */
const USUAL = [
  'call.user != "ci"',
  'call.inputTokens > 500',
  'call.tool in ["send_email", "delete_file", "pay"]',
  'call.path.startsWith("/v1/mail/")',
  'call.method == "POST" && call.upstream == "mail"',
  'call.inputTokens + call.maxOutputTokens > 1000',
  'has(call.args.amount) && call.args.amount > 100',
  'call.agent == "reviewer" || call.model.startsWith("gpt-4")',
  '!call.session.endsWith("-test")',
  'call.args.to.exists(address, !address.endsWith("@example.com"))',
];

/**
 * Expensive expressions, one kind of work each, all distinct and true. `fill` repeats each up to a policy's maximum.
 */
const DEAR: Readonly<Record<string, (i: number) => string>> = {
  'errors absorbed': (i) => `${any('call.args.text < ', 20)} || call.user != "${i}"`,
  'errors in a list': (i) => `call.args.list.exists(x, x < ${i}) || call.user != "${i}"`,
  'fields missing in a list': (i) => `call.args.maps.exists(x, x.b) || call.user != "${i}"`,
  searches: (i) => `${all('!call.args.text.contains("aaaaab', 10, '")')} && call.user != "${i}"`,
  'searches in a list': (i) => `call.args.list.all(x, !x.contains("aaaaab${i}"))`,
  'search in joined texts': (i) =>
    `!(${Array(50).fill('call.args.text').join(' + ')}).contains("aaaaab${i}")`,
  'written lists in a list': (i) =>
    `call.args.list.all(x, !(x in [${Array(200).fill('""').join()}, "${i}"]))`,
  'written lists': (i) => `!(call.user in [${Array(200).fill('""').join()}, "${i}"])`,
};

/** Generates as many of these expressions as a policy allows, at most one per limit. */
function fill(expression: (i: number) => string): string[] {
  const expressions: string[] = [];
  let parts = 0;
  for (let i = 0; i < LIMITS; i++) {
    const read = readWhen(expression(i));
    if (read.kind === 'invalid') throw new Error(read.message);
    parts += read.parts;
    if (parts <= MAX_POLICY_PARTS) expressions.push(expression(i));
  }
  return expressions;
}

function any(start: string, terms: number): string {
  return Array.from({ length: terms }, (_, i) => `${start}${i}`).join(' || ');
}

function all(start: string, terms: number, end: string): string {
  return Array.from({ length: terms }, (_, i) => `${start}${i}${end}`).join(' && ');
}

/** Returns the text in the form that a byte parser produces: a flat string, or a slice of a longer one. */
function read(text: string): string {
  return Buffer.from(text).toString('latin1');
}

function toCall(i: number): Call {
  const target = read(`/upstream/mail/v1/mail/${'a'.repeat(180)}${i}?x=1`);
  const text = 'a'.repeat(256);
  return {
    kind: 'Tool',
    tenant: 'agents',
    agent: 'reviewer',
    agentListed: true,
    user: read(`user-${i}`),
    userVerified: false,
    session: read(`session-${i}`),
    tool: 'send_email',
    toolNames: ['send_email'],
    model: 'gpt-4o-mini',
    upstream: 'mail',
    pod: 'pod-1',
    method: 'POST',
    path: target.slice('/upstream/mail'.length, -'?x=1'.length),
    inputTokens: 900 + i,
    maxOutputTokens: 500,
    args: JSON.parse(
      JSON.stringify({
        amount: 250.5,
        to: ['a@example.com', 'b@example.com', 'c@example.org'],
        text,
        list: Array.from({ length: 32 }, () => text),
        maps: Array.from({ length: 32 }, () => ({ a: 1 })),
      }),
    ) as Record<string, unknown>,
  };
}

const REQUESTS = Array.from(
  { length: 8 },
  (_, i): DecideRequest => ({
    call: toCall(i),
    cost: createRequestCost(),
    metering: 'complete',
    hold: NO_HOLD,
    callerHash: () => 1,
  }),
);

function toDecider(expressions: readonly string[]): Decider {
  const limits = Array.from({ length: LIMITS }, (_, i) => ({
    name: `limit-${i}`,
    unit: 'Requests',
    rates: [{ limit: '1G', window: '1m' }],
    warnAt: [],
    ...(expressions[i] === undefined ? {} : { match: { when: expressions[i] } }),
  }));
  const document = {
    apiVersion: 'flyball.dev/v1alpha1',
    kind: 'RateLimitPolicy',
    metadata: { name: 'when' },
    spec: { limits },
  };
  const parsed = parsePolicy(document);
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  const decider = new Decider({ maxBuckets: 1_000, maxKeysPerAgent: 1_000, maxChains: 1_000 });
  decider.apply(planPolicySet([parsed.policy], { labels: {}, namespaceLabels: {} }, 1), 0);
  return decider;
}

/** Returns the nanoseconds per decision over one time slice. Every call must pass all limits. */
function timeSlice(decider: Decider, startMs: number): number {
  let elapsedNs = 0n;
  const ids: number[] = [];
  for (let batch = 0; batch < BATCHES; batch++) {
    const startedNs = process.hrtime.bigint();
    for (let i = 0; i < BATCH; i++) {
      const decision = decider.decide(REQUESTS[i % REQUESTS.length] as DecideRequest, startMs);
      if (decision.kind !== 'allow' || decision.chain.rules.length < LIMITS)
        throw new Error('a limit did not match');
      ids.push(decision.reservation);
    }
    elapsedNs += process.hrtime.bigint() - startedNs;
    for (const id of ids.splice(0)) decider.settle(id, undefined, startMs);
  }
  return Number(elapsedNs) / (BATCH * BATCHES);
}

/** Milliseconds to check a policy in which each of 32 limits has this expression. */
function timeLoading(when: string): number {
  const limits = Array.from({ length: 32 }, () => ({ match: { when } }));
  const times = Array.from({ length: 9 }, () => {
    const startedMs = performance.now();
    checkWhens({ limits });
    return performance.now() - startedMs;
  });
  return median(times);
}

/** Nanoseconds of a decision with these expressions: the fastest slice, which other programs disturbed least. */
function timeDecision(expressions: readonly string[], slices: number): number {
  const decider = toDecider(expressions);
  return Math.min(...Array.from({ length: slices }, (_, slice) => timeSlice(decider, slice)));
}

const plainNs = timeDecision([], 401);
// Measure these first: the expensive expressions make V8 deoptimise the code that the usual ones run.
const usualNs = timeDecision(USUAL, 401) - plainNs;
const dear = Object.entries(DEAR).map(([name, expression]) => {
  const expressions = fill(expression);
  return { name, count: expressions.length, ns: timeDecision(expressions, 41) - plainNs };
});
printTable(
  ['expressions of ten limits', 'how many', 'ns added to a decision'],
  [
    ['none (the whole decision)', '0', `(${plainNs.toFixed(0)})`],
    ['usual', String(USUAL.length), usualNs.toFixed(0)],
    ...dear.map(({ name, count, ns }) => [`dearest: ${name}`, String(count), ns.toFixed(0)]),
  ],
);
const HOSTILE: Readonly<Record<string, string>> = {
  'nested too deep': '('.repeat(1_024),
  'signs without end': `${'!'.repeat(1_000)}true`,
  'lists of lists': `${'[1].all(x, '.repeat(90)}x`,
  'comprehensions in comprehensions': `${'call.args.a.all(x, '.repeat(25)}true${')'.repeat(25)}`,
  'filters of filters': `call.args.a${'.filter(x, x)'.repeat(30)}.size() > 1`,
  'terms without end': `call.inputTokens${' + 1'.repeat(250)} > 1`,
  'texts that double': `[call.user]${'.map(x, x + x)'.repeat(28)}.size() > 1`,
};
printTable(
  ['32 hostile expressions, refused', 'ms'],
  Object.entries(HOSTILE).map(([name, source]) => [name, timeLoading(source).toFixed(2)]),
);
printRatio('ten_expressions_vs_decision', usualNs / plainNs);
printRatio('dearest_expressions_vs_500_us', Math.max(...dear.map(({ ns }) => ns)) / 500_000);
