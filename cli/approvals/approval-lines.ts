// Formats approval requests for the sidecar's terminal and for command output.

import {
  type Approval,
  type AskedQuestion,
  describeOrigin,
  type Question,
} from '../../core/approvals/approval.ts';
import { describeScope, rememberScopesOf } from '../../core/approvals/remembered.ts';
import { shortenIds } from '../../core/call/short-ids.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { toLocalEnd, toLocalTime } from '../terminal/local-time.ts';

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
export function describeWaiting(request: AskedQuestion, place: ApprovalPlace, route: VerdictRoute): string {
  return `${describeWait(request)}\n  ${describeRoute(request, place, route)}`;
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

/** Formats all details of a request as multi-line text. */
export function describeApproval(approval: Approval): string {
  const { id, state, namespace, agent, user, shown, by, askedMs, answeredMs, untilMs } = approval;
  const verdict = state === 'open' ? '' : `, decided ${toLocalTime(answeredMs)} by ${by}`;
  const end = approval.remember === 'always' ? '' : `, expires ${toLocalEnd(untilMs)}`;
  return [
    `${id}  ${describeState(approval)}  ${describeSubject(approval)}`,
    `  for agent ${agent} in ${namespace}, user ${shortenIds(user)}${describeOrigin(approval)}`,
    ...(shown === '' ? [] : [`  ${shown}`]),
    ...describeScopes(approval),
    ...describeWaiter(approval),
    `  requested ${toLocalTime(askedMs)}${verdict}${end}`,
  ]
    .map(toLine)
    .join('\n');
}

function describeWaiter({ isWaiting }: Approval): string[] {
  if (isWaiting === undefined) return [];
  return [
    isWaiting ? '  a call is waiting' : '  no call is waiting: a verdict applies if the agent tries again',
  ];
}

function describeState({ state, remember }: Approval): string {
  if (remember !== undefined) return state === 'denied' ? 'withdrawn' : 'remembered';
  return state === 'used' ? 'approved' : state;
}

/** Says what an approval is remembered for, or for an open request, what it could be remembered for. */
function describeScopes(approval: Approval): string[] {
  const scopes = approval.state === 'open' ? rememberScopesOf(approval) : [approval.remember ?? []].flat();
  return scopes.map((scope) => `  "${scope}" allows ${describeScope(approval, scope)}`);
}

function describeRequester({ agent, user, isOfMember }: Question): string {
  return isOfMember ? `${agent} (user ${shortenIds(user)})` : agent;
}

function describeSubject({ what, policy, budget }: Question): string {
  const subject =
    budget === undefined
      ? what
      : `${toAmountOf(budget.unit, budget.amount)} ${budget.unit} ${what.replace(/\buser \S+/, shortenIds)}`;
  return `${subject} (policy ${policy})`;
}

function toLine(text: string): string {
  return toPrintable(text, MAX_LINE);
}
