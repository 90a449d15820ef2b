// Converts a blocking cause into a row of the web UI's "Blocked now" list.

import type { Approval } from '../approvals/approval.ts';
import { describeScope, rememberScopesOf } from '../approvals/remembered.ts';
import { toVisible } from '../approvals/shown-call.ts';
import { UNIT_TABLE } from '../call/unit.ts';
import { hashString } from '../common/hash-string.ts';
import type { Reason } from '../denial/denial.ts';
import { needsClusterRights } from '../stops/stop-action.ts';
import { toResetMinute } from '../subscriptions/plan-window.ts';
import {
  type BlockCause,
  groupOfFault,
  groupOfLimit,
  groupOfRequest,
  idOfTarget,
  isAnyWaiting,
  namespaceOfRequest,
  namespaceOfStop,
} from './causes.ts';
import { describeCause } from './denial-cause.ts';
import type { Blocked } from './page-api.ts';
import type { PageState } from './page-source.ts';
import { Scene } from './scene.ts';
import {
  describeTarget,
  fromAuthor,
  type SentenceContext,
  toApprovalSentence,
  toFaultSentence,
  toLimitSentence,
  toStoppedSentence,
} from './sentences.ts';
import type { ShownLimit } from './shown-limits.ts';
import { stopsAllCalls } from './standing.ts';
import { reaches, toIso, type ViewerContext, type ZonedMoment } from './viewer-context.ts';

const NOTHING = {
  by: null,
  limit: null,
  since: null,
  until: null,
  answerBy: null,
  asks: null,
  toolArguments: null,
};

type Line = Omit<Blocked, 'agents' | 'count' | 'state'>;
type CauseOf<Kind> = Extract<BlockCause, { readonly kind: Kind }>;

export function toBlocked(cause: BlockCause, context: ViewerContext): Blocked {
  const { agents, state } = cause;
  const sentenceContext = { ...context, isMany: agents.length > 1 };
  return { agents: agents.slice(0, 3), count: agents.length, state, ...toLine(cause, sentenceContext) };
}

/** The rows of all causes in a state, for a command of a user who may read all of it. */
export function listBlocked(state: PageState, now: ZonedMoment): Blocked[] {
  const toId = (text: string): string => hashString(text).toString(36);
  const context = { ...now, reads: 'all', shown: 'all', acts: new Set<string>(), toId } as const;
  return new Scene(state, context).causes.toSorted(compareCauses).map((cause) => toBlocked(cause, context));
}

/** Sorts approval requests first, then what blocks agents wholly, and equals by end time, soonest first. */
export function compareCauses(a: BlockCause, b: BlockCause): number {
  const rank = ({ state, agents }: BlockCause): number =>
    state === 'asks' ? 0 : 1 + Number(state === 'partly') + 2 * Number(agents.length === 0);
  return rank(a) - rank(b) || (a.untilMs === b.untilMs ? 0 : a.untilMs - b.untilMs);
}

/**
 * Returns the approval requests that a row id refers to, whether or not they are decided. A request is excluded if it
 * was opened after the row was rendered, or was not part of the row's view.
 */
export function requestsOf(id: string, all: readonly Approval[], { toId }: ViewerContext): Approval[] {
  const [scope, from, to] = id.split('.');
  return all.filter((each) =>
    from === undefined
      ? each.id === id
      : Number(from) <= each.askedMs &&
        each.askedMs <= Number(to) &&
        scopesOf(each).some((own) => toId(own) === scope),
  );
}

/**
 * Returns the views in which a request appears, narrowest first: its agent, its namespace, and everything that the
 * viewer may read.
 */
function scopesOf(request: Approval): string[] {
  const parts = [groupOfRequest(request), request.namespace, request.agent];
  return [3, 2, 1].map((count) => JSON.stringify(parts.slice(0, count)));
}

function toLine(cause: BlockCause, context: ViewerContext & SentenceContext): Line {
  switch (cause.kind) {
    case 'stop':
      return toStopped(cause, context);
    case 'request':
      return toApprovalLine(cause, context);
    case 'limit':
      return toLimitLine(cause, context);
    case 'fault':
      return toFaultLine(cause, context);
  }
}

function toStopped({ stop, agents }: CauseOf<'stop'>, context: ViewerContext & SentenceContext): Line {
  const { by, target } = stop;
  const id = idOfTarget(target, context);
  const line = {
    ...NOTHING,
    reason: 'STOPPED',
    until: toIso(stop.untilMs),
    target: describeTarget(target),
    sentence: toStoppedSentence(stop, stopsAllCalls(target) && agents.length > 0, context),
  };
  if (typeof by !== 'string')
    return {
      ...line,
      id: context.toId(`${by.namespace}/${by.name}/${id}`),
      by: { policy: by.name },
      mayAct: false,
    };
  const isFromHub = 'origin' in stop;
  return {
    ...line,
    id: isFromHub ? context.toId(`hub/${id}`) : id,
    since: 'atMs' in stop ? toIso(stop.atMs) : null,
    by: target.runaway === undefined ? { person: fromAuthor(by).who } : { detector: by },
    mayAct:
      !isFromHub &&
      reaches(context.acts, needsClusterRights({ ...stop, by }) ? undefined : namespaceOfStop(stop)),
  };
}

function toApprovalLine(
  { requests, limit, untilMs }: CauseOf<'request'>,
  context: ViewerContext & SentenceContext,
): Line {
  const [first] = requests;
  const { budget } = first;
  const requestTimesMs = requests.map(({ askedMs }) => askedMs);
  const [fromMs, toMs] = [Math.min(...requestTimesMs), Math.max(...requestTimesMs)];
  const scope = scopesOf(first).find((own) => requests.every((each) => scopesOf(each).includes(own))) ?? '';
  const amount = requests.reduce((sum, each) => sum + (each.budget?.amount ?? 0), 0);
  return {
    ...NOTHING,
    reason: 'APPROVAL_PENDING',
    since: toIso(fromMs),
    answerBy: toIso(untilMs),
    id: requests.length === 1 ? first.id : [context.toId(scope), fromMs, toMs].join('.'),
    sentence: toApprovalSentence({ ...first, isWaiting: isAnyWaiting(requests) }, limit, context),
    limit: limit?.row ?? null,
    asks: budget === undefined ? null : { unit: budget.unit, amount },
    // The sidecar has already escaped the arguments, but a replica cannot rely on that.
    toolArguments: budget === undefined ? toVisible(first.shown) : null,
    ...(budget === undefined && {
      scopes: rememberScopesOf(first).map((scope) => ({
        scope,
        allows: toVisible(describeScope(first, scope)),
      })),
    }),
    mayAct: reaches(context.acts, namespaceOfRequest(first)),
  };
}

function toLimitLine(cause: CauseOf<'limit'>, context: ViewerContext & SentenceContext): Line {
  const { limit, untilMs, hasOneKey } = cause;
  const row = limit.isVisible ? limit.row : null;
  return {
    ...NOTHING,
    reason: reasonOf(limit),
    until: toIso(untilMs),
    id: context.toId(groupOfLimit(cause) + (hasOneKey ? limit.row.id : '')),
    sentence: toLimitSentence(cause, context),
    limit: row,
    // A top-up applies to a single key. If there are several, the button appears in each agent's own view instead.
    mayAct: hasOneKey && row?.mayAdd === true,
  };
}

function reasonOf({ row: { quota, period, unit }, view }: ShownLimit): Reason {
  if (quota === 0) return 'LIMIT_IS_ZERO';
  if (period === null) return UNIT_TABLE[unit].reason;
  return view.shortage?.isPaced ? 'PACE_EXCEEDED' : 'BUDGET_EXHAUSTED';
}

function toFaultLine({ denial, untilMs: endMs }: CauseOf<'fault'>, context: ViewerContext): Line {
  const { reason = 'BUDGET_EXHAUSTED' } = denial;
  const untilMs = reason === 'PLAN_CEILING_REACHED' ? toResetMinute(endMs) : endMs;
  return {
    ...NOTHING,
    reason,
    since: toIso(denial.atMs),
    until: toIso(untilMs),
    id: context.toId(groupOfFault(denial)),
    sentence: toFaultSentence({ reason, cause: describeCause({ ...denial, reason }), untilMs }, context),
    mayAct: false,
  };
}
