// The judge's own implementation of the manual's rules for one call. It shares no code with the sidecar.

import {
  ACTIONS,
  APP,
  type Call,
  FROM_ANN,
  isModelCall,
  LARGE_AMOUNT,
  type Limit,
  modelOf,
  NAMESPACE_LABELS,
  NOT_FOR_RED,
  POD_LABELS,
  type Rules,
  type Spec,
  START_MS,
  type Stop,
  type Subject,
  type ToolRule,
  type ToolUse,
  UNKNOWN_ADDRESS,
  UPSTREAMS,
} from './model.ts';

const names = (globs: string[] | undefined, name: string): boolean =>
  (globs ?? []).some((glob) =>
    glob.endsWith('*')
      ? name.startsWith(glob.slice(0, -1))
      : [name, `action:${ACTIONS[name]}`].includes(glob),
  );
const selects = (spec: Spec): boolean => (spec.selector?.matchLabels?.app ?? APP) === APP;
export const enforced = ({ policies }: Rules): Spec[] =>
  Object.values(policies).filter((spec) => selects(spec) && spec.mode !== 'Shadow');
const isOnlyForLarge = ({ knownDomains }: Spec, when?: string): boolean =>
  when === LARGE_AMOUNT || (when === UNKNOWN_ADDRESS && knownDomains !== undefined);
const applies = (spec: Spec, rules: ToolRule[] | undefined, { tool, amount }: ToolUse): boolean =>
  (rules ?? []).some(
    ({ tools, when }) => names(tools, tool) && (!isOnlyForLarge(spec, when) || amount > 100),
  );
export const toMs = (duration: string): number =>
  Number.parseInt(duration, 10) * (duration.endsWith('m') ? 60_000 : 1_000);

export function stopsOf(rules: Rules, call: Call, atMs: number): Stop[] {
  return [...rules.stops, ...enforced(rules).flatMap(({ stops = [] }) => stops)].filter(
    (stop) =>
      (['agent', 'user', 'session'] as const).every((part) => (stop[part] ?? call[part]) === call[part]) &&
      (stop.key === undefined || hasValue(call, stop.key.replace(/=.*/, ''), stop.key.split('=').slice(1))) &&
      (stop.until === undefined || START_MS + atMs < Date.parse(stop.until)),
  );
}

export function isStopped(rules: Rules, call: Call, use: ToolUse | undefined, atMs: number): boolean {
  return stopsOf(rules, call, atMs).some(({ tool }) => tool === undefined || tool === use?.tool);
}

export function isRestricted(rules: Rules, call: Call, use: ToolUse): boolean {
  return enforced(rules).some(
    (spec) =>
      names(spec.restrictedTools, use.tool) ||
      applies(spec, spec.restrictedCalls, use) ||
      spec.restrictedActions?.includes(ACTIONS[use.tool] ?? '') ||
      (spec.allowedTools?.includes(use.tool) === false &&
        (!isModelCall(call) || spec.governAgentTools !== 'Named')),
  );
}

/** With `mayDefer`, the rules that defer their approval do not count (docs/explanation/tool-rules.md#deferred-approvals). */
export const needsYes = (rules: Rules, use: ToolUse, mayDefer: boolean): boolean =>
  enforced(rules).some((spec) =>
    applies(
      spec,
      spec.requireApproval?.filter(({ defer }) => !(defer && mayDefer)),
      use,
    ),
  );

/** Whether the sidecar is certain to inspect this call's responses. */
export function guards(rules: Rules, call: Call, atMs: number): boolean {
  const hasRule = (spec: Spec) =>
    spec.restrictedTools ?? spec.restrictedCalls ?? spec.restrictedActions ?? spec.requireApproval;
  return enforced(rules).some(hasRule) || stopsOf(rules, call, atMs).length > 0;
}

/** The enforced limits by `policy/limit`. */
export function limitsOf({ policies }: Rules): Map<string, Limit> {
  return new Map(
    Object.entries(policies).flatMap(([policy, spec]) =>
      (spec.limits ?? [])
        .filter((limit) => selects(spec) && (limit.mode ?? spec.mode) !== 'Shadow')
        .map((limit) => [`${policy}/${limit.name}`, limit] as const),
    ),
  );
}

/** docs/reference/policy.md#claims: a call counts once for each member of a list. Returns a call for each. */
const perMember = (call: Call): Call[] =>
  Array.isArray(call.claim) ? call.claim.map((claim) => ({ ...call, claim })) : [call];

/**
 * The value of a custom key part (docs/reference/policy.md#custom-keys) for a call with at most one group, or undefined
 * if it has none.
 */
function partOf(call: Call, part: string): string | undefined {
  const labels = Object.entries({ ...POD_LABELS, ...NAMESPACE_LABELS }).map(([name, value]) => [
    `label:${name}`,
    value,
  ]);
  const own = { upstream: UPSTREAMS[call.via], 'tag:project': call.tag, 'claim:group': call.claim };
  return { ...call, ...Object.fromEntries(labels), ...own }[part];
}

function hasValue(call: Call, part: string, globs: string[]): boolean {
  return perMember(call)
    .map((each) => partOf(each, part))
    .some((value) => (value === undefined ? globs.includes('unknown') : names(globs, value)));
}

/** docs/reference/policy.md#overrides: the limit with the amount that this call's key has at that time. */
function asOverridden(limit: Limit, call: Call, atMs: number): Limit {
  const override = limit.overrides?.find(
    ({ key, until }) =>
      (until === undefined || START_MS + atMs < Date.parse(until)) &&
      Object.entries(key).every(([part, glob]) => hasValue(call, part, [glob])),
  );
  if (override === undefined) return limit;
  const amount = Number(override.limit);
  if (limit.max !== undefined) return { ...limit, max: amount };
  if (limit.budget !== undefined) return { ...limit, budget: { ...limit.budget, limit: amount } };
  const rates = (limit.rates ?? []).map(({ burst, ...rate }) => {
    const scaled = Math.floor((Number(burst ?? rate.limit) * amount) / Number(rate.limit));
    return { ...rate, limit: amount, burst: amount === 0 ? 0 : Math.max(1, scaled) };
  });
  return { ...limit, rates };
}

export const amountOf = ({ max, budget, rates }: Limit): number =>
  Number(max ?? budget?.limit ?? rates?.[0]?.limit);

/** The limit as it applies to this call at two times, the smaller first. At most one override of a limit expires. */
export function between(limit: Limit, call: Call, fromMs: number, toMs: number): [Limit, Limit] {
  const [first, last] = [asOverridden(limit, call, fromMs), asOverridden(limit, call, toMs)];
  return amountOf(first) <= amountOf(last) ? [first, last] : [last, first];
}

export const isMetered = (unit: string): boolean => /Tokens|USD/.test(unit);

export function matches({ match = {}, unit }: Limit, call: Call, use: ToolUse | undefined): boolean {
  const values = {
    agents: call.agent,
    upstreams: UPSTREAMS[call.via],
    kinds: use ? 'Tool' : isModelCall(call) ? 'LLM' : 'HTTP',
    tools: use?.tool ?? '',
    models: modelOf(call),
  };
  return (
    Object.entries(values).every(([field, value]) => names(match[field as 'tools'] ?? ['*'], value)) &&
    (match.when !== FROM_ANN || call.user === 'ann') &&
    (match.when !== NOT_FOR_RED || call.tag !== 'red') &&
    Object.entries(match.keys ?? {}).every(([part, globs]) => hasValue(call, part, globs)) &&
    (unit !== 'ToolCalls' || use !== undefined) &&
    (!isMetered(unit) || (use === undefined && isModelCall(call)))
  );
}

export const toKey = (values: string[], verifiedUser: string): string => [...values, verifiedUser].join();

/**
 * Returns the keys that a matching call is charged to, each with a copy of the call that has only that key's group. A
 * verified user has a separate key and separate sessions (docs/reference/policy.md#keys).
 */
export function keysOf({ per = [], match }: Limit, call: Call): Map<string, Call> {
  const isOwn = call.claim !== undefined && (per.includes('user') || per.includes('session'));
  const groups = match?.keys?.['claim:group'];
  const selected = perMember(call).filter((each) => !groups || hasValue(each, 'claim:group', groups));
  const keyOf = (each: Call) =>
    toKey(
      per.map((part) => partOf(each, part) ?? 'unknown'),
      isOwn ? call.user : '',
    );
  return new Map(selected.map((each) => [keyOf(each), each]));
}

export function isAbout(subject: Subject | undefined, call: Call, use: ToolUse): boolean {
  const { agent, user, tool, amount } = subject ?? {};
  return agent === call.agent && user === call.user && tool === use.tool && amount === use.amount;
}

/** The units that count calls, for which the judge knows each call's cost. */
export const COUNTED = ['Requests', 'ToolCalls', 'Concurrency'];
