// Builds the text of a denial, for people and models. It states what happened, whether the call ran, and what to do
// next. The only caller-supplied text that it may contain is a sanitized model name, or a list claim member, which
// the identity provider has signed.
//
// Frameworks act on this text. LangChain.js waits when it sees "Please try again in 3.2s", and gives up when it sees
// "billing" or "quota exhausted". LangGraph appends "Please fix your mistakes.". Others react to "retry" or "timed out".
// docs/reference/compatibility.md lists the parts that never change.

import { toDollars } from '../call/dollars.ts';
import { ESTIMATED_UNITS, UNIT_TABLE, type Unit } from '../call/unit.ts';
import { periodWords } from '../common/calendar.ts';
import { CAP_POLICY } from '../common/cap-names.ts';
import { toBoundedInteger, toTenths, toWords } from './amount.ts';
import { isCapacityReason } from './capacity.ts';
import type { Denial, DenyClass, Reason, Violation, WaitCauses } from './denial.ts';
import { executedOf, REASON_RULES } from './deny-class.ts';
import { fitDenial } from './fit-denial.ts';
import { announcedWait } from './retry-after.ts';
import { burstOf, countedViolations, limitName, maxPerCallOf, PAUSED, SHRUNK } from './violation.ts';

/** The sentence that follows the cause if the call reached no upstream. */
export const NOT_EXECUTED = 'The call was not executed.';
const MAY_BE_EXECUTED = 'The upstream may have executed the call.';
const PACE =
  'This budget is paced: it is released gradually over its period, so more will be available later.';
const LOWERED =
  'This limit is currently lowered, because the upstream is slow, failing or near its own limit.';

/** Maximum number of limits listed in a message. */
const MAX_NAMED = 3;

/** Words that make agent frameworks stop retrying. A name that contains one is omitted from retryable denials. */
const STOP_WORDS = /billing|quota|credit|reset at/i;

/**
 * Returns the denial message as one line: the policy's own message, or else Flyball's. The latter is printable ASCII as
 * long as the names and the detail are.
 *
 * THROTTLED and UNAVAILABLE messages end in `Please try again in <seconds>s.`. The wait is rounded up to a tenth of a
 * second, so a client that follows the text waits long enough. No other class uses the words "try again".
 */
export function toMessage(denial: Denial): string {
  if (denial.message !== undefined) return denial.message;
  const executed = executedOf(denial) === false ? NOT_EXECUTED : MAY_BE_EXECUTED;
  return withRemedy(`${toCause(denial)} ${executed} ${adviceOf(denial)}`, denial);
}

/** The cause and the advice, for a request about a task. "Not executed" could be mistaken for the task's outcome. */
export function toTaskMessage(denial: Denial): string {
  return denial.message ?? `${toCause(denial)} ${adviceOf(denial)}`;
}

/** Appends the denial's remedy, if it has one. A retryable denial gets none, because it must end with its wait. */
export function withRemedy(text: string, { class: denyClass, remedy }: Denial): string {
  return remedy === undefined || denyClass === 'THROTTLED' || denyClass === 'UNAVAILABLE'
    ? text
    : `${text} ${remedy}`;
}

/**
 * Returns the denial message in at most `maxLength` characters, for clients that drop longer messages. It first omits
 * the explanations and the detailed advice, and then truncates names.
 */
export function toShortMessage(denial: Denial, maxLength: number): string {
  const whole = toMessage(denial);
  if (whole.length <= maxLength) return whole;
  if (denial.message !== undefined)
    return `${whole.slice(0, maxLength - 3).replace(/\p{Surrogate}$/u, '')}...`;
  const executed = executedOf(denial) === false ? NOT_EXECUTED : MAY_BE_EXECUTED;
  const ending = ` ${executed} ${adviceOf(denial).replace(/: .*/, '.')}`;
  const room = maxLength - ending.length;
  const toFirstCause = (fitted: Denial): string => {
    const [binding] = countedViolations(fitted);
    return binding === undefined ? toPlainCause(fitted) : toLimitCause(fitted.class, binding);
  };
  const cause = fitDenial(denial, toFirstCause, ({ length }) => length <= room);
  return (cause.length <= room ? cause : `${cause.slice(0, room - 3)}...`) + ending;
}

/** The opening sentences of a denial message, which state its cause. */
export function toCause(denial: Denial): string {
  const [binding, ...others] = countedViolations(denial).slice(0, MAX_NAMED);
  if (binding === undefined) return toPlainCause(denial);
  const sentences = [...(denial.lead ? [denial.lead] : []), toLimitCause(denial.class, binding)];
  const members = toMemberWords(denial.class, binding);
  if (members !== '') sentences.push(`This is the limit${members}.`);
  if (denial.reason === 'PACE_EXCEEDED') sentences.push(PACE);
  if (denial.class !== 'TOO_LARGE' && denial.class !== 'FORBIDDEN')
    sentences.push(...explainNumbers({ ...binding, burst: burstOf(binding) }));
  if (denial.detail !== '' && !STOP_WORDS.test(denial.detail)) sentences.push(toSentence(denial.detail));
  if (denial.waitMs > 0) sentences.push(...others.map((other) => toOtherCause(denial.class, other)));
  return sentences.join(' ');
}

/** The amounts of an exceeded limit, taken from a denial or from its decision log entry. */
export type ShortLimit = Pick<Violation, 'limit' | 'unit' | 'quota' | 'remaining' | 'requested'> &
  WaitCauses & { readonly burst?: number | undefined };

/**
 * Explains causes of the denial that are not evident from the limit and its remaining and requested amounts. Returns
 * one sentence per cause. `flyball explain` prints the same sentences.
 */
export function explainNumbers(short: ShortLimit): string[] {
  const {
    limit,
    unit,
    quota,
    remaining,
    requested,
    burst,
    ahead = 0,
    debt = 0,
    reserved = 0,
    extra = 0,
  } = short;
  if (limit.endsWith(PAUSED)) return [];
  const isShort = remaining < requested;
  const amount = (steps: number): string =>
    unit === 'USD' ? toDollars(toBoundedInteger(steps)) : toWords(unit, steps);
  const sentences: readonly (readonly [applies: boolean, text: string])[] = [
    [limit.endsWith(SHRUNK), LOWERED],
    [burst !== undefined, `Its burst allows at most ${amount(burst ?? 0)} at once.`],
    [extra > 0, `Top-ups have raised the limit to ${amount(quota + extra)}.`],
    [debt > 0, `Earlier calls left a debt of ${amount(debt)}, which is repaid first.`],
    [isShort && reserved > 0, `Running calls have reserved ${amount(reserved)}, and may use less.`],
    [
      isShort && remaining > 0 && ESTIMATED_UNITS.has(unit),
      'The requested amount is an estimate; actual usage may be lower.',
    ],
    [ahead > 0, `${toAheadWords(ahead)}.`],
  ];
  return sentences.filter(([applies]) => applies).map(([, text]) => text);
}

/** Names what an adaptive limit with these key parts has paused, so that an agent knows whether a fallback can help. */
export function toPauseWords(per: readonly string[]): string {
  const part = per.find((each) => each === 'model' || each === 'tool');
  return `the upstream is failing or has asked for a pause, so calls to ${part ? `this ${part}` : 'it'} are paused`;
}

/** Describes an additional limit that blocks the call, which may determine the announced wait. */
function toOtherCause(denyClass: DenyClass, violation: Violation): string {
  const { limit, remaining, requested, ahead = 0, policy } = violation;
  const name = limitName(policy.name, limit);
  const named = denyClass === 'THROTTLED' && STOP_WORDS.test(name) ? 'another limit' : name;
  if (limit.endsWith(PAUSED)) return `Under ${named}, ${toPauseWords(violation.per)}.`;
  const subject = `${named} (${toRateWords(violation)})${toMemberWords(denyClass, violation)}`;
  if (ahead === 0) return `The call would also exceed ${subject}.`;
  return `${toAheadWords(ahead)} under ${subject}${remaining < requested ? ', which the call would also exceed' : ''}.`;
}

/**
 * Returns a phrase such as ` for claim:groups "team-a"` if the call has several buckets under the limit. Otherwise
 * returns an empty string.
 */
function toMemberWords(denyClass: DenyClass, { members = {} }: Violation): string {
  const words = Object.entries(members)
    .map(([part, member]) => `${part} ${JSON.stringify(member)}`)
    .join(' and ');
  if (words === '' || (denyClass === 'THROTTLED' && STOP_WORDS.test(words))) return '';
  // Escape the value, because some protocols send the message in a header.
  const escaped = words.replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  return ` for ${escaped}`;
}

function toAheadWords(ahead: number): string {
  return `${ahead === 1 ? '1 other call is' : `${toBoundedInteger(ahead)} other calls are`} ahead of this one`;
}

/** Describes the cause of a denial in cases where no limit ran out of capacity. */
function toPlainCause(denial: Denial): string {
  // Agents parse retry messages, and the detail is produced by other code. Retry messages may therefore include only
  // the details that are vetted here.
  const isChecked =
    (isCapacityReason(denial.reason) ||
      denial.reason === 'PROVIDER_REFUSES' ||
      denial.reason === 'LOOPING' ||
      denial.reason === 'PLAN_CEILING_REACHED' ||
      denial.reason === 'APPROVAL_PENDING') &&
    !STOP_WORDS.test(denial.detail);
  if (denial.class === 'THROTTLED' && !isChecked) return 'Rate limit reached.';
  return toSentence(denial.detail === '' ? REASON_RULES[denial.reason].meaning : denial.detail);
}

function toLimitCause(denyClass: DenyClass, violation: Violation): string {
  const { unit } = violation;
  const name = limitName(violation.policy.name, violation.limit);
  const requestedText = `requested ${unit === 'ArgumentSum' ? 'more' : toWords(unit, Math.ceil(violation.requested))}`;
  // For a pause, the amounts are internal millisecond counts rather than values from a policy.
  const isPause = violation.limit.endsWith(PAUSED);
  const rate = isPause ? '' : ` (${toRateWords(violation)})`;
  const subject = name + rate;
  const numbers = isPause
    ? toPauseWords(violation.per)
    : `limit ${toWords(unit, violation.quota)}, left ${toWords(unit, violation.remaining)}, ${requestedText}`;
  switch (denyClass) {
    case 'THROTTLED':
      return `Rate limit reached for ${STOP_WORDS.test(name) ? `this call${rate}` : subject}: ${numbers}.`;
    case 'EXHAUSTED':
      return `Budget used up for ${subject}: ${numbers}.`;
    case 'TOO_LARGE':
      return `The call is too large for ${subject}: at most ${toWords(unit, maxPerCallOf(violation))} fit in one call, ${requestedText}.`;
    case 'FORBIDDEN':
      return `The call is not allowed by ${subject}: its limit is ${toWords(unit, violation.quota)}.`;
    default:
      return `Limit reached for ${subject}: ${numbers}.`;
  }
}

/**
 * Describes what a limit counts, such as `output tokens per 60 s` or, for a budget, `dollars per month`. Returns only
 * the unit if the limit has no window or period.
 */
function toRateWords({ unit, windowSeconds, period }: Violation): string {
  const seconds = toBoundedInteger(windowSeconds);
  const { words } = UNIT_TABLE[unit].label;
  if (period !== undefined) return `${words} ${periodWords(period)}`;
  return seconds === 0 ? words : `${words} per ${seconds} s`;
}

function adviceOf(denial: Denial): string {
  switch (denial.class) {
    case 'THROTTLED':
    case 'UNAVAILABLE':
      return `Please try again in ${toTenths(announcedWait(denial)?.ms ?? 1)}s.`;
    case 'DEFERRED': {
      const wait = `It fits again in ${toLongWait(announcedWait(denial)?.seconds ?? 1)}`;
      return denial.remedy === undefined
        ? `${wait}: do not repeat the call before then. Continue with other work, or stop and report the delay.`
        : `${wait}.`;
    }
    case 'EXHAUSTED':
      return denial.remedy === undefined
        ? `Waiting does not help: stop, report the problem, and ask ${ownerOf(denial)} to raise the limit.`
        : 'Waiting does not help.';
    case 'TOO_LARGE':
      return toReduceAdvice(countedViolations(denial)[0]);
    case 'FORBIDDEN':
      return forbiddenAdvice(denial);
    case 'INVALID':
      return 'Correct the request before sending it again.';
    case 'UNAUTHENTICATED':
      return 'Repeating it does not help: correct the identity first.';
    case 'UPSTREAM_FAILED':
      return upstreamAdvice(denial.reason);
  }
}

function forbiddenAdvice(denial: Denial): string {
  if (denial.reason === 'STOPPED' || denial.reason === 'INTERRUPTED')
    return 'Do not repeat it while the stop is active: report the stop.';
  if (denial.isUnconfirmed) return 'Make it shorter, or repeat it once the control plane is available again.';
  if (denial.reason === 'BUDGET_OVERRUN')
    return `Do not repeat it unchanged: make it shorter, or ask ${ownerOf(denial)} to raise the budget.`;
  if (denial.reason === 'COST_NOT_BOUNDED') return 'Do not repeat it unchanged.';
  if (denial.reason === 'CALL_NOT_READABLE')
    return `Do not repeat it unchanged: change it, or ask ${ownerOf(denial)} to allow it.`;
  // No policy can allow these.
  if (
    ['APPROVAL_USED', 'ROUTE_NOT_ALLOWED', 'OBJECT_NOT_OWNED', 'ACCOUNT_NOT_ALLOWED'].includes(denial.reason)
  )
    return 'Do not repeat it.';
  return denial.remedy === undefined
    ? `Do not repeat it: continue without it, or ask ${ownerOf(denial)} to allow it.`
    : 'Do not repeat it.';
}

function upstreamAdvice(reason: Reason): string {
  return executedOf({ reason }) === false
    ? 'It is safe to repeat the call.'
    : 'Repeat the call only if it is safe to run twice.';
}

function toReduceAdvice(binding: Violation | undefined): string {
  if (binding === undefined) return 'Waiting does not help: send a smaller request.';
  const { unit } = binding;
  const most = maxPerCallOf(binding);
  if (unit === 'ArgumentSum')
    return `Waiting does not help: the argument must be at most ${toWords(unit, most)}.`;
  const hint = REDUCE_HINTS[unit]?.(String(most)) ?? '';
  return `Waiting does not help: reduce the call to at most ${toWords(unit, most)} ${UNIT_TABLE[unit].label.words}${hint}.`;
}

/** Hints for making a call smaller, by unit. Units that the caller cannot reduce have no entry. */
const REDUCE_HINTS: Readonly<Partial<Record<Unit, (most: string) => string>>> = {
  InputTokens: () => ' by shortening the input',
  OutputTokens: (most) => `, for example by setting max_tokens to ${most} or less`,
  TotalTokens: () => ' by shortening the input or lowering max_tokens',
  USD: () => ' by shortening the input, lowering max_tokens or using a cheaper model',
};

function ownerOf({ violations: [violation], policy = violation?.policy }: Denial): string {
  if (policy?.name === CAP_POLICY) return "the gateway's administrator";
  return policy === undefined ? 'the owner of the policy' : `the owner of policy ${policy.name}`;
}

/** Formats a wait as `75 s`. Waits of two minutes or more also show a larger unit, rounded up: `7200 s (2 h)`. */
function toLongWait(seconds: number): string {
  if (seconds < 120) return `${seconds} s`;
  const [size, name] = seconds < 7200 ? [60, 'min'] : seconds < 172_800 ? [3600, 'h'] : [86_400, 'days'];
  return `${seconds} s (${Math.ceil((seconds / size) * 10) / 10} ${name})`;
}

/** Ends the text with a period, unless it already ends like a sentence. */
export function toSentence(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`;
}
