// Collects data for the usage history and the web UI: hourly sums of calls, and each agent's latest denials and holds.

import type { Call, CallKeys } from '../../../core/call/call.ts';
import { UNKNOWN } from '../../../core/call/call.ts';
import { totalInputTokens } from '../../../core/call/counted-tokens.ts';
import { toRecordedValues } from '../../../core/call/custom-parts.ts';
import { rememberLast } from '../../../core/common/remember-last.ts';
import { policyLabel, type Violation } from '../../../core/denial/denial.ts';
import { deniedRouteOf } from '../../../core/denial/route.ts';
import { toCacheAmounts } from '../../../core/history/cache-usage.ts';
import { toColumns } from '../../../core/history/custom-columns.ts';
import {
  CACHE_AMOUNTS,
  includeTime,
  type MutableAmounts,
  NO_AMOUNTS,
  NO_CAUSE,
} from '../../../core/history/hour-sum.ts';
import { HourSums } from '../../../core/history/hour-sums.ts';
import type { AgentActivity, LimitedDecision } from '../../../core/page/agent-activity.ts';
import {
  type AbandonedCall,
  type DecidedCall,
  guessedMicrosOf,
  type SettledCall,
} from '../../call/call-observer.ts';
import type { Binding } from '../../call/host-program.ts';
import type { OpenCount } from '../../call/open-calls.ts';
import type { Waited } from '../../call/waited.ts';
import { type CallCause, causeOfDenial, causeOfHold } from './call-cause.ts';
import { LastMinute, type MinuteUsage } from './last-minute.ts';
import { RecentCallers } from './recent-callers.ts';

type Agent = {
  lastAllowedMs: number;
  readonly decisions: LimitedDecision[];
  readonly minute: LastMinute;
  readonly callers: RecentCallers;
};

/** Returns the name of the project folder that a call comes from, if it is known. */
export type ProjectOf = (call: Pick<Call, 'run' | 'pod'>) => string | undefined;

const MAX_DECISIONS = 50;

/** Shorter holds are routine pacing, so they are counted without their cause. */
const LONG_HOLD_MS = 1_000;

const NO_COLUMNS = toColumns(undefined);

/** Hourly sums and recent decisions of one sidecar. The agent roster bounds the number of agents. */
export class CallHistory {
  readonly sums = new HourSums();
  readonly #namespace: string;
  readonly #isRecordedElsewhere: (call: Call) => boolean;
  readonly #projectOf: ProjectOf | undefined;
  readonly #policies: string;
  readonly #agents = new Map<string, Agent>();
  readonly #toColumns = rememberLast((keys: CallKeys) => toColumns(toRecordedValues(keys)));

  /**
   * `isRecordedElsewhere` selects the calls that another sidecar records. To avoid double counting, their sums
   * include only what the upstream sidecar cannot see, such as holds. `policyPaths` are this process's policy
   * files and folders.
   */
  constructor(
    namespace: string,
    isRecordedElsewhere: (call: Call) => boolean = () => false,
    projectOf?: ProjectOf,
    policyPaths: readonly string[] = [],
  ) {
    this.#policies = toPoliciesColumn(policyPaths);
    this.#projectOf = projectOf;
    this.#namespace = namespace;
    this.#isRecordedElsewhere = isRecordedElsewhere;
  }

  /** `tightest` is the limit of an allowed call that has the least left. */
  decided(decided: DecidedCall, wallMs: number, binding: Binding | undefined, tightest?: Violation): void {
    const { call, denial, shadow, waited } = decided;
    const agent = this.#agentOf(call.agent);
    if (denial !== undefined || !call.isFromModel) agent.minute.add(wallMs, 1, 0);
    if (!call.isFromModel) agent.callers.add(call, denial, wallMs);
    if (denial === undefined) {
      this.#allowed(decided, agent, wallMs);
      this.held(decided, wallMs, tightest);
      if (shadow !== undefined)
        this.#amountsOf(toDenied(call), wallMs, causeOfDenial(shadow)).shadowDenied += 1;
    } else {
      const amounts = this.#amountsOf(toDenied(call), wallMs, causeOfDenial(denial));
      amounts.denied += 1;
      if (waited.heldMs >= LONG_HOLD_MS) addHold(amounts, waited);
    }
    if (denial === undefined && waited.heldMs === 0) return;
    if (agent.decisions.push(toLimited(decided, wallMs, binding)) > MAX_DECISIONS) agent.decisions.shift();
  }

  /** Records the hold of a call that was allowed or abandoned, if the hold was long. */
  held({ call, waited }: AbandonedCall, wallMs: number, tightest?: Violation): void {
    if (waited.heldMs >= LONG_HOLD_MS)
      addHold(this.#amountsOf(call, wallMs, causeOfHold(waited, tightest)), waited);
  }

  settled(settled: SettledCall, wallMs: number): void {
    const { call, usage, spendMicros = 0 } = settled;
    if (usage === undefined && spendMicros === 0) return;
    const amounts = this.#forwardedAmountsOf(call, wallMs);
    amounts.spendMicros += spendMicros;
    if (call.isSubscription) amounts.subscriptionMicros += spendMicros;
    amounts.guessedMicros += guessedMicrosOf(settled);
    if (usage === undefined) return;
    const inputTokens = totalInputTokens(usage);
    amounts.inputTokens += inputTokens;
    amounts.outputTokens += usage.outputTokens;
    if (!settled.estimated) amounts.cacheWriteTokens += usage.cacheWriteTokens;
    const cache = toCacheAmounts(usage, settled.estimated);
    for (const name of CACHE_AMOUNTS) amounts[name] += cache[name] ?? 0;
    this.#agentOf(call.agent).minute.add(wallMs, 0, inputTokens + usage.outputTokens);
  }

  /** Counts a settled call whose cost is unknown, in whole or in part. */
  unpriced(call: Call, wallMs: number): void {
    this.#forwardedAmountsOf(call, wallMs).unpricedCalls += 1;
  }

  /** Attributes `micros` of the settled spend to prompt cache misses. */
  lostToCache(call: Call, micros: number, wallMs: number): void {
    this.#forwardedAmountsOf(call, wallMs).cacheLostMicros += micros;
  }

  /** An agent's usage in the last minute; undefined if it has made no calls. */
  lastMinute(agent: string, wallMs: number): MinuteUsage | undefined {
    return this.#agents.get(agent)?.minute.at(wallMs);
  }

  /** The activity of each agent that has made a call or has one open. */
  activity(openByAgent: ReadonlyMap<string, OpenCount>): AgentActivity[] {
    return [...new Set([...this.#agents.keys(), ...openByAgent.keys()])].map((agent) => {
      const { lastAllowedMs = 0, decisions = [], callers } = this.#agents.get(agent) ?? {};
      const { open = 0, held = 0 } = openByAgent.get(agent) ?? {};
      return {
        namespace: this.#namespace,
        agent,
        lastAllowedMs,
        openCalls: open,
        heldCalls: held,
        callers: callers?.list(),
        decisions: decisions.toReversed(),
      };
    });
  }

  #allowed({ call, waited }: DecidedCall, agent: Agent, wallMs: number): void {
    const amounts = this.#amountsOf(call, wallMs);
    if (call.isFromModel) amounts.askedTools += 1;
    else {
      amounts.calls += this.#isRecordedElsewhere(call) ? 0 : 1;
      amounts.held += waited.heldMs > 0 ? 1 : 0;
      agent.lastAllowedMs = wallMs;
    }
  }

  #forwardedAmountsOf(call: Call, wallMs: number) {
    return this.#isRecordedElsewhere(call) ? { ...NO_AMOUNTS } : this.#amountsOf(call, wallMs);
  }

  #amountsOf(call: Call, wallMs: number, { reason, limit }: CallCause = NO_CAUSE) {
    const { tenant: namespace, agent, user, session, tool, model, upstream, keys } = call;
    const { labels, claims, tags } = keys === undefined ? NO_COLUMNS : this.#toColumns(keys);
    const project = this.#projectOf?.(call) ?? '';
    const client = call.client === agent ? '' : (call.client ?? '');
    const amounts = this.sums.at(
      {
        namespace,
        agent,
        user,
        session,
        tool,
        model,
        upstream,
        labels,
        claims,
        tags,
        project,
        client,
        policies: this.#policies,
        reason,
        limit,
      },
      wallMs,
    );
    includeTime(amounts, wallMs);
    return amounts;
  }

  #agentOf(name: string): Agent {
    const known = this.#agents.get(name);
    if (known !== undefined) return known;
    const agent = { lastAllowedMs: 0, decisions: [], minute: new LastMinute(), callers: new RecentCallers() };
    this.#agents.set(name, agent);
    return agent;
  }
}

/** The value of the column `policies` for a process with these policy files and folders. */
export function toPoliciesColumn(paths: readonly string[] = []): string {
  return paths.length === 0 ? '' : JSON.stringify(paths);
}

/** A withheld tool call counts only for its tool, because the call of the model that made it was allowed. */
function toDenied(call: Call): Call {
  return call.isFromModel ? { ...call, model: UNKNOWN } : call;
}

function addHold(amounts: MutableAmounts, { heldMs }: Waited): void {
  amounts.longHolds += 1;
  amounts.heldMs += heldMs;
}

function toLimited(decided: DecidedCall, atMs: number, binding: Binding | undefined): LimitedDecision {
  const { id, call, denial, waited } = decided;
  return {
    id,
    atMs,
    outcome: denial === undefined ? 'hold' : 'deny',
    user: call.user,
    session: call.session,
    keys: call.keys && toRecordedValues(call.keys, denial?.violations[0]?.members),
    subject: call.kind === 'LLM' ? call.model : call.tool,
    reason: denial?.reason,
    waitMs: denial?.waitMs ?? waited.heldMs,
    policy: binding === undefined ? '' : policyLabel(binding.policy),
    limit: binding?.limit ?? '',
    violation: denial?.violations[0],
    detail: denial?.detail ?? '',
    route: denial && deniedRouteOf(call, denial.reason),
  };
}
