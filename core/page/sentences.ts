// Human-readable explanations of why an agent is blocked: what happened, then how to unblock it. Only budgets can be
// raised here.

import { type Approval, describeOrigin } from '../approvals/approval.ts';
import { toVisible } from '../approvals/shown-call.ts';
import { UNKNOWN } from '../call/call.ts';
import { shortenIds } from '../call/short-ids.ts';
import type { Reason } from '../denial/denial.ts';
import { type Stop, type StopTarget, TARGET_PARTS } from '../policy/stop-rule.ts';
import { type Allowance, describeAllowance, describeAmount } from './amount-words.ts';
import type { ZonedMoment } from './viewer-context.ts';

/** The context for building a sentence. `isMany` is true if it is about several agents. */
export type SentenceContext = ZonedMoment & { readonly isMany?: boolean };

const ON_PAGE = ' (page)';
const MONTHS = 'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec'.split(' ');

/** The reasons for which a call is denied although its limit may have room. They end without anybody's help. */
const OUTAGES: ReadonlySet<Reason> = new Set<Reason>([
  'OWNER_MISSING',
  'POLICIES_MISSING',
  'STATE_NOT_SAVED',
]);

/** Builds the `by` value that attributes a web UI action to this user. */
export function toPageAuthor(name: string): string {
  return name + ON_PAGE;
}

/** Parses a `by` value into the user's name and whether they used the web UI. */
export function fromAuthor(by: string): { readonly who: string; readonly isPage: boolean } {
  const isPage = by.endsWith(ON_PAGE);
  return { who: isPage ? by.slice(0, -ON_PAGE.length) : by, isPage };
}

/** Formats a time as `14:50` up to the next midnight, and otherwise as `14:50 on 3 Jan`. */
export function describeTime(atMs: number, { wallMs, timeZone }: ZonedMoment): string {
  const zoned = (ms: number) =>
    Temporal.Instant.fromEpochMilliseconds(Math.floor(ms)).toZonedDateTimeISO(timeZone);
  const [at, now] = [zoned(atMs), zoned(wallMs)];
  const clock = at.toPlainTime().toString({ smallestUnit: 'minute' });
  const day = atMs > wallMs ? at.subtract({ minutes: 1 }) : at;
  if ([at, day].some((each) => each.toPlainDate().equals(now.toPlainDate()))) return clock;
  return `${clock} on ${at.day} ${MONTHS[at.month - 1]}${at.year === now.year ? '' : ` ${at.year}`}`;
}

/** Formats a stop's target, such as `agent coder, tool Bash` or `everything`. */
export function describeTarget(target: StopTarget): string {
  const parts = TARGET_PARTS.filter((part) => target[part] !== undefined);
  const named = parts.length > 1 ? parts.filter((part) => part !== 'namespace') : parts;
  if (named.join() === 'agent') return target.agent ?? '';
  return named.map((part) => `${part} ${target[part]}`).join(', ') || 'everything';
}

/**
 * The sentence for a denial that blocks an agent. `cause` comes from `describeCause`, and `untilMs` is Infinity if
 * waiting does not help.
 */
export function toDeniedSentence(
  denial: { readonly reason: Reason; readonly cause: string; readonly untilMs: number },
  limit: Allowance | undefined,
  context: SentenceContext,
): string {
  const { reason, untilMs, cause } = denial;
  if (OUTAGES.has(reason)) return `${cause} Flyball retries automatically.`;
  if (reason === 'APPROVAL_UNAVAILABLE') return `${cause} The next call will request approval again.`;
  const at = Number.isFinite(untilMs) ? describeTime(untilMs, context) : undefined;
  if (reason === 'LIMIT_IS_ZERO') return `${cause} That lasts until the policy changes.`;
  if (limit === undefined)
    return at === undefined ? cause : `${cause} The next call can be allowed at ${at}.`;
  return toLimitSentence(reason, limit, at, context);
}

function toLimitSentence(
  reason: Reason,
  limit: Allowance,
  at: string | undefined,
  context: SentenceContext,
): string {
  const { it, its, verb } = wordsFor(context);
  if (reason === 'BUDGET_EXHAUSTED')
    return `${toUsedUp(limit, context)} ${it} ${verb} ${at ? `at ${at}, or immediately ` : ''}if you top up the budget.`;
  const next = at === undefined ? '' : ` The next call can be allowed at ${at}.`;
  if (reason === 'PACE_EXCEEDED')
    return `${capital(its)} spending is ahead of the pace for a budget of ${describeAllowance(limit)}.${next}`;
  if (limit.windowSeconds === 0 || limit.period)
    return `Running calls have reserved the rest of the limit of ${describeAllowance(limit)}. ${it} ${verb} when one of those calls ends.`;
  return toUsedUp(limit, context) + next;
}

/** The sentence for an open approval request. It never contains the arguments of a tool call. */
export function toApprovalSentence(
  request: Pick<Approval, 'what' | 'user' | 'budget' | 'pod' | 'workload' | 'isWaiting' | 'isDeferred'>,
  limit: Allowance | undefined,
  context: SentenceContext,
): string {
  const { what, user, budget, isWaiting } = request;
  const gone = isWaiting === false ? 'stopped waiting' : 'may have timed out';
  if (budget === undefined) {
    const call = toVisible(user === UNKNOWN ? what : `${what} for user ${shortenIds(user)}`);
    if (request.isDeferred) return `The agent wants to call ${call}, and can do so once if you allow it.`;
    return `The agent${describeOrigin(request)} wants to call ${call}. Its run ${isWaiting ? 'is waiting for approval' : gone}.`;
  }
  const [held, ended] = context.isMany
    ? [
        'Their runs are waiting, and will continue where they left off',
        `Their runs ${gone}; their next calls will be allowed`,
      ]
    : [
        'Its run is waiting, and will continue where it left off',
        `Its run ${gone}; its next call will be allowed`,
      ];
  const waits = isWaiting ? held : ended;
  return `${limit ? toUsedUp(limit, context) : 'A budget is exhausted.'} ${waits} if you top up the budget.`;
}

/** Builds the sentence that explains a stop. `isWhole` is true if the stop blocks all calls of the agents described. */
export function toStoppedSentence(
  stop: Stop & { readonly atMs?: number },
  isWhole: boolean,
  context: SentenceContext,
): string {
  const { by, untilMs, target, reason, atMs } = stop;
  const { it, them, verb } = isWhole ? wordsFor(context) : { ...wordsFor({}), them: describeTarget(target) };
  const at = Number.isFinite(untilMs) ? describeTime(untilMs, context) : undefined;
  const why = reason === '' ? '' : `: ${reason.replace(/\.$/, '')}`;
  if (typeof by !== 'string')
    return `The policy ${by.name} has stopped ${them}${why}. ${it} ${verb} ${at ? `at ${at}, or ` : ''}when the policy changes.`;
  const resume = isWhole ? them : 'it';
  const end = at ? `at ${at}, or immediately if you resume ${resume}` : `when a user resumes ${resume}`;
  if (target.runaway !== undefined && reason !== '') return `${reason}. ${it} ${verb} ${end}.`;
  const when = atMs === undefined ? '' : ` at ${describeTime(atMs, context)}`;
  return `${fromAuthor(by).who} stopped ${them}${when}${at ? '' : ' with no end time'}${why}. ${it} ${verb} ${end}.`;
}

function toUsedUp(limit: Allowance, context: SentenceContext): string {
  const parts = limit.per.filter((part) => part !== 'tenant');
  const isOwn = parts.join() === 'agent';
  const each = isOwn || parts.length === 0 ? '' : `, for each ${parts.join(' and ')}`;
  const rest = describeRest(limit, context.isMany === true && parts.length > 0);
  if (rest !== undefined) return `The next call would exceed ${rest} of ${describeAllowance(limit)}${each}.`;
  if (!isOwn) return `The limit of ${describeAllowance(limit)}${each && `${each},`} is exhausted.`;
  const verb = limit.unit === 'USD' && limit.period ? 'has spent' : 'has used';
  return `${context.isMany ? 'Each agent' : 'The agent'} ${verb} its ${describeAllowance(limit)}.`;
}

/**
 * Describes the remaining budget, or returns undefined if it is exhausted. `differs` is true if the agents described
 * have different remaining amounts.
 */
function describeRest(
  { unit, period, quota, used = quota }: Allowance,
  differs: boolean,
): string | undefined {
  if (!period || used >= quota) return undefined;
  return differs ? 'the remainder' : `the remaining ${describeAmount(unit, quota - used)}`;
}

function wordsFor({ isMany }: Pick<SentenceContext, 'isMany'>) {
  return isMany
    ? { it: 'They', its: 'their', them: 'them', verb: 'continue' }
    : { it: 'It', its: 'its', them: 'it', verb: 'continues' };
}

function capital(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}
