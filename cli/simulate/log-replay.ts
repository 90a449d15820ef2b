// Replays the calls of decision logs under other policies. Memory is bounded, whatever the size of the logs.

import { CALL_KINDS, type Call, UNKNOWN } from '../../core/call/call.ts';
import { toAmount } from '../../core/call/cost.ts';
import { namesOfTool } from '../../core/call/tool-name.ts';
import { hashString } from '../../core/common/hash-string.ts';
import type { LimitScope } from '../../core/policy/plan.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { ApprovalCounts } from '../../core/simulate/approval-counts.ts';
import { type Arrival, ArrivalOrder, MAX_HELD_MS } from '../../core/simulate/arrival-order.ts';
import { OutcomeSums } from '../../core/simulate/outcome-sums.ts';
import type { SimulatedUsage } from '../../core/simulate/simulated-call.ts';
import { SimulationPlan } from '../../core/simulate/simulation-plan.ts';
import type { DecisionLine, LogLine, SettleLine } from '../../sidecar/observe/records/log-line.ts';
import { mergeLogFiles } from '../../sidecar/observe/records/log-merge.ts';
import { hasTime } from '../../sidecar/observe/records/log-order.ts';
import type { Prices } from '../../sidecar/protocol/meter/prices.ts';
import { createClientHolds, toRepeatable } from './client-holds.ts';
import { MAX_LATE_MS } from './observed-log.ts';
import { SimulatedSidecar } from './simulated-sidecar.ts';

export type ReplayOptions = {
  readonly policies: readonly Policy[];
  readonly prices: Prices;
  /** The timeout that model clients declare: see `createClientHolds`. */
  readonly clientTimeoutMs: number;
};

/** Counts of the log entries that are skipped or treated specially. */
export type LogCounts = {
  /** Lines that begin like decision log lines but cannot be parsed. */
  brokenLines: number;
  /** Calls that were denied, or aborted while held. They are skipped, because their usage is unknown. */
  neverSent: number;
  /** Calls skipped because they were logged far out of order. */
  outOfOrder: number;
  /** Calls without a settle line. They count only as requests. */
  withoutEnd: number;
  /** Tool calls in the responses of models. */
  fromModels: number;
  /** Calls whose logged cost comes from a guessed price. */
  priceGuessed: number;
};

export type Replay = {
  readonly sums: OutcomeSums;
  readonly approvals: ApprovalCounts;
  readonly counts: LogCounts;
  /** Wall-clock times of the first and last arrival. */
  readonly firstMs: number;
  readonly lastMs: number;
  /**
   * The scope in which policies apply. If the logs have a single namespace and no policy is in that namespace, the
   * scope is `process`, as it is for `flyball run`.
   */
  readonly reach: LimitScope;
};

const NO_ARGUMENTS = {};

const NO_USAGE: SimulatedUsage = { usage: undefined, costMicros: 0, durationMs: 0, isSent: true };

/**
 * Replays the logs, or returns undefined if they contain no allowed calls.
 *
 * @throws Problem for a file that cannot be read, or is out of order.
 */
export async function replayLogs(
  paths: readonly string[],
  options: ReplayOptions,
): Promise<Replay | undefined> {
  const counts = {
    brokenLines: 0,
    neverSent: 0,
    outOfOrder: 0,
    withoutEnd: 0,
    fromModels: 0,
    priceGuessed: 0,
  };
  let player: Replayer | undefined;
  const order = new ArrivalOrder((arrival) => {
    player ??= new Replayer(options, counts, arrival);
    player.replayCall(arrival);
  });
  const broken = (): void => {
    counts.brokenLines += 1;
  };
  const ended = (line: SettleLine, atMs: number): void => {
    if (line.priceGuessed) counts.priceGuessed += 1;
    order.ended(line.id, atMs, toUsage(line));
  };
  const read = (line: LogLine): void => {
    const atMs = Math.floor(line.ts);
    if (!hasTime(line)) broken();
    else if (line.event === 'settle') ended(line, atMs);
    else if (!CALL_KINDS.includes(line.kind)) broken();
    else if (line.outcome === 'deny' || line.outcome === 'aborted') counts.neverSent += 1;
    else order.allowed(line.id, toCall(line), atMs, toAmount(line.heldMs + line.askedMs, 0));
  };
  // `order` sorts the calls that are late by no more than a hold.
  for await (const lines of mergeLogFiles(paths, MAX_HELD_MS + MAX_LATE_MS, broken)) lines.forEach(read);
  order.finish();
  return player?.finish();
}

type Reading = Pick<Replay, 'reach' | 'sums' | 'approvals'> & { readonly sidecar: SimulatedSidecar };

/** Replays calls in arrival order. */
class Replayer {
  readonly #counts: LogCounts;
  readonly #first: Arrival;
  readonly #holdOf: ReturnType<typeof createClientHolds>;
  readonly #clusterReplay: Reading;
  /**
   * A second replay, in which policies apply regardless of namespace. It is dropped once it is clear that the logs
   * cannot come from a single `flyball run`.
   */
  #processReplay: Reading | undefined;
  #lastMs: number;
  #callers = 0;

  constructor({ policies, prices, clientTimeoutMs }: ReplayOptions, counts: LogCounts, first: Arrival) {
    const read = (reach: LimitScope): Reading => ({
      reach,
      sidecar: new SimulatedSidecar({
        plan: new SimulationPlan(policies, reach, 'logged'),
        prices,
        startMs: first.atMs,
      }),
      sums: new OutcomeSums(),
      approvals: new ApprovalCounts(policies, reach),
    });
    const namespaces = policies.flatMap(({ namespace }) => namespace ?? []);
    this.#counts = counts;
    this.#first = first;
    this.#lastMs = first.atMs;
    this.#holdOf = createClientHolds(clientTimeoutMs);
    this.#clusterReplay = read('cluster');
    if (namespaces.length > 0 && !namespaces.includes(first.call.tenant))
      this.#processReplay = read('process');
  }

  replayCall({ atMs, call, use }: Arrival): void {
    if (atMs < this.#lastMs - MAX_LATE_MS) {
      this.#counts.outOfOrder += 1;
      return;
    }
    if (use === undefined) this.#counts.withoutEnd += 1;
    if (call.isFromModel) this.#counts.fromModels += 1;
    if (call.tenant !== this.#first.call.tenant) this.#processReplay = undefined;
    this.#lastMs = Math.max(this.#lastMs, atMs);
    const given = { call, use: use ?? NO_USAGE };
    // A sidecar recognizes the retry of a tool call by its name, and that of any other call by its body. Logs have no
    // bodies, so each of those calls gets its own caller.
    const number = this.#callers++;
    const caller = {
      hold: this.#holdOf(call),
      toRepeatable: () => toRepeatable(call.tool === UNKNOWN ? number : hashToolCall(call)),
    };
    for (const { sidecar, sums, approvals } of this.#processReplay
      ? [this.#clusterReplay, this.#processReplay]
      : [this.#clusterReplay]) {
      sidecar.time.runUntil(this.#lastMs);
      sidecar.offer(given, caller, (outcome) => {
        sums.add(given, atMs, outcome);
        if (outcome.kind === 'allowed') approvals.add(call);
      });
    }
  }

  finish(): Replay {
    const { reach, sidecar, sums, approvals } = this.#processReplay ?? this.#clusterReplay;
    sidecar.decideHeld();
    return { sums, approvals, reach, counts: this.#counts, firstMs: this.#first.atMs, lastMs: this.#lastMs };
  }
}

/** Hashes the logged attributes that a tool call shares with its retries. */
function hashToolCall({ agent, user, session, tool, isFromModel }: Call): number {
  return hashString([agent, user, session, tool, isFromModel].join('\n'));
}

function toCall(line: DecisionLine): Call {
  const { kind, tenant, agent, user, userVerified, session, tool, model, upstream, pod } = line;
  // The log does not record whether an HTTP tool call used MCP, so the call gets both its HTTP and its MCP names.
  const server = kind === 'HTTP' ? upstream : undefined;
  return {
    kind,
    tenant,
    agent,
    user,
    userVerified,
    session,
    tool,
    model,
    upstream,
    pod,
    keys: line.keys,
    agentListed: true,
    toolNames: tool === UNKNOWN ? [] : namesOfTool(tool, server),
    isNamedInBody: tool !== UNKNOWN && server !== undefined,
    isFromModel: line.fromModel === true,
    method: '',
    path: '',
    inputTokens: 0,
    maxOutputTokens: 0,
    // Use empty arguments: `restrictedActions` would treat unknown arguments as unreadable and deny the call.
    args: NO_ARGUMENTS,
  };
}

function toUsage(line: SettleLine): Omit<SimulatedUsage, 'durationMs'> {
  const usage = {
    inputTokens: toAmount(line.inputTokens, 0),
    cacheReadTokens: toAmount(line.cacheReadTokens, 0),
    cacheWriteTokens: toAmount(line.cacheWriteTokens, 0),
    outputTokens: toAmount(line.outputTokens, 0),
  };
  return {
    usage: Object.values(usage).some((tokens) => tokens > 0) ? usage : undefined,
    costMicros: toAmount(line.costMicros, 0),
    isSent: line.reason !== 'UPSTREAM_UNREACHABLE',
  };
}
