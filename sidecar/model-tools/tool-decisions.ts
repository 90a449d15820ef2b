// Decides the tools of one model call: those that the request offers, those that the answer calls, and those that the
// provider ran.

import { type Call, UNKNOWN } from '../../core/call/call.ts';
import { createToolCost } from '../../core/call/cost.ts';
import type { DecideRequest } from '../../core/chain/decide-request.ts';
import { hashString } from '../../core/common/hash-string.ts';
import { actualOf } from '../../core/decide/settlement.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { CallSettlement } from '../call/allowed-call.ts';
import type { CallContext } from '../call/call-context.ts';
import type { CallRequest } from '../call/call-request.ts';
import { malformed } from '../call/denials.ts';
import { deny, type RecordedDenial } from '../call/deny.ts';
import { PendingCalls } from '../call/pending-calls.ts';
import type { Messages } from '../http1/request-handler.ts';
import { cleanId } from '../identity/identity.ts';
import type { OpenClawCall } from '../protocol/tool-calls/openclaw-request.ts';
import type { Offer, ToolCall } from '../protocol/tool-calls/tool-dialect.ts';
import { type NamedCall, unwrap } from '../protocol/tool-calls/wrappers.ts';

/** The sidecar cannot see how long such a tool runs, so it charges no time. */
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
  'The tool that it calls cannot be checked. Send valid JSON, and in a program write the name of each tool where it is called.',
);

const COMPUTED = 'Computed arguments cannot be checked: write them as literals.';

/** The timeout assumed for an unknown client that announces none. All tested clients wait at least this long. */
const USUAL_PATIENCE_MS = 20_000;

/** Who calls the model. */
export type ModelCaller = {
  readonly call: Call;
  readonly hold: Pick<CallRequest, 'maxHoldMs' | 'isPatient' | 'patienceMs' | 'personWaitMs'>;
  readonly connection: Messages['connection'];
  readonly openClaw?: OpenClawCall | undefined;
};

export class ToolDecisions {
  readonly #context: CallContext;
  readonly #caller: ModelCaller;
  /** The time held so far. All calls in a response share the client's timeout. */
  #heldMs = 0;
  #isStopping = false;
  #pending: PendingCalls | undefined;
  #decided: ((recorded?: RecordedDenial) => void) | undefined;

  constructor(context: CallContext, caller: ModelCaller) {
    this.#context = context;
    this.#caller = caller;
  }

  get isHeld(): boolean {
    return this.#pending?.isHeld === true;
  }

  /**
   * Decides one call at a time. Calls `decided` once, synchronously or later. It passes no denial if the call is
   * allowed and counted.
   */
  decide(toolCall: ToolCall, decided: (recorded?: RecordedDenial) => void): void {
    const { clock, governor } = this.#context;
    const { outer, inner } = unwrap(toolCall, this.#caller.openClaw);
    if (inner === undefined && governor.enforcesTools) {
      const call = this.#toCall({ names: toolCall.names, args: undefined });
      decided(deny(this.#context, { call, denial: UNREADABLE }));
      return;
    }
    const startMs = clock.nowMs();
    const requests = [...outer, ...(inner ?? [])].map((call) => this.#toHeldRequest(this.#toCall(call)));
    this.#decided = decided;
    this.#pending = new PendingCalls(this.#context, requests, (result) => {
      this.#heldMs += clock.nowMs() - startMs;
      if (result.kind === 'allowed') for (const allowed of result.allowed) allowed.settle(HANDED_OVER);
      decided(
        result.kind === 'denied'
          ? { ...result.recorded, denial: this.#withHint(result.recorded.denial, inner ?? []) }
          : undefined,
      );
    });
    this.#pending.start();
  }

  /**
   * The reason to remove this tool from the request; undefined if it may stay. Tools that the provider runs are checked
   * now, because they cannot be withheld later.
   */
  denialOf({ names, isRunByProvider }: Offer): Denial | undefined {
    const { governor } = this.#context;
    if (!isRunByProvider) {
      if (!governor.hidesTools) return undefined;
      const [tool] = unwrap({ names, args: undefined }, this.#caller.openClaw).outer;
      const restriction = tool && governor.restrictionOf(this.#toCall(tool));
      return restriction?.hides ? restriction.denial : undefined;
    }
    const preview = (this.#context.approvals ?? governor).check(this.#toRequest(names));
    return preview.kind === 'deny' ? preview.denial : undefined;
  }

  /** Charges the calls that the provider has run. Each is given by the names of its tool. */
  charge(calls: readonly (readonly string[])[]): void {
    const byTool = new Map<string, [readonly string[], number]>();
    for (const names of calls) {
      const key = names.join('\n');
      byTool.set(key, [names, 1 + (byTool.get(key)?.[1] ?? 0)]);
    }
    for (const [names, count] of byTool.values())
      this.#context.governor.charge(this.#toRequest(names), count);
  }

  /** Denies the held call, and holds no later one. */
  stop(denial: Denial): void {
    this.#isStopping = true;
    const recorded = this.#pending?.stop(denial);
    if (recorded !== undefined) this.#decided?.(recorded);
  }

  /** Called when the client has disconnected. */
  abandon(): void {
    this.#pending?.abandon();
  }

  /** The model reads that the wrapper was not run, so it is told what to change inside it. */
  #withHint(denial: Denial, inner: readonly NamedCall[]): Denial {
    if (denial.class !== 'FORBIDDEN') return denial;
    const calls = inner.map((call) => this.#toCall(call));
    const restricted = calls.find((call) => this.#context.governor.restrictionOf(call) !== undefined);
    const hints = [
      ...(restricted === undefined ? [] : [`It calls ${restricted.tool}, which is restricted.`]),
      ...(calls.some(({ args }) => args === undefined) ? [COMPUTED] : []),
    ];
    return { ...denial, detail: [denial.detail, ...hints].join(' ') };
  }

  #toHeldRequest(call: Call): CallRequest {
    const { hold, connection } = this.#caller;
    const patienceMs = hold.patienceMs ?? (hold.isPatient ? hold.maxHoldMs : USUAL_PATIENCE_MS);
    return {
      call,
      cost: COST,
      metering: 'complete',
      isPatient: true,
      isHeldFirst: true,
      maxHoldMs: this.#isStopping ? 0 : Math.max(0, hold.maxHoldMs - this.#heldMs),
      patienceMs: Math.max(0, patienceMs - this.#heldMs),
      personWaitMs: this.#isStopping ? 0 : Math.max(0, (hold.personWaitMs ?? patienceMs) - this.#heldMs),
      toRepeatable: () => ({ digest: digestOf(call), connection, repeats: undefined }),
    };
  }

  #toRequest(names: readonly string[]): DecideRequest {
    return {
      call: this.#toCall({ names, args: undefined }),
      cost: COST,
      metering: 'complete',
      maxHoldMs: 0,
      callerHash: () => 0,
    };
  }

  #toCall({ names, args, isWrapper = false }: NamedCall): Call {
    const toolNames = names.map(cleanId);
    const tool = toolNames[0] ?? UNKNOWN;
    return {
      ...this.#caller.call,
      kind: 'Tool',
      isFromModel: true,
      isWrapper,
      tool,
      toolNames,
      args,
      method: '',
      path: '',
      maxOutputTokens: 0,
    };
  }
}

function digestOf({ agent, user, session, tool }: Call): number {
  return hashString(`${agent}\n${user}\n${session}\n${tool}`);
}
