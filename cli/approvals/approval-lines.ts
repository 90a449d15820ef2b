// Formats approval requests for the sidecar's terminal and for command output.

import {
  type Approval,
  type AskedQuestion,
  describeOrigin,
  type Question,
  withoutGeneratedUser,
} from '../../core/approvals/approval.ts';
import { describeScope, rememberScopesOf } from '../../core/approvals/remembered.ts';
import { isCut } from '../../core/approvals/shown-call.ts';
import { UNKNOWN } from '../../core/call/call.ts';
import { shortenIds } from '../../core/call/short-ids.ts';
import { policyName } from '../../core/denial/denial.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { fillLines, wrapLine } from '../command/wrap.ts';
import { toLocalEnd, toLocalTime } from '../terminal/local-time.ts';
import { toArgumentLines, toWholeCallLines } from './argument-lines.ts';

const MAX_LINE = 1_200;

const CANNOT_APPROVE =
  'requests cannot be approved in this process: start flyball run or serve in a terminal, or with your own confirmation code (docs/guides/stops-and-runaways.md#the-confirmation-code)';

/** The settings that determine where a request is stored. Without any, it is in a process on this machine. */
export type ApprovalPlace = Partial<Pick<SidecarSettings, 'control' | 'podState'>>;

/** How a person can give a verdict: also with Ctrl-Z, only with a command, or not at all. */
export type VerdictRoute = 'prompt' | 'command' | 'none';

/**
 * Describes a pending request and how to approve or deny it. Tool arguments are omitted, because this text may be
 * logged.
 */
export function describeWaiting(
  request: AskedQuestion,
  place: ApprovalPlace,
  route: VerdictRoute,
  columns = Number.POSITIVE_INFINITY,
): string {
  // A command stays on one line, so that it can be copied.
  const steps =
    describeRoute(request, place, route).match(/(?:kubectl )?flyball (?:approv|deny)[^,;]*\S|\S+/g) ?? [];
  const wait = wrapLine(describeWait(request), columns - 'flyball: '.length);
  return [...wait, ...fillLines(steps, columns, '  ')].join('\n');
}

/** Like `describeWaiting`, but with the tool arguments and the number of other requests. Never log this text. */
export function describeHeld(
  request: AskedQuestion,
  others: number,
  place: ApprovalPlace,
  hasPrompt: boolean,
): string {
  const more = others === 0 ? '' : `${others} more waiting; `;
  return [
    describeWait(request),
    ...(request.shown === '' ? [] : [toLine(request.shown)]),
    more + describeRoute(request, place, hasPrompt ? 'prompt' : 'command'),
  ].join('\n');
}

function describeWait(request: Question): string {
  return toLine(`${describeRequester(request)} is waiting for approval of ${describeSubject(request)}`);
}

function describeRoute(
  { id, budget }: AskedQuestion,
  { control, podState }: ApprovalPlace,
  route: VerdictRoute,
): string {
  if (route === 'none') return CANNOT_APPROVE;
  const program = podState === undefined ? 'flyball' : 'kubectl flyball';
  const flags = control !== undefined && podState === undefined ? ' --control URL' : '';
  const commands = `${program} approve ${id}${budget ? ' [--amount N]' : ''}${flags}, or ${program} deny ${id}${flags}`;
  if (route === 'prompt') return `Ctrl-Z to decide; in another terminal: ${commands}`;
  const see = budget === undefined ? `to see the call: ${program} approvals${flags}; ` : '';
  return `${see}to decide: ${commands}`;
}

/** Describes who approved or denied the request. */
export function describeVerdict(approval: Approval): string {
  const { id, by, state, remember } = approval;
  const denial = remember ? 'withdrew the approval of' : 'denied';
  const verb = state === 'denied' ? denial : 'approved';
  const scope =
    remember && state !== 'denied'
      ? `; remembered ${remember === 'always' ? 'for its addresses' : 'for the session'}`
      : '';
  return toLine(
    `${by} ${verb} request ${id} from ${describeRequester(approval)}: ${describeSubject(approval)}${scope}`,
  );
}

/** `columns` is the width of the terminal. Outside a cluster, the namespace `default` and generated ids are omitted. */
type ApprovalLayout = {
  readonly isInCluster?: boolean;
  readonly columns?: number;
  readonly prefix?: string;
  /** Shown in place of the shortened arguments. */
  readonly wholeCall?: string | undefined;
  /** How the person can see the whole call. The default names the command. */
  readonly toSeeCall?: string;
};

/** Formats all details of a request as multi-line text, which begins with `prefix`. */
export function describeApproval(
  approval: Approval,
  {
    isInCluster = false,
    columns = Number.POSITIVE_INFINITY,
    prefix = '',
    wholeCall,
    toSeeCall = `run the approvals command with the ID ${approval.id}`,
  }: ApprovalLayout = {},
): string {
  const { id, state, namespace, agent, shown, by, askedMs, answeredMs, untilMs } = approval;
  const { user } = isInCluster ? approval : withoutGeneratedUser(approval);
  const place = isInCluster || namespace !== 'default' ? ` in ${namespace}` : '';
  const verdict = state === 'open' ? '' : `, decided ${toLocalTime(answeredMs)} by ${by}`;
  const end = approval.remember === 'always' ? '' : `, expires ${toLocalEnd(untilMs)}`;
  const wrap = (text: string, indent = '  '): string[] => wrapLine(toLine(text), columns, indent);
  return [
    ...wrap(`${prefix}${id}  ${describeState(approval)}  ${describeSubject(approval)}`, ''),
    ...wrap(
      `for agent ${agent}${place}${user === UNKNOWN ? '' : `, user ${shortenIds(user)}`}${describeOrigin(approval)}`,
    ),
    // Wrapping at spaces would hide how many the arguments have.
    ...(wholeCall === undefined ? toArgumentLines(toLine(shown)) : toWholeCallLines(wholeCall)).map(
      (line) => `  ${line}`,
    ),
    ...(wholeCall === undefined && isCut(shown) ? wrap(`to see the whole call, ${toSeeCall}`) : []),
    ...[...describeScopes(approval), ...describeWaiter(approval)].flatMap((line) => wrap(line)),
    ...wrap(`requested ${toLocalTime(askedMs)}${verdict}${end}`),
  ].join('\n');
}

/** Tells the person how to decide a request whose call is no longer held. */
export function describeIgnored(request: Approval, hasPrompt: boolean): string {
  const route = hasPrompt ? 'Ctrl-Z to decide' : `to decide: flyball approve ${request.id}`;
  return toLine(
    `${describeRequester(request)} still needs approval of ${describeSubject(request)}; ${route}`,
  );
}

function describeWaiter({ isWaiting, isDeferred, session }: Approval): string[] {
  if (isDeferred) return [`deferred${session === undefined ? '' : ` in session ${session}`}`];
  if (isWaiting === undefined) return [];
  return [isWaiting ? 'a call is waiting' : 'no call is waiting: a verdict applies if the agent tries again'];
}

function describeState({ state, remember }: Approval): string {
  if (remember !== undefined) return state === 'denied' ? 'withdrawn' : 'remembered';
  return state === 'used' ? 'approved' : state;
}

/** Says what an approval is remembered for, or for an open request, what it could be remembered for. */
function describeScopes(approval: Approval): string[] {
  const scopes = approval.state === 'open' ? rememberScopesOf(approval) : [approval.remember ?? []].flat();
  const verb = approval.state === 'denied' ? 'no longer allows' : 'allows';
  return scopes.map((scope) => `"${scope}" ${verb} ${describeScope(approval, scope)}`);
}

function describeRequester({ agent, user, isOfMember }: Question): string {
  return isOfMember ? `${agent} (user ${shortenIds(user)})` : agent;
}

function describeSubject({ what, policy, budget }: Question): string {
  const subject =
    budget === undefined
      ? what
      : `${toAmountOf(budget.unit, budget.amount)} ${budget.unit} ${what.replace(/\buser \S+/, shortenIds)}`;
  return `${subject} (policy ${policyName(policy)})`;
}

function toLine(text: string): string {
  return toPrintable(text, MAX_LINE);
}
