// Selects the buckets that this process must check for one call.
//
// chain-cache.ts finds all matching limits. This file excludes limits that are decided by an owner or have already
// counted the call. It also removes the charge for a session that is already active.

import type { BucketTable } from '../bucket/bucket-table.ts';
import { takeOver } from '../bucket/lease-rows.ts';
import type { Call } from '../call/call.ts';
import { type Chain, chainUncounted, chainWithout, repeatedPositionsOf } from '../chain/chain.ts';
import type { ChainCache } from '../chain/chain-cache.ts';
import type { DecideRequest, SharedTerms } from '../chain/decide-request.ts';
import type { IdleBudgets } from '../chain/idle-budgets.ts';
import { chainOfSession } from '../chain/session-chain.ts';
import { memberIdOf } from '../key/member-rules.ts';
import type { UsageTracker } from '../key/usage-tracker.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { SharedBuckets } from './shared-buckets.ts';

/** The fields of a request that determine its chain. */
type ChainRequest = Pick<DecideRequest, 'call' | 'cost' | 'terms' | 'countedBy'>;

const NO_RULES: readonly LimitRule[] = [];

/** Selects chains for one decider. Times are integer monotonic milliseconds. */
export class ChainSelector {
  readonly #buckets: BucketTable;
  readonly #chains: ChainCache;
  readonly #idle: IdleBudgets;
  readonly #shared: SharedBuckets | undefined;
  readonly #tracker: UsageTracker | undefined;

  constructor(
    buckets: BucketTable,
    chains: ChainCache,
    idle: IdleBudgets,
    {
      shared,
      tracker,
    }: { readonly shared: SharedBuckets | undefined; readonly tracker: UsageTracker | undefined },
  ) {
    this.#buckets = buckets;
    this.#chains = chains;
    this.#idle = idle;
    this.#shared = shared;
    this.#tracker = tracker;
  }

  /** Returns the chain of buckets that this process checks locally. `isNew` is true on the call's first attempt. */
  localChainOf(request: ChainRequest, isNew: boolean, nowMs: number): Chain {
    const whole = this.#fullChainOf(request, nowMs);
    if (this.#idle.isOn) this.#idle.called(whole, nowMs);
    const remotePositions =
      whole.shared.length === 0 ? whole.shared : this.#positionsAtOwners(whole, request, isNew, nowMs);
    if (whole.repeatsRow)
      return this.#forSession(withDistinctRows(whole, remotePositions), request.call, nowMs);
    const chain = remotePositions.length === 0 ? whole : chainWithout(whole, remotePositions);
    return this.#forSession(chain, request.call, nowMs);
  }

  /** Returns the chain of all limits that apply to the call, including shared limits. Used for dry runs. */
  previewChainOf(request: ChainRequest, nowMs: number): Chain {
    return this.#forSession(this.#fullChainOf(request, nowMs), request.call, nowMs);
  }

  #fullChainOf({ call, terms, countedBy }: ChainRequest, nowMs: number): Chain {
    if (terms?.kind === 'requested') return this.#chains.chainOfRules(terms.rules, call, nowMs);
    const chain = this.#chains.chainOf(call, nowMs);
    this.#tracker?.refresh?.(chain.rows);
    return countedBy === undefined ? chain : chainUncounted(chain, countedBy);
  }

  /**
   * Returns the positions of the buckets that an owner must decide on. These are the buckets for which this process has
   * no usable share and has not taken over enforcement.
   */
  #positionsAtOwners(
    { rules, rows, shared }: Chain,
    { call, cost, terms }: ChainRequest,
    isNew: boolean,
    nowMs: number,
  ): readonly number[] {
    const known = terms?.kind === 'granted' ? terms : undefined;
    // A call with `terms` is being decided again after an owner's reply, and was already counted as demand.
    const demand = { call, cost, isNew: isNew && terms === undefined };
    return shared.filter((at) => {
      const rule = rules[at] as LimitRule;
      const row = rows[at] as number;
      if (known?.alone?.has(memberIdOf(rule))) {
        takeOver(this.#buckets, row);
        this.#shared?.takeOver(row, nowMs);
        return false;
      }
      return (
        known?.rules.has(memberIdOf(rule)) === true ||
        this.#shared?.isLocal(rule, row, demand, nowMs) !== true
      );
    });
  }

  #forSession(chain: Chain, { session }: Call, nowMs: number): Chain {
    return chain.sessions.length === 0 ? chain : chainOfSession(chain, session, this.#buckets, nowMs);
  }
}

/**
 * Returns the local chain with duplicate buckets removed, as the engine requires. The `whole` chain keeps all `remote`
 * positions, even duplicates. The reason is that list members may share an overflow bucket here but have separate
 * buckets at the owner.
 */
function withDistinctRows(whole: Chain, remote: readonly number[]): Chain {
  const repeated = repeatedPositionsOf(whole, remote);
  const distinct = { ...chainWithout(whole, repeated), whole: undefined };
  const moved = remote.map((at) => at - repeated.filter((each) => each < at).length);
  return moved.length === 0 ? distinct : chainWithout(distinct, moved);
}

/** Returns the shared rules that still need a grant from their owner. Rules in the local chain are excluded. */
export function ungrantedRulesOf(
  { whole, rules }: Chain,
  terms: SharedTerms | undefined,
): readonly LimitRule[] {
  if (whole === undefined) return NO_RULES;
  const granted = terms?.kind === 'granted' ? terms.rules : undefined;
  const local = new Set(rules);
  return whole.rules.filter((rule) => !local.has(rule) && !granted?.has(memberIdOf(rule)));
}
