// Decides on the tools of one model call. This covers the tools that the request offers, the tool calls in the
// response, and the tools that the provider ran.

import { MAX_SHELL_LENGTH, runsCommands } from '../../../core/action/call-commands.ts';
import type { ActionParameter } from '../../../core/call/action-parameter.ts';
import type { Defaults } from '../../../core/call/argument-defaults.ts';
import { type Call, UNKNOWN, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { createToolCost } from '../../../core/call/cost.ts';
import { type HoldPolicy, NO_HOLD } from '../../../core/chain/hold-policy.ts';
import { mayMatchRule, namedToolsOf } from '../../../core/decide/named-tools.ts';
import { actualOf } from '../../../core/decide/settlement.ts';
import { denyUnnamedTool } from '../../../core/decide/uncounted-calls.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { policyOf } from '../../../core/policy/plan.ts';
import { inSlices, type Steps } from '../../../lib/runtime/slices.ts';
import { Admission, type AdmissionContext } from '../../call/admission.ts';
import type { AllowedCall, CallSettlement } from '../../call/allowed-call.ts';
import type { CallRequest, UnqueuedRequest } from '../../call/call-request.ts';
import { toToolCallHold } from '../../call/deadline.ts';
import { malformed } from '../../call/denials.ts';
import { retryDigestOf } from '../../call/denied-callers.ts';
import { deny, type RecordedDenial } from '../../call/deny.ts';
import { cleanId } from '../../identity/identity.ts';
import type { OpenClawCall } from '../../protocol/tool-calls/openclaw-request.ts';
import { hashLastUserMessage } from '../../protocol/tool-calls/prompt-texts.ts';
import { namesOfRemoteTool } from '../../protocol/tool-calls/provider-calls.ts';
import type { Offer, ToolCall } from '../../protocol/tool-calls/tool-dialect.ts';
import { mayWrap, type NamedCall, type Unwrapped, unwrap } from '../../protocol/tool-calls/wrappers.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import { ConversationFacts, type ConversationSource } from './conversation-facts.ts';
import { COSTS, lengthOf, WorkAllowance } from './work-allowance.ts';

/**
 * The cost of a tool call in a model's response. It includes no compute time, because the sidecar cannot see how long
 * the tool runs.
 */
const COST = createToolCost({ learnedMs: 0, strictMs: 0 });

const HANDED_OVER: CallSettlement = {
  actual: actualOf({ kind: 'ran', ranMs: 0 }),
  outcome: 'complete',
  status: 200,
  failure: undefined,
  usage: undefined,
  spendMicros: undefined,
  estimated: false,
  estimateError: undefined,
};

const UNREADABLE = malformed(
  'Flyball cannot determine which tool this calls. Send valid JSON and, in code, call each tool by its literal name.',
);

/** If a tool's schema cannot be read, any of its arguments may be a command. */
const ANY_COMMAND: readonly ActionParameter[] = [
  { parents: [], name: '', kind: 'command', language: undefined },
];

const COMPUTED = 'Computed arguments cannot be checked: write them as literals.';

const TOO_MANY_COMMANDS =
  'The commands of this response are too long to be checked together: send this one in a later response.';

const SKIPPED = 'This action was skipped, because an earlier action of the same toolset was denied.';

/** The caller of a model call. */
export type ModelCaller = {
  readonly call: Call;
  readonly hold: HoldPolicy;
  readonly connection: Messages['connection'];
  readonly openClaw?: OpenClawCall | undefined;
  readonly userAgent?: string | undefined;
};

/** Gives access to the model request whose response is being decided. */
type RequestLookup = ConversationSource & {
  /** The parameters with which a call can perform an action; 'unread' if its tool's schema is too large to tell. */
  parametersOf(
    names: readonly string[],
    args: ToolCall['args'],
  ): readonly ActionParameter[] | 'unread' | undefined;
  /** The default arguments of the offered tool with these names. */
  defaultsOf(names: readonly string[]): Defaults | undefined;
};

/** One tool call in a response. A wrapper represents both itself and the calls inside it. */
type ResponseToolCall = {
  readonly toolCall: ToolCall;
  denied?: RecordedDenial | undefined;
  /** Set once the tool call is allowed. Lists the calls that it makes, and the limits that counted each of them. */
  counted?: readonly CallRequest[];
  /** Set if the response's allowance did not cover the commands of this call. */
  exceedsAllowance?: boolean;
  /** The calls in `counted` that a person approved. */
  approved?: readonly CallRequest[];
};

export class ToolDecisions {
  readonly #context: AdmissionContext;
  readonly #caller: ModelCaller;
  /** A single admission for all calls, because they share the client's timeout. */
  readonly #admission: Admission;
  readonly #request: RequestLookup | undefined;
  readonly #conversation: ConversationFacts | undefined;
  readonly #allowance = new WorkAllowance();
  /** Closes when the client disconnects, which ends the reading of the conversation. */
  readonly #client = { isOpen: true };
  /** Maps each call sequence in the current response to the denial that ended it. See `ToolCall.sequence`. */
  readonly #endedSequences = new Map<string | undefined, RecordedDenial>();

  /** Without `request`, actions recognize tools only by their names, and no address counts as given. */
  constructor(context: AdmissionContext, caller: ModelCaller, request?: RequestLookup) {
    this.#request = request;
    this.#conversation = request && new ConversationFacts(request, caller, this.#allowance);
    this.#context = context;
    this.#caller = caller;
    this.#admission = new Admission(context);
  }

  get isHeld(): boolean {
    return this.#admission.isHeld;
  }

  /**
   * Decides a group of calls that will reach the agent together. Each call is decided separately. Calls `decided` once,
   * synchronously or later, with one entry per call. The entry is a denial, or undefined if the call was allowed and
   * counted. If the rules change while one call is held, the new rules also apply to the earlier calls.
   */
  decide(toolCalls: readonly ToolCall[], decided: (denials: (RecordedDenial | undefined)[]) => void): void {
    const calls: ResponseToolCall[] = toolCalls.map((toolCall) => ({ toolCall }));
    const decideAll = (due: ResponseToolCall[], hasWaited: boolean): void => {
      for (let call = due.shift(); call !== undefined; call = due.shift())
        if (!this.#decideOne(call, () => decideAll(due, true))) return;
      const outdated = hasWaited ? calls.filter((call) => this.#isOutdated(call)) : [];
      if (outdated.length > 0) decideAll(outdated, false);
      else decided(calls.map(({ denied }) => denied));
    };
    decideAll([...calls], false);
  }

  /** Decides one call. Returns false if it must wait, and then calls `next` once it is decided. */
  #decideOne(responseCall: ResponseToolCall, next: () => void): boolean {
    const { toolCall } = responseCall;
    const earlier = this.#endedSequences.get(toolCall.sequence);
    if (earlier !== undefined) {
      responseCall.denied = { ...earlier, denial: { ...earlier.denial, detail: SKIPPED } };
      return true;
    }
    const unwrapped = unwrap(toolCall, this.#caller.openClaw);
    const { denial, shadow } = this.#checkReadable(unwrapped);
    if (denial !== undefined) {
      const call = this.#toCall({ names: toolCall.names, args: undefined });
      responseCall.denied = deny(this.#context, { call, denial });
      return true;
    }
    let isDecided = false;
    let isLater = false;
    inSlices(this.#requestsOf(responseCall, unwrapped, shadow), this.#client, (requests) =>
      this.#admission.submit({
        requests,
        decided: (result) => {
          if (result.kind === 'allowed') this.#handOver(responseCall, requests, result.allowed);
          else
            responseCall.denied = {
              ...result.recorded,
              denial: this.#withHint(result.recorded.denial, unwrapped.inner ?? [], responseCall),
            };
          if (responseCall.denied !== undefined && toolCall.sequence !== undefined)
            this.#endedSequences.set(toolCall.sequence, responseCall.denied);
          isDecided = true;
          if (isLater) next();
        },
      }),
    );
    isLater = !isDecided;
    return isDecided;
  }

  /** Returns the calls that a tool call makes, with the facts that the active rules read. */
  *#requestsOf(
    responseCall: ResponseToolCall,
    { outer, inner = [] }: Unwrapped,
    shadow: Denial | undefined,
  ): Steps<readonly CallRequest[]> {
    if (responseCall.counted !== undefined) return responseCall.counted;
    const { toolPolicies } = this.#context.governor.active.policies;
    const requests: CallRequest[] = [];
    for (const [at, named] of [...outer, ...inner].entries()) {
      const given = this.#toCall(named);
      const isTooMuch = !this.#mayParse(given);
      responseCall.exceedsAllowance ||= isTooMuch;
      const plain = isTooMuch ? { ...given, args: UNREADABLE_ARGS } : given;
      const call = this.#conversation
        ? yield* this.#conversation.addTo(plain, toolPolicies, named.isProgram === true)
        : plain;
      requests.push(this.#toHeldRequest(call, at < outer.length ? shadow : undefined));
    }
    return requests;
  }

  /** Charges the shell commands of a call to the allowance, if a rule will parse them. */
  #mayParse(call: Call): boolean {
    const { namedActions, policies } = this.#context.governor.active;
    const isParsed = namedActions.length > 0 || policies.toolPolicies.reads('hasUnknownAddress');
    if (!isParsed || !runsCommands(call) || call.args === undefined) return true;
    return this.#allowance.spend(COSTS.commandCharacter * Math.min(lengthOf(call.args), MAX_SHELL_LENGTH));
  }

  /** Denies a wrapper whose calls are not all known. `shadow` is the denial that a Shadow rule would cause. */
  #checkReadable({ inner, hasUnnamed }: Unwrapped): { readonly denial?: Denial; readonly shadow?: Denial } {
    const { active } = this.#context.governor;
    if (inner === undefined && active.deniesUnreadableToolCalls) return { denial: UNREADABLE };
    const rule = active.policies.toolPolicies.ruleAgainstUnnamed;
    if (!hasUnnamed || rule === undefined) return {};
    const denial = denyUnnamedTool(policyOf(rule));
    return rule.shadow ? { shadow: denial } : { denial };
  }

  #handOver(
    responseCall: ResponseToolCall,
    requests: readonly CallRequest[],
    allowed: readonly AllowedCall[],
  ): void {
    const { admissions } = this.#context;
    responseCall.counted = requests.map((request, at) => ({
      ...request,
      countedBy: [...(request.countedBy ?? []), ...(allowed[at]?.chain.rules ?? []).map(({ id }) => id)],
    }));
    // Keep only the calls that a rule would still hold. A call that only needed a budget approval is dropped, because
    // no rule holds it once it is counted.
    responseCall.approved = responseCall.counted.filter(
      (request, at) => allowed[at]?.decided.waited.heldFor && admissions.preview(request).kind === 'hold',
    );
    for (const { call } of requests) this.#context.governor.toolFacts.rememberGiven(call);
    for (const call of allowed) call.settle(HANDED_OVER);
  }

  /** Whether the current rules would now hold or deny a call that was already allowed. */
  #isOutdated({ denied, counted = [], approved = [] }: ResponseToolCall): boolean {
    const objects = (request: CallRequest): boolean => {
      const { kind } = this.#context.admissions.preview(request);
      return kind === 'deny' || (kind === 'hold' && !approved.includes(request));
    };
    return denied === undefined && counted.some(objects);
  }

  /**
   * Returns the denial that removes this tool from the request, or undefined if the tool may stay. Provider-run tools
   * are checked now, because their calls cannot be withheld later.
   */
  denialOf(offer: Offer): Denial | undefined {
    const { names, isRunByProvider, isFixed } = offer;
    if (isFixed) return undefined;
    const { toolPolicies } = this.#context.governor.active.policies;
    if (!isRunByProvider) {
      if (!toolPolicies.hidesTools) return undefined;
      const [tool] = unwrap({ names, args: undefined }, this.#caller.openClaw).outer;
      const restriction = tool && toolPolicies.restrictionOf(this.#toCall(tool));
      return restriction?.hides ? restriction.denial : undefined;
    }
    for (const call of this.possibleCallsOf(offer)) {
      const preview = this.#context.admissions.preview(toUnqueued(call));
      if (preview.kind === 'deny') return preview.denial;
    }
    return undefined;
  }

  /** Whether the current rules allow every call of the agent's tool with these names, and count none. */
  mayPass(names: readonly string[]): boolean {
    const { governor, admissions } = this.#context;
    const { active } = governor;
    if (!active.enforcesToolCallsInResponses) return true;
    const [tool] = unwrap({ names, args: undefined }, this.#caller.openClaw).outer;
    // The limits of a delegating agent are not among the active rules.
    if (tool === undefined || mayWrap(tool.names) || active.hasToolStep || this.#caller.call.delegation)
      return false;
    const call = this.#toCall(tool);
    return (
      !mayMatchRule(active.policies, active.stops, call) &&
      admissions.preview(toUnqueued(call)).kind === 'allow'
    );
  }

  /** The calls that a provider's tool stands for. A server whose tools are not listed may have any that a rule names. */
  possibleCallsOf({ names, unlistedServer }: Offer): Call[] {
    const { active } = this.#context.governor;
    const tools = unlistedServer === undefined ? [] : namedToolsOf(active.policies, active.stops);
    return [names, ...tools.map((tool) => namesOfRemoteTool(tool, unlistedServer))].map((each) =>
      this.#toCall({ names: each, args: undefined }),
    );
  }

  /** Charges the calls that the provider has run. Each entry of `calls` lists the names of the tool that was called. */
  charge(calls: readonly (readonly string[])[]): void {
    const byTool = new Map<string, [readonly string[], number]>();
    for (const names of calls) {
      const key = names.join('\n');
      byTool.set(key, [names, 1 + (byTool.get(key)?.[1] ?? 0)]);
    }
    for (const [names, count] of byTool.values())
      this.#context.governor.charge(toUnqueued(this.#toCall({ names, args: undefined })), count);
  }

  /** Call this when a response has ended. The calls in the next response start new sequences. */
  endResponse(): void {
    this.#endedSequences.clear();
    this.#allowance.renew();
  }

  /** Frees the request. Later calls are decided without their conversation. */
  dropRequest(): void {
    this.#conversation?.release();
  }

  /** Called when the client has disconnected. */
  abandon(): void {
    this.#client.isOpen = false;
    this.#admission.abandon();
  }

  /**
   * Adds a hint about which nested call to change. Without the hint, the model learns only that the wrapper tool did
   * not run.
   */
  #withHint(denial: Denial, inner: readonly NamedCall[], { exceedsAllowance }: ResponseToolCall): Denial {
    if (denial.class !== 'FORBIDDEN' || denial.reason === 'COST_NOT_BOUNDED') return denial;
    const calls = inner.map((call) => this.#toCall(call));
    const { toolPolicies } = this.#context.governor.active.policies;
    const restricted = calls.find((call) => toolPolicies.restrictionOf(call) !== undefined);
    const hints = [
      ...(restricted === undefined ? [] : [`It calls ${restricted.tool}, which is restricted.`]),
      ...(calls.some(({ args }) => args === undefined) ? [COMPUTED] : []),
      ...(exceedsAllowance ? [TOO_MANY_COMMANDS] : []),
    ];
    return { ...denial, detail: [denial.detail, ...hints].join(' ') };
  }

  #toHeldRequest(call: Call, shadow: Denial | undefined): CallRequest {
    const { hold, connection } = this.#caller;
    return {
      call,
      cost: COST,
      metering: 'complete',
      hold: toToolCallHold(hold),
      shadow,
      toTurn: () => this.#request && hashLastUserMessage(this.#request.toDocument()),
      toRepeatable: () => ({ digest: retryDigestOf(call, call.tool), connection, repeats: undefined }),
    };
  }

  #toCall({ names, args, isWrapper = false, mayRepeat }: NamedCall): Call {
    const toolNames = names.map(cleanId);
    const tool = toolNames[0] ?? UNKNOWN;
    const parameters = this.#request?.parametersOf(names, args);
    return this.#context.governor.toolFacts.addTo({
      ...this.#caller.call,
      kind: 'Tool',
      isFromModel: true,
      isSubscription: undefined,
      isWrapper,
      mayRepeat,
      tool,
      toolNames,
      args: parameters === 'unread' ? undefined : args,
      actionParameters: parameters === 'unread' ? ANY_COMMAND : parameters,
      defaults: this.#request?.defaultsOf(names),
      method: '',
      path: '',
      maxOutputTokens: 0,
    });
  }
}

function toUnqueued(call: Call): UnqueuedRequest {
  return { call, cost: COST, metering: 'complete', hold: NO_HOLD };
}
