// Chooses the model for a call under budgets with `cheaperModels`. The rules are in core/decide/cheaper-models.ts.

import { STRICT } from '../../core/call/cost.ts';
import { WITH_CACHE_READS } from '../../core/call/unit.ts';
import {
  canTake,
  isCheaper,
  isDue,
  type ModelChange,
  type ModelOffer,
  offersFor,
  offersInsteadOf,
} from '../../core/decide/cheaper-models.ts';
import type { FinalDecision, Preview } from '../../core/decide/decision.ts';
import { UNSENT } from '../../core/decide/settlement.ts';
import { type Denial, policyLabel } from '../../core/denial/denial.ts';
import { type LimitRule, policyOf } from '../../core/policy/plan.ts';
import type { CallRequest, ModelReview } from '../call/call-request.ts';
import type { Waited } from '../call/waited.ts';
import { forOtherModel, type ModelRequest } from '../http-proxy/editable-call.ts';
import { forOtherBody } from '../http-proxy/header-pass.ts';
import { type ProxiedRequest, withTier } from '../http-proxy/proxied-request.ts';
import type { ProxyContext } from '../http-proxy/proxy-context.ts';
import type { MeteredRequest, ReadRequest } from '../http-proxy/read-request.ts';
import type { UpstreamTarget } from '../upstream/target.ts';

/** A request with its one call, ready to be decided. */
export type ModelAttempt = { readonly read: ReadRequest; readonly metered: MeteredRequest };

/** An attempt with a cheaper model that a budget offers. */
type Offered = ModelAttempt & { readonly offer: ModelOffer; readonly target: UpstreamTarget };

/** `isChanged` is true if the attempt differs from the client's request. */
type Decide = (attempt: ModelAttempt, isChanged: boolean) => void;

type Context = Pick<ProxyContext, 'governor' | 'prices'>;

/**
 * Calls `decide` with the request for the model that applies now. If the decision shows that another model applies,
 * calls `decide` again; the replaced decision is neither recorded nor charged. Afterwards `request` has the target and
 * headers of the last attempt.
 */
export function chooseModel(
  context: Context,
  request: ProxiedRequest,
  own: ModelAttempt,
  decide: Decide,
): void {
  const { endpoint, decoded, facts } = own.read;
  const body = decoded ?? facts.body;
  const { call } = own.metered.request;
  if (endpoint === undefined || body === undefined || call.kind !== 'LLM' || facts.isTiedToModel) {
    decide(own, false);
    return;
  }
  const asked = { model: call.model, target: request.target, endpoint, body };
  new ModelChoice(context, request, { own, asked, decide }).start();
}

type ModelChoiceOptions = {
  readonly own: ModelAttempt;
  readonly asked: ModelRequest;
  readonly decide: Decide;
};

class ModelChoice implements ModelReview {
  change: ModelChange | undefined;
  readonly #context: Context;
  readonly #request: ProxiedRequest;
  readonly #options: ModelChoiceOptions;
  /** The limits that match the original call. */
  #ownRules: readonly LimitRule[] = [];
  #offers: readonly ModelOffer[] = [];
  /** Undefined while the call has its original model. */
  #taken: Offered | undefined;
  #heldMs = 0;

  constructor(context: Context, request: ProxiedRequest, options: ModelChoiceOptions) {
    this.#context = context;
    this.#request = request;
    this.#options = options;
  }

  start(): void {
    const { own, asked } = this.#options;
    const preview = this.#preview(own.metered.request);
    const { chain } = preview;
    // Changing the model must not bypass a rule that forbids the call.
    if (chain !== undefined && (preview.kind !== 'deny' || preview.denial.class !== 'FORBIDDEN')) {
      this.#ownRules = chain.rules;
      this.#offers = offersFor(asked.model, chain.rules, (at) =>
        this.#context.governor.spentPercent(chain, at),
      );
    }
    this.#decide(this.#findDue());
  }

  hasOtherFor(denial: Denial): boolean {
    return this.#find(offersInsteadOf(denial, this.#offers)) !== undefined;
  }

  isReplaced(decision: FinalDecision, { heldMs }: Waited): boolean {
    const next =
      decision.kind === 'allow'
        ? this.#recheck(decision)
        : this.#find(offersInsteadOf(decision.denial, this.#offers));
    if (next === undefined) return false;
    if (decision.kind === 'allow') this.#context.governor.settle(decision.reservation, UNSENT);
    this.#heldMs += heldMs;
    this.#decide(next);
    return true;
  }

  /**
   * Checks the offers again after a grant, in which owners report the spend of budgets that this sidecar did not know.
   */
  #recheck({ chain, cap }: Extract<FinalDecision, { kind: 'allow' }>): Offered | undefined {
    if (this.#offers.every(({ spentPercent }) => spentPercent !== undefined)) return undefined;
    const cost = cap?.cost ?? (this.#taken ?? this.#options.own).metered.request.cost;
    this.#offers = this.#offers.map((offer) => {
      const { id, per } = offer.rule;
      const at = chain.rules.findIndex((rule) => rule.id === id);
      const isOtherBucket = at < 0 || (this.#taken !== undefined && per.includes('model'));
      if (offer.spentPercent !== undefined || isOtherBucket) return offer;
      const granted = cost[chain.chargeAt[at] as number] as number;
      return { ...offer, spentPercent: this.#context.governor.spentPercent(chain, at, granted) };
    });
    return this.#findDue();
  }

  /** Finds the offer that applies now. An offer of a Shadow policy is only recorded, and changes nothing. */
  #findDue(): Offered | undefined {
    const due = this.#offers.filter(isDue);
    const enforced = this.#find(due.filter(({ rule }) => !rule.shadow));
    if (enforced !== undefined || this.#taken !== undefined) return enforced;
    const shadow = this.#find(due.filter(({ rule }) => rule.shadow));
    this.change = shadow && this.#toChange(shadow.offer);
    return undefined;
  }

  #find(offers: readonly ModelOffer[]): Offered | undefined {
    for (const offer of offers) {
      const offered = this.#toAttempt(offer);
      if (offered !== undefined && !this.#isBarred(offered.metered.request)) return offered;
    }
    return undefined;
  }

  /**
   * Undefined unless the offered model can serve the call and is cheaper than the last one. So the attempts always end.
   */
  #toAttempt(offer: ModelOffer): Offered | undefined {
    const { prices } = this.#context;
    const { own, asked } = this.#options;
    const [price, ownPrice, lastPrice] = [
      offer.with,
      asked.model,
      this.#taken?.offer.with ?? asked.model,
    ].map((model) => prices.of(model, { seller: this.#request.upstream.seller }));
    if (!price || !ownPrice || !lastPrice || !isCheaper(price, lastPrice)) return undefined;
    const changed = forOtherModel(asked, this.#request.upstream, offer.with, price.maxOutputTokens);
    if (changed === undefined) return undefined;
    const { target, endpoint, facts, call } = changed;
    const needs = {
      inputTokens: own.metered.request.cost[STRICT + WITH_CACHE_READS.InputTokens] as number,
      leastOutputTokens: facts.output?.least ?? 1,
      tier: withTier(this.#request, call).tier,
    };
    if (!canTake(price, ownPrice, needs)) return undefined;
    const read = { facts, endpoint };
    const metered = this.#request.meter(call, read);
    const request = { ...metered.request, call: { ...metered.request.call, path: target.path } };
    return { offer, target, read, metered: { ...metered, request } };
  }

  /**
   * Whether the call would be forbidden, too large, or denied for a long time by a limit that the original model does
   * not have.
   */
  #isBarred(request: CallRequest): boolean {
    const preview = this.#preview(request);
    if (preview.kind !== 'deny' || preview.denial.class === 'THROTTLED') return false;
    const { class: denyClass, violations } = preview.denial;
    const isNew = violations.some(
      ({ policy, limit }) =>
        !this.#ownRules.some(
          (rule) => rule.limit === limit && policyLabel(policyOf(rule)) === policyLabel(policy),
        ),
    );
    return isNew || denyClass === 'FORBIDDEN' || denyClass === 'TOO_LARGE';
  }

  #preview(request: CallRequest): Preview {
    return this.#context.governor.check({ ...request, callerHash: () => 0 });
  }

  #decide(offered: Offered | undefined): void {
    const { own, decide } = this.#options;
    if (offered !== undefined) {
      this.#taken = offered;
      this.change = this.#toChange(offered.offer);
      this.#request.changeModel(offered.offer.with, offered.target, forOtherBody(this.#request.headers));
    }
    const { read, metered } = offered ?? own;
    const maxHoldMs = Math.max(0, metered.request.maxHoldMs - this.#heldMs);
    const { personWaitMs: wholeMs } = metered.request;
    const personWaitMs = wholeMs && Math.max(0, wholeMs - this.#heldMs);
    const request = { ...metered.request, maxHoldMs, personWaitMs, review: this };
    decide({ read, metered: { ...metered, request } }, offered !== undefined);
  }

  #toChange({ with: to, rule, fromSpentPercent, spentPercent }: ModelOffer): ModelChange {
    return {
      ...{ from: this.#options.asked.model, to, policy: policyLabel(policyOf(rule)), limit: rule.limit },
      ...{ fromSpentPercent, isShadow: rule.shadow },
      ...(spentPercent !== undefined && { spentPercent }),
    };
  }
}
