// Records a denial. Every denied call passes through here, and its front end then renders it in its own protocol.

import type { BudgetNote } from '../../core/budget-notes/budget-note.ts';
import type { Call } from '../../core/call/call.ts';
import { LEAST_AMOUNT } from '../../core/call/least-cost.ts';
import { METERED_UNITS } from '../../core/call/unit.ts';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { withPolicyMessage } from '../../core/denial/policy-message.ts';
import { countedViolations } from '../../core/denial/violation.ts';
import { GUESS_FIX } from '../../core/prices/guess-words.ts';
import type { CallContext } from './call-context.ts';
import { NO_WAIT, type Waited } from './waited.ts';

/** A call and why it is denied. Omit the optional fields for a call that never reached a decision. */
export type DenialToRecord = {
  readonly call: Call;
  readonly denial: Denial;
  readonly waited?: Waited;
  /** The time taken to decide, in milliseconds. See `DecidedCall.decidingMs`. */
  readonly decidingMs?: number;
  readonly modelChange?: ModelChange | undefined;
  readonly budgetNote?: BudgetNote | undefined;
};

/** The denial and decision id returned to the caller. */
export type RecordedDenial = { readonly denial: Denial; readonly decisionId: string };

type DenyContext = Pick<
  CallContext,
  'governor' | 'observer' | 'nextDecisionId' | 'remedyOf' | 'hasStartedJobs'
>;

const UNCHARGED = { charged: undefined, shadow: undefined };

/** Reports a denial to the observer. The call was not charged. */
export function deny(
  { governor, observer, nextDecisionId, remedyOf, hasStartedJobs }: DenyContext,
  { call, denial, waited = NO_WAIT, decidingMs = 0, modelChange, budgetNote }: DenialToRecord,
): RecordedDenial {
  const id = nextDecisionId();
  const { revision, messages } = governor.active.policies;
  observer.decided({ id, call, revision, denial, waited, decidingMs, modelChange, budgetNote, ...UNCHARGED });
  const remedy = remedyOf?.(denial, call);
  const priced = withUndeclaredCostNote(withGuessedPriceNote(denial, call), call);
  const noted = hasStartedJobs?.() ? withOpenJobsNote(priced) : priced;
  const advised = remedy === undefined ? noted : { ...noted, remedy };
  return { denial: withPolicyMessage(advised, messages), decisionId: id };
}

/** Adds the way out to a denial by a budget that may be charged the maximum cost of open jobs. */
function withOpenJobsNote(denial: Denial): Denial {
  const [binding] = countedViolations(denial);
  const isOverBudget = binding?.period !== undefined && METERED_UNITS.has(binding.unit);
  if (!isOverBudget || denial.class === 'FORBIDDEN' || denial.class === 'TOO_LARGE') return denial;
  const note =
    'Fetch the results of your background responses and batches: until then, each counts with its maximum cost.';
  return { ...denial, detail: `${denial.detail} ${note}`.trimStart() };
}

/** Adds the way out to the denial of a call that has declared no cost. See sidecar/steps/undeclared-costs.ts. */
function withUndeclaredCostNote(denial: Denial, { kind }: Call): Denial {
  const [binding] = countedViolations(denial);
  if (kind === 'LLM' || binding?.unit !== 'USD' || binding.requested !== LEAST_AMOUNT) return denial;
  return {
    ...denial,
    detail: `The call may cost money. If it is free, declare a cost of 0. ${denial.detail}`.trimEnd(),
  };
}

/** Adds a note to the denial if the requested dollar amount is based on a guessed price. */
function withGuessedPriceNote(denial: Denial, call: Call): Denial {
  if (!call.isPriceGuessed || countedViolations(denial)[0]?.unit !== 'USD') return denial;
  return { ...denial, detail: `The price of this call is a guess: ${GUESS_FIX}. ${denial.detail}`.trimEnd() };
}
