// Answers queries about the tool rules in the active policies. Front ends use it before they have a call to decide.

import type { ToolAction } from '../action/actions.ts';
import { actionsOfName } from '../action/name-actions.ts';
import type { Call } from '../call/call.ts';
import type { Denial } from '../denial/denial.ts';
import { largestOf } from '../key/overrides.ts';
import { countsAgentTools, isSpecificGlob, matchesTool, targetsTools } from '../policy/agent-tools.ts';
import type { LimitRule, PolicySet, ToolRule } from '../policy/plan.ts';
import type { LongRunning } from '../policy/policy.ts';
import { type Restriction, restrictionsOf } from '../policy/restriction.ts';
import { actionsIn, namedActionsOf } from '../policy/tool-list.ts';
import { DERIVED_ATTRIBUTES, type DerivedAttribute } from '../policy/when/attributes.ts';
import { readsAttribute, toolsNamedBy } from '../policy/when/when.ts';
import { denyRestricted } from './deny.ts';

/**
 * A tool that is denied regardless of its arguments. `hides` is true if a denying policy also removes the tool from
 * model requests.
 */
export type RestrictedTool = { readonly denial: Denial; readonly hides: boolean };

/** When a call becomes a task, and how long its result is kept. */
export type TaskTimes = Omit<LongRunning, 'tools'>;

/**
 * The tool globs of enforced rules: tools that are always denied, tools matched by other limits, and each allowlist.
 */
type ToolGlobs = {
  readonly denied: readonly string[];
  readonly limited: readonly string[];
  readonly allowed: readonly (readonly string[])[];
};

/** The tool rules of one policy set. Immutable. */
export class ToolPolicies {
  /** Whether any rule, enforced or Shadow, can apply to a tool call in a model's response. */
  readonly readsToolCallsInResponses: boolean;
  /** Like `readsToolCallsInResponses`, for enforced rules only. */
  readonly enforcesToolCallsInResponses: boolean;
  /** Whether any rule, enforced or Shadow, treats some tools differently from other tools or from non-tool calls. */
  readonly hasToolRules: boolean;
  /** Like `hasToolRules`, for enforced rules only. */
  readonly hasEnforcedToolRules: boolean;
  /** A rule whose policy denies programs that call a tool without naming it. Enforced rules take precedence. */
  readonly ruleAgainstUnnamed: LimitRule | ToolRule | undefined;
  /** Whether any enforced policy removes denied tools from model requests. */
  readonly hidesTools: boolean;
  /** The actions that any rule, enforced or Shadow, names. */
  readonly namedActions: readonly ToolAction[];
  /** Whether any enforced policy turns long calls into tasks. */
  readonly hasLongRunning: boolean;
  readonly #readAttributes: readonly DerivedAttribute[];
  readonly #globs: ToolGlobs;
  readonly #unconditional: readonly Restriction[];
  readonly #longRunning: readonly LongRunning[];

  constructor({ rules, tools }: Pick<PolicySet, 'rules' | 'tools'>) {
    const onToolCalls = [
      ...tools.filter(restrictsAgentTools),
      ...rules.filter((rule) => countsAgentTools(rule, rule.agentTools)),
    ];
    this.readsToolCallsInResponses = onToolCalls.length > 0;
    this.enforcesToolCallsInResponses = onToolCalls.some(({ shadow }) => !shadow);
    const strict = onToolCalls.filter(({ uncountedToolCalls }) => uncountedToolCalls !== 'Allow');
    this.ruleAgainstUnnamed = strict.find(({ shadow }) => !shadow) ?? strict[0];
    const enforced = tools.filter(({ shadow }) => !shadow);
    this.#unconditional = enforced.flatMap(restrictionsOf).filter(({ condition }) => condition === undefined);
    this.#longRunning = enforced.flatMap(({ longRunning }) => longRunning);
    this.hasLongRunning = this.#longRunning.length > 0;
    this.hidesTools = enforced.some(({ hides }) => hides);
    this.namedActions = namedActionsOf({ rules, tools });
    const conditions = [
      ...rules.map(({ match }) => match),
      ...tools.flatMap(({ restrictedCalls, requireApproval = [] }) => [
        ...restrictedCalls,
        ...requireApproval,
      ]),
    ].flatMap(({ when }) => when ?? []);
    this.#readAttributes = DERIVED_ATTRIBUTES.filter((name) =>
      conditions.some((when) => readsAttribute(when, name)),
    );
    this.hasToolRules = tools.length > 0 || rules.some(isAboutTools);
    this.hasEnforcedToolRules =
      enforced.length > 0 || rules.some((rule) => !rule.shadow && isAboutTools(rule));
    this.#globs = globsOf(
      rules.filter(({ shadow }) => !shadow),
      enforced,
    );
  }

  /** Whether any expression, enforced or Shadow, reads this attribute. */
  reads(attribute: DerivedAttribute): boolean {
    return this.#readAttributes.includes(attribute);
  }

  /**
   * True if an enforced `match.tools`, `match.when` or `restrictedTools` names this tool. A catch-all glob does not
   * count. Limits are ignored if `allowedTools` omits the name, because those calls are denied anyway.
   */
  hasRuleFor(name: string): boolean {
    const { denied, limited, allowed } = this.#globs;
    const has = (globs: readonly string[]): boolean =>
      matchesTool(globs, [name]) || actionsIn(globs).some((action) => actionsOfName(name).includes(action));
    return has(denied) || (has(limited) && allowed.every(has));
  }

  /** Returns the restriction if an enforced policy denies every call to this tool; otherwise undefined. */
  restrictionOf(call: Call): RestrictedTool | undefined {
    const all = this.#unconditional.filter(({ covers }) => covers(call));
    const [first] = all;
    return first && { denial: denyRestricted(first, call), hides: all.some(({ rule }) => rule.hides) };
  }

  /**
   * Returns the shortest `afterMs` and the longest `resultTtlMs` among this tool's enforced rules, or undefined if no
   * rule applies.
   */
  longRunningOf(toolNames: readonly string[]): TaskTimes | undefined {
    const all = this.#longRunning.filter(({ tools }) => matchesTool(tools, toolNames));
    if (all.length === 0) return undefined;
    return {
      afterMs: Math.min(...all.map(({ afterMs }) => afterMs)),
      resultTtlMs: Math.max(...all.map(({ resultTtlMs }) => resultTtlMs)),
    };
  }
}

function globsOf(rules: readonly LimitRule[], tools: readonly ToolRule[]): ToolGlobs {
  const zeros = rules.filter(
    (rule) =>
      largestOf(rule).quota === 0 && (rule.match.when ?? rule.match.agents ?? rule.match.keys) === undefined,
  );
  return {
    denied: [
      ...tools.flatMap(({ restricted }) => restricted),
      ...zeros.flatMap(({ match }) => match.tools ?? []),
    ].filter(isSpecificGlob),
    limited: rules
      .flatMap(({ match: { tools = [], when } }) => [
        ...tools,
        ...(when === undefined ? [] : toolsNamedBy(when)),
      ])
      .concat(tools.flatMap(({ requireApproval = [] }) => requireApproval.flatMap((rule) => rule.tools)))
      .filter(isSpecificGlob),
    allowed: tools.flatMap(({ allowed }) => (allowed === undefined ? [] : [allowed])),
  };
}

/** Whether the rule can deny or hold a tool call in a model's response. */
export function restrictsAgentTools(rule: ToolRule): boolean {
  const globs = [
    ...rule.restricted,
    ...[...rule.restrictedCalls, ...(rule.requireApproval ?? [])].flatMap(({ tools }) => tools),
  ];
  if (rule.restrictedActions.length > 0 || globs.some(isSpecificGlob)) return true;
  return rule.agentTools === 'All' && (globs.length > 0 || rule.allowed !== undefined);
}

/** Whether the limit treats some tools differently from other tools or from non-tool calls. */
export function isAboutTools(rule: LimitRule): boolean {
  const { when } = rule.match;
  return (
    targetsTools(rule) ||
    (when !== undefined && (readsAttribute(when, 'tool') || readsAttribute(when, 'args')))
  );
}
