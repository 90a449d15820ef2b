// Finds the saved limits that an outer sidecar charges for a call: see sidecar/call/outer-charges.ts.

import type { Call } from '../../core/call/call.ts';
import { matches } from '../../core/chain/chain-cache.ts';
import { bucketIdOf } from '../../core/decide/payer-call.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import { type CallCondition, compileWhen } from '../../core/policy/when/when.ts';
import type { FindOuterCharges, OuterCharge } from '../../sidecar/call/outer-charges.ts';
import type { Upstream } from '../../sidecar/upstream/upstream.ts';
import { isCaptured, type OuterRoute, toOuterCall } from './outer-call.ts';
import {
  type PublishedLimits,
  type PublishedRule,
  parsePublishedLimits,
  toPublishedRule,
  toPublishedUpstream,
} from './published-limits.ts';

/** An outer sidecar that saves its usage in the same folder. `read` returns what it has published now, or ''. */
export type SharingSidecar = OuterRoute & { read(): string };

/** What this sidecar's decisions depend on now. `pricing` is a result of `pricingOf`. */
export type OwnSidecar = { readonly upstreams: ReadonlyMap<string, Upstream>; readonly pricing: string };

type OwnRule = PublishedRule & { readonly when: CallCondition | undefined };

export class OuterLimits {
  readonly #outers: readonly SharingSidecar[];
  readonly #parsed = new Map<SharingSidecar, { text: string; limits: PublishedLimits | undefined }>();
  readonly #rules = new WeakMap<LimitRule, OwnRule>();
  /** Several steps ask about one call, and all must get the same result. */
  readonly #charges = new WeakMap<Call, readonly OuterCharge[]>();

  constructor(outers: readonly SharingSidecar[]) {
    this.#outers = outers;
  }

  /** `own` describes this sidecar, once it has started. */
  toFinder(own: () => OwnSidecar | undefined): FindOuterCharges {
    return (call, rules) => this.#find(call, rules, own());
  }

  /** Whether an outer sidecar captures this call at its real address. */
  captures({ origin = '' }: Call): boolean {
    const url = URL.parse(origin);
    return this.#outers.some((outer) => {
      const limits = this.#read(outer);
      return url !== null && limits !== undefined && isCaptured(url, limits, outer);
    });
  }

  #find(call: Call, rules: readonly LimitRule[], own: OwnSidecar | undefined): readonly OuterCharge[] {
    const saved = rules.filter(({ isMachineWide }) => isMachineWide);
    if (saved.length === 0) return [];
    const upstream = own?.upstreams.get(call.upstream);
    return this.#charges.getOrInsertComputed(call, () =>
      this.#outers.flatMap((outer) => {
        const limits = this.#read(outer);
        const there = limits && toOuterCall(call, upstream && toPublishedUpstream(upstream), limits, outer);
        if (limits === undefined || there === undefined) return [];
        // With other prices, the outer sidecar may charge fewer dollars, or none.
        const same = limits.pricing === own?.pricing ? saved : saved.filter(({ unit }) => unit !== 'USD');
        return same.flatMap((rule) => this.#chargeOf(rule, call, there, limits));
      }),
    );
  }

  #chargeOf(rule: LimitRule, call: Call, there: Call, limits: PublishedLimits): OuterCharge[] {
    const own = this.#rules.getOrInsertComputed(rule, toOwnRule);
    const outer = limits.rules.find(({ id, counts }) => id === own.id && counts === own.counts);
    const applies = matches(rule, there) && own.when?.(there) !== false;
    if (outer === undefined || !applies || !isSameBucket(rule, call, there)) return [];
    const isStricterHere =
      own.terms !== outer.terms || own.capacity < outer.capacity || own.limit < outer.limit;
    return [{ rule, isStricterHere }];
  }

  /** Reads for each call, because the outer sidecar may have reloaded its policies. */
  #read(outer: SharingSidecar): PublishedLimits | undefined {
    const text = outer.read();
    if (this.#parsed.get(outer)?.text !== text)
      this.#parsed.set(outer, { text, limits: parsePublishedLimits(text) });
    return this.#parsed.get(outer)?.limits;
  }
}

function toOwnRule(rule: LimitRule): OwnRule {
  const { when } = rule.match;
  return {
    ...toPublishedRule(rule),
    when: when === undefined ? undefined : compileWhen(when, rule.knownDomains),
  };
}

/** A list claim has a bucket for each member, and never reaches an outer sidecar. */
function isSameBucket(rule: LimitRule, call: Call, there: Call): boolean {
  const values: Readonly<Record<string, unknown>> = call.keys ?? {};
  return (
    rule.per.every((part) => typeof values[part] !== 'object') &&
    bucketIdOf(rule, call) === bucketIdOf(rule, there)
  );
}
