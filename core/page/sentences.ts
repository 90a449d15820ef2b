// Human-readable explanations of why an agent is blocked: what happened, then how to unblock it. Only budgets can be
// raised here.

import { type Approval, describeOrigin } from '../approvals/approval.ts';
import { toVisible } from '../approvals/shown-call.ts';
import { UNKNOWN } from '../call/call.ts';
import { shortenIds } from '../call/short-ids.ts';
import { limitLabel, type Reason } from '../denial/denial.ts';
import { type Stop, type StopTarget, TARGET_PARTS } from '../policy/stop-rule.ts';
import { describeAllowance, describeAmount } from './amount-words.ts';
import type { BlockCause } from './causes.ts';
import type { LimitRow } from './page-api.ts';
import { type ShownLimit, toSteps } from './shown-limits.ts';
import type { ZonedMoment } from './viewer-context.ts';

/** The context for building a sentence. `isMany` is true if it is about several agents. */
export type SentenceContext = ZonedMoment & { readonly isMany?: boolean };

type LimitCause = Extract<BlockCause, { readonly kind: 'limit' }>;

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

/** The sentence for a denial that no listed limit shows. `cause` comes from `describeCause`. */
export function toFaultSentence(
  { reason, untilMs, cause }: { readonly reason: Reason; readonly cause: string; readonly untilMs: number },
  context: ZonedMoment,
): string {
  if (OUTAGES.has(reason)) return `${cause} Flyball retries automatically.`;
  if (reason === 'APPROVAL_UNAVAILABLE') return `${cause} The next call will request approval again.`;
  return `${cause} The next call can be allowed at ${describeTime(untilMs, context)}.`;
}

/** The sentence for a limit that denies calls: which limit, which calls, until when, and what helps. */
export function toLimitSentence(cause: LimitCause, context: SentenceContext): string {
  const { limit, covers, others, untilMs, hasOneKey } = cause;
  const [row, rest] = [toDisclosed(limit), others.map(toDisclosed)];
  const { isPaced = false, needsApproval } = limit.view.shortage ?? {};
  const agents = context.isMany ? 'These agents continue' : 'The agent continues';
  const at = Number.isFinite(untilMs) ? `at ${describeTime(untilMs, context)}` : '';
  const topUp = `if you top up ${hasOneKey ? describeTopUps([row, ...rest]) : 'the budgets'}`;
  return [
    `The limit ${nameOf(row)} ${describeLimitState(row, isPaced, covers, context)}.`,
    rest.length > 0 && `Calls are also denied by ${rest.map(nameOf).join(' and ')}.`,
    covers !== undefined && `It denies only ${covers}.`,
    `${covers === undefined ? agents : 'Those calls continue'} ${describeEnd(row, at, topUp)}.`,
    needsApproval && 'The next call will request approval.',
  ]
    .filter(Boolean)
    .join(' ');
}

/** A viewer who may not see a limit learns only what the denials of its agents say. */
function toDisclosed({ row, view, isVisible }: ShownLimit): LimitRow {
  const quota = toSteps(row.unit, view.quota);
  return isVisible ? row : { ...row, quota, used: quota, topUp: null };
}

function describeTopUps(rows: readonly LimitRow[]): string {
  const toText = ({ unit, topUp }: LimitRow): string =>
    topUp ? ` by at least ${describeAmount(unit, topUp)}` : '';
  return rows
    .filter(({ period }) => period !== null)
    .map((row) => (rows.length === 1 ? 'the budget' : nameOf(row)) + toText(row))
    .join(' and ');
}

function describeLimitState(
  row: LimitRow,
  isPaced: boolean,
  covers: string | undefined,
  context: SentenceContext,
) {
  if (row.quota === 0) return 'is 0';
  const parts = row.per.filter((part) => part !== 'tenant');
  const allowance = `(${describeAllowance(row)}${parts.length === 0 ? '' : `, for each ${parts.join(' and ')}`})`;
  if (isPaced) return `${allowance} is being spent ahead of its pace`;
  if (context.isMany === true && parts.length > 0) return `${allowance} has no room for their next calls`;
  if (row.period === null || row.used >= row.quota) return `${allowance} is used up`;
  const rest = describeAmount(row.unit, row.quota - row.used);
  return `${allowance} ${covers === undefined ? `is too low for the next call, with ${rest} left` : `has ${rest} left`}`;
}

function describeEnd({ quota, period }: LimitRow, at: string, topUp: string): string {
  if (quota === 0) return 'when the policy changes';
  if (period === null) return at || 'when a running call ends';
  return at === '' ? topUp : `${at}, or immediately ${topUp}`;
}

function nameOf(row: LimitRow): string {
  return limitLabel(row.policy, row.name) + (row.file === undefined ? '' : ` in ${row.file}`);
}

/** The sentence for an open approval request. It never contains the arguments of a tool call. */
export function toApprovalSentence(
  request: Pick<Approval, 'what' | 'user' | 'budget' | 'pod' | 'workload' | 'isWaiting' | 'isDeferred'>,
  limit: ShownLimit | undefined,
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
  const cause =
    limit && `The limit ${nameOf(limit.row)} ${describeLimitState(limit.row, false, undefined, context)}.`;
  return `${cause ?? 'A budget is exhausted.'} ${waits} if you top up the budget.`;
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

function wordsFor({ isMany }: Pick<SentenceContext, 'isMany'>) {
  return isMany
    ? { it: 'They', them: 'them', verb: 'continue' }
    : { it: 'It', them: 'it', verb: 'continues' };
}
