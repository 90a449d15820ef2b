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
import type { Preview } from '../../core/decide/decision.ts';
import { type Denial, policyLabel } from '../../core/denial/denial.ts';
import { memberIdOf } from '../../core/key/member-rules.ts';
import { type LimitRule, policyOf } from '../../core/policy/plan.ts';
import type {
  AdmissionStep,
  EditableModelCall,
  ModelVariant,
  Objection,
  PendingCall,
} from '../call/admission-step.ts';
import type { CallRequest } from '../call/call-request.ts';
import type { Governor } from '../call/governor.ts';

/** A variant of the call that uses a cheaper model offered by a budget. */
type OfferedVariant = ModelVariant & { readonly offer: ModelOffer };

export function cheaperModels(governor: Governor): AdmissionStep {
  return {
    begin: (admission) => {
      if (!governor.active.policies.hasCheaperModels || admission.content.model === undefined)
        return undefined;
      let choice: ModelChoice | undefined;
      const judge = (): Objection | undefined => {
        const { calls, content } = admission;
        const [call] = calls;
        if (call === choice?.call) return choice?.isOutdated() ? { kind: 'rewritten' } : undefined;
        const mayChange = call?.request.call.kind === 'LLM' && calls.length === 1;
        choice = mayChange && content.model ? new ModelChoice(governor, call, content.model) : undefined;
        return choice?.start();
      };
      const decided = (): void => {
        choice = undefined;
      };
      return {
        judge,
        decided,
        confirm: () => choice?.afterGrant(),
        review: ({ denial }) => choice?.switchAfterDenial(denial),
      };
    },
  };
}

class ModelChoice {
  readonly call: PendingCall;
  readonly #governor: Governor;
  readonly #model: EditableModelCall;
  /** The client's original call. */
  readonly #own: CallRequest;
  /** The limits that match the original call. */
  #ownRules: readonly LimitRule[] = [];
  #offers: readonly ModelOffer[] = [];
  /** The accepted offer; undefined while the call uses its original model. */
  #accepted: ModelOffer | undefined;
  /** The policy generation and the call's wait time when the model choice was last checked. */
  #checkedAt: string;

  constructor(governor: Governor, call: PendingCall, model: EditableModelCall) {
    this.call = call;
    this.#governor = governor;
    this.#model = model;
    this.#own = call.request;
    this.#checkedAt = this.#stateKey;
  }

  get #stateKey(): string {
    return `${this.#governor.active.policies.generation} ${this.call.waited.heldMs}`;
  }

  start(): Objection | undefined {
    return this.#accept(this.#findFirst());
  }

  /**
   * Whether the call would get a different model if it arrived now. This is checked once after each wait or policy
   * change.
   */
  isOutdated(): boolean {
    if (this.#checkedAt === this.#stateKey) return false;
    this.#checkedAt = this.#stateKey;
    const fresh = new ModelChoice(this.#governor, { ...this.call, request: this.#own }, this.#model);
    const due = fresh.#findFirst();
    if (due?.offer.with === this.#accepted?.with) return false;
    if (this.#accepted === undefined || isForbidden(this.#governor.check(this.call.request))) return true;
    if (fresh.#offers.some(({ spentPercent }) => spentPercent === undefined)) return false;
    // If the model was chosen because of a denial, keep it for as long as that denial would still occur.
    const preview = this.#governor.check(due?.request ?? this.#own);
    return preview.kind !== 'deny' || offersInsteadOf(preview.denial, fresh.#offers).length === 0;
  }

  #findFirst(): OfferedVariant | undefined {
    const preview = this.#governor.check(this.#own);
    const { chain } = preview;
    // Changing the model must not bypass a rule that forbids the call.
    if (chain === undefined || isForbidden(preview)) return undefined;
    this.#ownRules = chain.rules;
    this.#offers = offersFor(this.#own.call.model, chain.rules, (at) =>
      this.#governor.views.spentPercent(chain, at),
    );
    return this.#findDue();
  }

  switchAfterDenial(denial: Denial): Objection | undefined {
    return this.#accept(this.#find(offersInsteadOf(denial, this.#offers)));
  }

  /**
   * Checks the offers again after a grant, because owners report budget spending that this sidecar did not know about.
   */
  afterGrant(): Objection | undefined {
    const [own] = this.call.reservations;
    if (own === undefined || this.#offers.every(({ spentPercent }) => spentPercent !== undefined))
      return undefined;
    const { chain, cap } = own.decision;
    const cost = cap?.cost ?? own.request.cost;
    this.#offers = this.#offers.map((offer) => {
      const { per } = offer.rule;
      const at = chain.rules.findIndex((rule) => memberIdOf(rule) === memberIdOf(offer.rule));
      const isOtherBucket = at < 0 || (this.#accepted !== undefined && per.includes('model'));
      if (offer.spentPercent !== undefined || isOtherBucket) return offer;
      const granted = cost[chain.chargeAt[at] as number] as number;
      return { ...offer, spentPercent: this.#governor.views.spentPercent(chain, at, granted) };
    });
    return this.#accept(this.#findDue());
  }

  /** Finds the offer that applies now. An offer of a Shadow policy is only recorded, and changes nothing. */
  #findDue(): OfferedVariant | undefined {
    const due = this.#offers.filter(isDue);
    const enforced = this.#find(due.filter(({ rule }) => !rule.shadow));
    if (enforced !== undefined || this.#accepted !== undefined) return enforced;
    const shadow = this.#find(due.filter(({ rule }) => rule.shadow));
    this.call.modelChange = shadow && this.#toChange(shadow.offer);
    return undefined;
  }

  #find(offers: readonly ModelOffer[]): OfferedVariant | undefined {
    for (const offer of offers) {
      const variant = this.#toVariant(offer);
      if (variant !== undefined && !this.#isBlocked(variant.request)) return { ...variant, offer };
    }
    return undefined;
  }

  /**
   * Returns the call rewritten for the offered model. Returns undefined if that model cannot serve the call, or is not
   * cheaper than the previous model. Requiring a lower price guarantees that the search terminates.
   */
  #toVariant(offer: ModelOffer): ModelVariant | undefined {
    const { call, cost } = this.#own;
    const models = [offer.with, call.model, this.#accepted?.with ?? call.model];
    const [price, ownPrice, lastPrice] = models.map((model) => this.#model.priceOf(model));
    if (!price || !ownPrice || !lastPrice || !isCheaper(price, lastPrice)) return undefined;
    const variant = this.#model.withModel(call.model, offer.with, price.maxOutputTokens);
    const inputTokens = cost[STRICT + WITH_CACHE_READS.InputTokens] as number;
    return variant && canTake(price, ownPrice, { ...variant, inputTokens }) ? variant : undefined;
  }

  /**
   * Whether the call would be blocked on the new model. It is blocked if it is forbidden, too large, or denied for a
   * long time by a limit that does not apply to the original model.
   */
  #isBlocked(request: CallRequest): boolean {
    const preview = this.#governor.check(request);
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

  #accept(offered: OfferedVariant | undefined): Objection | undefined {
    if (offered === undefined) return undefined;
    offered.select();
    this.#accepted = offered.offer;
    // A retry repeats the client's original request.
    this.call.request = { ...offered.request, toRepeatable: this.#own.toRepeatable };
    this.call.modelChange = this.#toChange(offered.offer);
    return { kind: 'changed' };
  }

  #toChange({ with: to, rule, fromSpentPercent, spentPercent }: ModelOffer): ModelChange {
    return {
      from: this.#own.call.model,
      to,
      policy: policyLabel(policyOf(rule)),
      limit: rule.limit,
      fromSpentPercent,
      isShadow: rule.shadow,
      ...(spentPercent !== undefined && { spentPercent }),
    };
  }
}

function isForbidden(preview: Preview): boolean {
  return preview.kind === 'deny' && preview.denial.class === 'FORBIDDEN';
}
