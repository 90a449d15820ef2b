// The active rules of this process: an immutable snapshot of the policies, plus the stops.

import type { ToolAction } from '../../core/action/actions.ts';
import { type ApprovalRule, approvalRulesOf } from '../../core/approvals/approval-rules.ts';
import type { Call, CustomPart } from '../../core/call/call.ts';
import { type FactDenial, findFactDenial, type MissingFacts } from '../../core/decide/missing-facts.ts';
import { isAboutTools, ToolPolicies } from '../../core/decide/tool-policies.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { PolicyMessages } from '../../core/denial/policy-message.ts';
import type { PayerPolicies } from '../../core/policy/delegated-rules.ts';
import type { CeilingRule, PolicySet, Selectable } from '../../core/policy/plan.ts';
import { NORMAL, type Priorities } from '../../core/policy/priority.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import { actionsIn } from '../../core/policy/tool-list.ts';
import type { AnomalyPlan } from '../../core/runaways/anomaly-plan.ts';
import { parseKeyGlobs } from '../../core/stops/key-globs.ts';
import { denyStopped, findStop } from '../../core/stops/stop.ts';
import { activeAt } from '../../core/stops/stop-action.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { type ClaimListener, createKeyReader, type KeyReader } from '../identity/key-reader.ts';

/** One revision of the policies, compiled for the agents of this process. */
export type PlannedPolicies = PolicySet & {
  readonly stops?: readonly Stop[];
  /** True if no policy selects the agents. */
  readonly isUnselected?: boolean;
  /** The custom key parts that the policies use. Some of these parts get their values from `labels`. */
  readonly custom?:
    | {
        readonly parts: readonly CustomPart[];
        readonly labels: Selectable;
        readonly recordsTokenIds?: boolean;
      }
    | undefined;
  /** The runaway detection plan; undefined unless a policy enables it. */
  readonly anomaly?: AnomalyPlan | undefined;
  /** The policies of the agents that may call this agent. */
  readonly payerPolicies?: PayerPolicies | undefined;
  readonly messages?: PolicyMessages;
};

/** The planned policies, plus values precomputed for the request path. Built once per activation. */
export type ActivePolicies = PlannedPolicies & {
  readonly generation: number;
  readonly priorities: Priorities;
  readonly ceilings: readonly CeilingRule[];
  readonly toolPolicies: ToolPolicies;
  readonly approvals: readonly ApprovalRule[];
  /** Whether any enforced budget requests approval when it is exhausted. */
  readonly hasBudgetApprovals: boolean;
  /** Whether any budget, enforced or Shadow, lists cheaper models. */
  readonly hasCheaperModels: boolean;
  /** Whether any budget, enforced or Shadow, has `tellModelAtPercent`. */
  readonly hasBudgetNotes: boolean;
};

function toActivePolicies(planned: PlannedPolicies): ActivePolicies {
  return {
    ...planned,
    generation: planned.generation ?? 0,
    priorities: planned.priorities ?? NORMAL,
    ceilings: planned.ceilings ?? [],
    toolPolicies: new ToolPolicies(planned),
    approvals: approvalRulesOf(planned.tools),
    hasBudgetApprovals: planned.rules.some(({ needsApproval, shadow }) => needsApproval && !shadow),
    hasCheaperModels: planned.rules.some(({ cheaperModels }) => cheaperModels !== undefined),
    hasBudgetNotes: planned.rules.some(({ tellModelAtPercent }) => tellModelAtPercent !== undefined),
  };
}

/**
 * The source of a stop that is not defined in a policy.
 *
 * - machine: `flyball stop`, run by this user.
 * - control: `flyball stop`, run against the control plane.
 * - lost: a stop of everything, while the stops of `machine` are unknown.
 * - runaways: quarantines created by this process that are not yet in `machine` or `control`.
 * - unsaved: quarantines and web UI stops in a process that does not persist them.
 */
export type StopSource = 'machine' | 'control' | 'lost' | 'runaways' | 'unsaved';

/**
 * Denies agents that no policy selects. Modeled as a stop, so that it also covers held and open calls, sockets, tunnels
 * and tools.
 */
const UNSELECTED: Stop = {
  target: {},
  untilMs: Number.POSITIVE_INFINITY,
  by: 'the chart value sidecar.withoutPolicy',
  reason: 'no policy selects this agent. Apply a RateLimitPolicy that selects its pod',
};

/** The rules currently in effect. Until the first policies are loaded, the revision is 0 and there are no rules. */
export class ActiveRules {
  /** Whether an admission step inspects tool calls even if no rule applies to them. Set it before the first call. */
  hasToolStep = false;
  /**
   * Whether a note has been added to any conversation. Later requests in that conversation must repeat the note,
   * even if the rules change.
   */
  hasKeptNotes = (): boolean => false;
  /** Called when a user token has a problem with its claims. Set it before the first call. */
  onClaimProblem: ClaimListener | undefined;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #bySource = new Map<StopSource, readonly Stop[]>();
  readonly #listeners: (() => void)[] = [];
  #policies = toActivePolicies({ revision: 0, rules: [], tools: [] });
  #stops: readonly Stop[] = [];
  #readKeys: KeyReader | undefined;
  #readingFingerprint = '';
  #needsPolicy = false;

  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.#clock = clock;
  }

  get policies(): ActivePolicies {
    return this.#policies;
  }

  /** The stops that have not expired. */
  get stops(): readonly Stop[] {
    return this.#stops.length === 0 ? this.#stops : activeAt(this.#stops, this.#clock.wallMs());
  }

  /** The reader for the custom key parts that policies and stops use; undefined if they use none. */
  get readKeys(): KeyReader | undefined {
    return this.#readKeys;
  }

  /**
   * A fingerprint of the tool rules, the model rules and the keys of stops. These determine how front ends parse and
   * rewrite requests.
   */
  get readingFingerprint(): string {
    return this.#readingFingerprint;
  }

  /** Whether any model request may need a note: a new one about a budget or a ceiling, or one from an earlier turn. */
  get writesNotes(): boolean {
    return this.#policies.hasBudgetNotes || this.#policies.ceilings.length > 0 || this.hasKeptNotes();
  }

  /** Whether a stop or a rule can apply to the tool calls in a model's response. Shadow rules are included. */
  get readsToolCallsInResponses(): boolean {
    return this.#policies.toolPolicies.readsToolCallsInResponses || this.#judgesTools();
  }

  /** Like `readsToolCallsInResponses`, without Shadow rules. */
  get enforcesToolCallsInResponses(): boolean {
    return this.#policies.toolPolicies.enforcesToolCallsInResponses || this.#judgesTools();
  }

  /**
   * Whether a stop or a rule treats tools differently from each other, or from other calls. Shadow rules are included.
   */
  get hasToolRules(): boolean {
    return this.#policies.toolPolicies.hasToolRules || this.#judgesTools();
  }

  /** Like `hasToolRules`, without Shadow rules. */
  get hasEnforcedToolRules(): boolean {
    return this.#policies.toolPolicies.hasEnforcedToolRules || this.#judgesTools();
  }

  /**
   * Whether a tool call in a model's response must be withheld if its tool cannot be determined. Shadow rules alone
   * never require that, even if an enforced rule restricts the tools of tool servers.
   */
  get deniesUnreadableToolCalls(): boolean {
    return this.enforcesToolCallsInResponses && this.hasEnforcedToolRules;
  }

  /** The actions that a stop or a rule names. Shadow rules are included. */
  get namedActions(): readonly ToolAction[] {
    return [
      ...this.#policies.toolPolicies.namedActions,
      ...actionsIn(this.stops.flatMap(({ target }) => target.tool ?? [])),
    ];
  }

  #judgesTools(): boolean {
    return (
      this.hasToolStep ||
      (this.#stops.length > 0 && this.stops.some(({ target }) => target.tool !== undefined))
    );
  }

  /** Returns the stop that currently applies to this call, if any. `runaways` are the runaway ids of the call. */
  stopOf(call: Call, runaways?: readonly string[]): Stop | undefined {
    if (this.#stops.length === 0) return undefined;
    // A call that began before the stop lacks the labels that only the stop uses.
    const keys = this.#readKeys && { ...this.#readKeys({}), ...call.keys };
    return findStop(this.#stops, keys ? { ...call, keys } : call, this.#clock.wallMs(), runaways);
  }

  /** Returns the denial for an unsent call if a stop currently applies to it. */
  stopDenialOf(call: Call, runaways?: readonly string[]): Denial | undefined {
    const stop = this.stopOf(call, runaways);
    return stop && denyStopped(stop, 'STOPPED');
  }

  /** Returns the denial of a call that lacks these facts, if a rule or a stop needs one of them. */
  factDenialOf(call: Call, missing: MissingFacts | undefined): FactDenial | undefined {
    return missing && findFactDenial({ ...this.#policies, stops: this.stops }, call, missing);
  }

  /** Calls `listener` after each change of policies or stops. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Swaps the policies. Only the governor calls this, in the same step in which it swaps the limits. */
  setPolicies(planned: PlannedPolicies): void {
    this.#policies = toActivePolicies(planned);
    this.#changed();
  }

  /** Replaces all stops of one source. */
  setStops(source: StopSource, stops: readonly Stop[]): void {
    this.#bySource.set(source, stops);
    this.#changed();
  }

  /** Sets whether to deny every call while no policy selects this process's agents. */
  requirePolicy(needsPolicy: boolean): void {
    if (needsPolicy === this.#needsPolicy) return;
    this.#needsPolicy = needsPolicy;
    this.#changed();
  }

  #changed(): void {
    const { stops = [], tools, rules, isUnselected, custom } = this.#policies;
    this.#stops = [
      stops,
      ...this.#bySource.values(),
      this.#needsPolicy && isUnselected ? [UNSELECTED] : [],
    ].flat();
    const ofStops = this.stops
      .flatMap(({ target }) => parseKeyGlobs(target.key ?? '') ?? [])
      .map(([part]) => part);
    this.#readKeys = createKeyReader([...(custom?.parts ?? []), ...ofStops], {
      labels: custom?.labels,
      recordsTokenIds: custom?.recordsTokenIds,
      rules,
      onClaimProblem: (part, problem) => this.onClaimProblem?.(part, problem),
    });
    const read = [
      tools,
      rules.filter((rule) => isAboutTools(rule) || rule.cheaperModels !== undefined),
      this.stops.filter(({ target }) => target.tool !== undefined),
      ofStops,
    ];
    const key = JSON.stringify(read, (name, value) => (name === 'revision' ? undefined : value));
    // Keep the same string instance if unchanged, so that calls can compare it in constant time.
    if (key !== this.#readingFingerprint) this.#readingFingerprint = key;
    for (const listener of this.#listeners) listener();
  }
}
