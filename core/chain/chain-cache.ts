// Finds the limits and tool rules that apply to a call, and caches the resulting chain.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import { type Call, type CallKind, type CustomPart, UNREADABLE_MODEL } from '../call/call.ts';
import { valueOfPart } from '../call/custom-parts.ts';
import { keyOf } from '../key/key.ts';
import type { KeyTable } from '../key/key-table.ts';
import { memberIdOf, memberRulesOf, ruleIdOf, toMemberCall } from '../key/member-rules.ts';
import { coversUser, ruleFor } from '../key/overrides.ts';
import { countsAgentTools, coversCall } from '../policy/agent-tools.ts';
import type { LimitRule, PolicySet } from '../policy/plan.ts';
import type { Match } from '../policy/policy.ts';
import { type Restriction, restrictionsOf } from '../policy/restriction.ts';
import { isInScope } from '../policy/tenant-scope.ts';
import { namedActionsOf } from '../policy/tool-list.ts';
import { matchesAgent, matchesAny, matchesValue } from '../policy/value/glob.ts';
import { type CallCondition, compileWhen } from '../policy/when/when.ts';
import { type Chain, createChain } from './chain.ts';
import {
  type ChainPart,
  ChainTree,
  type ConditionGroups,
  isTool,
  NO_CONDITIONS,
  toConditionGroups,
} from './chain-tree.ts';

/**
 * A bounded cache of chains, keyed by call attributes. It has two generations: when the newer one reaches half of the
 * bound, the older one is dropped. Eviction loses no usage, because a chain only references bucket rows.
 */
export class ChainCache {
  readonly #keys: KeyTable;
  readonly #maxChains: number;
  #newer = new ChainTree<Chain>();
  #older = new ChainTree<Chain>();
  #policySet: PolicySet = { revision: 0, rules: [], tools: [] };
  #parts: readonly ChainPart[] = [];
  /** Compiled `when` conditions by `conditionKeyOf`, so that limits with the same expression share one evaluation. */
  #conditions: ReadonlyMap<string, CallCondition> = new Map();
  #restrictions: readonly Restriction[] = [];
  #generation = -1;

  constructor(keys: KeyTable, maxChains: number) {
    this.#keys = keys;
    this.#maxChains = maxChains;
  }

  /** The weighted number of cached chains. A chain for a call with list claims counts as several. */
  get size(): number {
    return this.#newer.size + this.#older.size;
  }

  /** Activates a policy set and clears the cache. */
  apply(policySet: PolicySet): void {
    this.#policySet = policySet;
    this.#parts = partsOf(policySet);
    this.#conditions = conditionsOf(policySet);
    this.#restrictions = policySet.tools.flatMap(restrictionsOf);
    this.#clear();
  }

  /** Returns the chain for this call. Its bucket rows are valid until the key table's generation changes. */
  chainOf(call: Call, nowMs: number): Chain {
    const listed = call.payerRules ?? call.hostRules;
    if (listed !== undefined) return this.#buildListed(listed, call, nowMs);
    if (this.#generation !== this.#keys.generation) this.#clear();
    return this.#newer.find(this.#parts, call) ?? this.#remember(call, nowMs);
  }

  /**
   * Returns the chain of exactly these rules, ignoring their `match`. Owners use it for reserve requests. Unknown ids
   * are skipped.
   */
  chainOfRules(ids: readonly string[], call: Call, nowMs: number): Chain {
    const rules = this.#rulesOf(ids);
    return this.#toChain(rules, call, nowMs);
  }

  #rulesOf(ids: readonly string[]): LimitRule[] {
    const wanted = new Set(ids);
    return this.#policySet.rules.filter(({ id }) => wanted.has(id));
  }

  #remember(call: Call, nowMs: number): Chain {
    const chain = this.#older.find(this.#parts, call) ?? this.#build(call, nowMs);
    // Building the chain may have swept the key table, so previously cached chains may refer to evicted rows.
    if (this.#generation !== this.#keys.generation) return this.chainOf(call, nowMs);
    if (this.#newer.size >= this.#maxChains / 2) {
      this.#older = this.#newer;
      this.#newer = new ChainTree<Chain>();
    }
    const groups = this.#conditionsFor(call);
    this.#newer.add(this.#parts, call, chain, { groups, weight: weightOf(chain, call, groups) });
    return chain;
  }

  /** The conditions to evaluate for this call. Calls with the same attributes have the same conditions. */
  #conditionsFor(call: Call): ConditionGroups {
    const restrictions = this.#restrictions.filter(({ condition, covers }) => condition && covers(call));
    if (this.#conditions.size === 0 && restrictions.length === 0) return NO_CONDITIONS;
    const rules = this.#policySet.rules.filter((rule) => matches(rule, call));
    const conditions = new Set(rules.map((rule) => this.#conditionOf(rule)));
    for (const { condition } of restrictions) conditions.add(condition);
    for (const rule of rules)
      for (const condition of this.#memberConditionsOf(rule, call)) conditions.add(condition);
    return toConditionGroups([...conditions].filter((condition) => condition !== undefined));
  }

  /**
   * Returns one `when` condition for each member of a list claim that the rule uses in `per`. Each condition decides
   * whether that member's bucket is charged.
   */
  #memberConditionsOf(rule: LimitRule, call: Call): CallCondition[] {
    if (rule.match.when === undefined) return [];
    return memberRulesOf(rule, call)
      .filter(({ members }) => members !== undefined)
      .map((member) => (each) => this.#appliesToMember(member, each));
  }

  #conditionOf(rule: LimitRule): CallCondition | undefined {
    return rule.match.when === undefined ? undefined : this.#conditions.get(conditionKeyOf(rule));
  }

  #clear(): void {
    this.#newer = new ChainTree<Chain>();
    this.#older = new ChainTree<Chain>();
    this.#generation = this.#keys.generation;
  }

  #build(call: Call, nowMs: number): Chain {
    const rules = this.#policySet.rules.filter(
      (rule) => rule.isDelegated !== true && this.#applies(rule, call),
    );
    return this.#toChain(this.#expand(rules, call), call, nowMs);
  }

  #buildListed(memberIds: readonly string[], call: Call, nowMs: number): Chain {
    const applying = this.#rulesOf(memberIds.map(ruleIdOf)).filter((rule) => this.#applies(rule, call));
    const rules = this.#expand(applying, call).filter((rule) => memberIds.includes(memberIdOf(rule)));
    const { generation } = this.#keys;
    const chain = this.#toChain(rules, call, nowMs);
    // Creating a later bucket may have evicted an earlier one.
    if (generation !== this.#keys.generation) return this.#buildListed(memberIds, call, nowMs);
    return { ...chain, forbiddenBy: undefined, shadowForbiddenBy: undefined };
  }

  /** Expands each rule into one entry per bucket that the call is charged to. */
  #expand(rules: readonly LimitRule[], call: Call): readonly LimitRule[] {
    if (call.keys === undefined) return rules;
    return rules
      .flatMap((rule) => memberRulesOf(rule, call))
      .filter((rule) => rule.members === undefined || this.#appliesToMember(rule, call));
  }

  #appliesToMember(rule: LimitRule, call: Call): boolean {
    return this.#conditionOf(rule)?.(toMemberCall(rule, call)) !== false;
  }

  #applies(rule: LimitRule, call: Call): boolean {
    return matches(rule, call) && this.#conditionOf(rule)?.(call) !== false;
  }

  #toChain(rules: readonly LimitRule[], call: Call, nowMs: number): Chain {
    const forbidding = this.#restrictions.filter(
      ({ rule, covers, condition }) =>
        isInScope(rule, call.tenant) && covers(call) && condition?.(call) !== false,
    );
    const rows = rules.map((rule) => this.#keys.rowOf(rule, call, nowMs));
    return {
      ...createChain(
        rules.map((rule, at) => this.#variantOf(rule, rows[at] as BucketIndex, call)),
        rows,
      ),
      forbiddenBy: forbidding.find(({ rule }) => !rule.shadow),
      shadowForbiddenBy: forbidding.find(({ rule }) => rule.shadow),
    };
  }

  /**
   * Returns the variant of the rule that has the same limit as the call's bucket. If the key's own limit is 0, the key
   * may not use an overflow bucket.
   */
  #variantOf(rule: LimitRule, row: BucketIndex, call: Call): LimitRule {
    if (rule.overrides === undefined) return rule;
    const own = this.#keys.isOverflow(row) ? ruleFor(rule, keyOf(rule, call).values) : undefined;
    const variant = own?.quota === 0 ? own : this.#keys.ruleAt(rule, row);
    if (rule.members === undefined || variant === rule) return variant;
    const { members, keyProblem } = rule;
    return { ...variant, members, ...(keyProblem !== undefined && { keyProblem }) };
  }
}

/** This many characters of list claims use about as much memory as one ordinary chain. */
const CHARACTERS_PER_CHAIN = 1_024;

/**
 * Returns the chain's cache weight, where an ordinary chain weighs 1. Long list claims add weight, so that they cannot
 * inflate the cache's memory usage.
 */
function weightOf({ rules }: Chain, { keys = {} }: Call, groups: ConditionGroups): number {
  const lists = Object.values(keys).filter((value) => typeof value === 'object');
  if (lists.length === 0) return 1;
  const characters = lists.reduce((sum, { id }) => sum + id.length, 0);
  const memberRules = rules.filter(({ members }) => members !== undefined);
  return 1 + memberRules.length + groups.flat().length + Math.floor(characters / CHARACTERS_PER_CHAIN);
}

/**
 * Returns the call attributes that form the cache key. Only attributes that some rule reads are included. Otherwise, a
 * new session per call could fill the cache, for example. `toolNames` must come last because its length varies, so a
 * name could be confused with the next part.
 */
function partsOf({ rules, tools }: PolicySet): readonly ChainPart[] {
  const parts = new Set<ChainPart>(rules.flatMap(({ per, match }) => [...per, ...matchedParts(match)]));
  // A verified user and an unverified user with the same name have different keys.
  if (parts.has('user') || parts.has('session')) parts.add('verifiedUser');
  if (rules.some(({ match }) => match.agents !== undefined)) parts.add('agent').add('agentAlias');
  if (rules.some(({ match }) => match.kinds !== undefined)) parts.add('kind');
  if (rules.some(({ match }) => match.kinds?.includes('Tool'))) parts.add('isTool');
  // Kind filters also depend on the model, because UNREADABLE_MODEL marks an unparseable call.
  if (rules.some(({ match }) => match.models !== undefined || match.kinds !== undefined)) parts.add('model');
  if (rules.some(({ match }) => match.upstreams !== undefined)) parts.add('upstream');
  if ([...rules, ...tools].some(({ appliesToTenant }) => appliesToTenant !== undefined)) parts.add('tenant');
  if (tools.some(({ allowed }) => allowed !== undefined)) parts.add('kind').add('tool').add('isNamedInBody');
  if (namedActionsOf({ rules, tools }).length > 0) parts.add('actions');
  if (tools.length > 0 || rules.some(({ match }) => match.tools !== undefined)) parts.add('toolNames');
  return [...parts];
}

function conditionsOf({ rules }: PolicySet): ReadonlyMap<string, CallCondition> {
  const conditions = new Map<string, CallCondition>();
  for (const rule of rules) {
    const { when } = rule.match;
    if (when !== undefined)
      conditions.getOrInsertComputed(conditionKeyOf(rule), () => compileWhen(when, rule.knownDomains));
  }
  return conditions;
}

function conditionKeyOf({ match: { when = '' }, knownDomains }: LimitRule): string {
  return knownDomains === undefined ? when : `${knownDomains}\n${when}`;
}

/** Whether the limit applies to the call, apart from its `when` condition. */
export function matches(rule: LimitRule, call: Call): boolean {
  if (call.isFromModel === true && !countsAgentTools(rule, call.isWrapper ? 'Named' : rule.agentTools))
    return false;
  if (!coversCaller(rule, call) || rule.appliesToTarget?.(call) === false) return false;
  const { agents, kinds, tools, models, upstreams } = rule.match;
  // A limit applies if the model is unknown. Otherwise a call that cannot be parsed would bypass the limit.
  const isUnreadable = call.model === UNREADABLE_MODEL;
  return (
    (kinds === undefined || isOfKind(kinds, call) || (isUnreadable && kinds.includes('LLM'))) &&
    (tools === undefined || coversCall(tools, rule.agentTools, call)) &&
    (isUnreadable || matchesAny(models, call.model)) &&
    matchesAny(upstreams, call.upstream) &&
    matchesAgent(agents, call) &&
    matchesKeys(rule.match, call)
  );
}

/** Whether the limit applies to the call's namespace and user, apart from its `match`. */
export function coversCaller(rule: LimitRule, call: Call): boolean {
  return (
    isInScope(rule, call.tenant) && coversUser(rule, call.user) && rule.appliesToCaller?.(call) !== false
  );
}

function matchedParts({ keys = {} }: Match): CustomPart[] {
  return Object.keys(keys) as CustomPart[]; // The cast is needed because `Object.keys` returns plain strings.
}

/** Whether the call's key values satisfy `match.keys`. */
export function matchesKeys(match: Match, call: Call): boolean {
  return matchedParts(match).every((part) =>
    match.keys?.[part]?.some((glob) => matchesValue(glob, valueOfPart(call, part))),
  );
}

/** A tool call over HTTP matches both the HTTP kind and the Tool kind. */
function isOfKind(kinds: readonly CallKind[], call: Call): boolean {
  return kinds.includes(call.kind) || (kinds.includes('Tool') && isTool(call));
}
