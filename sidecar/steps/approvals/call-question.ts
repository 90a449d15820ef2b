// Builds the approval request for a tool call.

import type { Question } from '../../../core/approvals/approval.ts';
import { type ApprovalRule, isDeferred } from '../../../core/approvals/approval-rules.ts';
import { showCall, showsValue, showWholeCall, toTooLongMark } from '../../../core/approvals/shown-call.ts';
import { withoutCredentials } from '../../../core/approvals/shown-request.ts';
import { toTrustable } from '../../../core/approvals/trusted-addresses.ts';
import { type Call, ownerOf, UNKNOWN, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { abbreviateList } from '../../../core/common/abbreviate-list.ts';
import { policyLabel } from '../../../core/denial/denial.ts';
import { digestArguments } from '../../call/argument-digest.ts';
import type { CallRequest } from '../../call/call-request.ts';
import { toPlainName } from '../../protocol/tool-calls/notice.ts';

const MAX_SHOWN_ADDRESSES = 5;

/**
 * Builds a call's approval request, or returns undefined if the call's arguments cannot be shown, or if the call is so
 * long that the approver might not see what made a rule apply.
 * One approval satisfies all `rules`, so the request gives the reasons of each.
 */
export function toCallQuestion(
  { call, target, toTurn }: Pick<CallRequest, 'call' | 'target' | 'toTurn'>,
  { policy, when }: ApprovalRule,
  rules: readonly ApprovalRule[],
): Question | undefined {
  const { args = call.isFromModel === true ? UNREADABLE_ARGS : {} } = call;
  if (args === UNREADABLE_ARGS) return undefined;
  const line = requestLineOf({ call, target });
  const [shownLine, shownArgs] = toShownRequest({ call, target }, args);
  const applying = rules.filter((rule) => !rule.isShadow && rule.appliesTo(call));
  const reasons = applying.map((rule) => rule.reasonsFor(call));
  const addresses = [...new Set(reasons.flatMap((each) => each.addresses))];
  const labels = [
    ...new Set(reasons.flatMap((each) => each.labels)),
    ...(addresses.length > 0 ? ['unknown address'] : []),
    ...describeUser(call),
  ];
  // Long arguments are cut, which could hide an address. It belongs in `shown`, because `what` outlives the verdict.
  const mark = addresses.length > 0 ? `[UNKNOWN: ${abbreviateList(addresses, MAX_SHOWN_ADDRESSES)}]` : '';
  const toMatched = (): string[] => applying.flatMap((rule) => rule.matchedPartsOf(call));
  const tooLong = toTooLongMark(shownLine, shownArgs);
  const unmarked = addresses.filter((address) => !mark.includes(address));
  if (tooLong !== '' && !showsReasons({ call, target }, applying, unmarked)) return undefined;
  const shown = showCall(
    [tooLong, mark, shownLine].filter((part) => part !== '').join(' '),
    shownArgs,
    when,
    toMatched,
  );
  if (shown === undefined) return undefined;
  const place =
    call.isFromModel === true || call.upstream === UNKNOWN ? '' : ` at ${toPlainName(call.upstream)}`;
  const what = `the tool ${toPlainName(call.tool)}${place}${labels.length > 0 ? ` (${labels.join(', ')})` : ''}`;
  const { user, userVerified } = ownerOf(call);
  const identity = [call.toolNames, userVerified, line, args];
  return {
    namespace: call.tenant,
    agent: call.agent,
    user,
    policy: policyLabel(policy),
    what,
    ...(isDeferred(applying, call) ? toDeferred(call, identity) : { digest: digestArguments(identity) }),
    shown,
    session: call.session === UNKNOWN ? undefined : call.session,
    repeatKey: digestArguments([
      what,
      addresses,
      call.toolNames,
      userVerified,
      line,
      withoutLabel(call, args),
    ]),
    ...describeTrust(call, addresses, applying),
    turn: toTurn?.(),
  };
}

/**
 * Each conversation gets its own deferred request, so that each is told of its verdict. The default session is left out,
 * because another pod may resume the call.
 */
function toDeferred(
  { session, run, pod }: Call,
  identity: readonly unknown[],
): Pick<Question, 'digest' | 'isDeferred'> {
  return {
    digest: digestArguments([...identity, session === (run ?? pod) ? UNKNOWN : session]),
    isDeferred: true,
  };
}

/** Where users are verified, an approver would believe the name that a call without a token gives. */
function describeUser({ claimedUser }: Call): string[] {
  return claimedUser === undefined ? [] : ['unverified user'];
}

/** Formats the call of a question without shortening it. */
export function showWholeCallOf(request: Pick<CallRequest, 'call' | 'target'>): string {
  return showWholeCall(...toShownRequest(request, request.call.args ?? {})) ?? '';
}

/** Whether the longest view of a call has these addresses, and all that the rules have read. */
function showsReasons(
  request: Pick<CallRequest, 'call' | 'target'>,
  rules: readonly ApprovalRule[],
  addresses: readonly string[],
): boolean {
  const [whole, { call }] = [showWholeCallOf(request), request];
  const paths = rules.flatMap((rule) => rule.decidingPathsOf(call));
  return (
    paths.every((path) => showsValue(whole, call.args ?? {}, path)) &&
    addresses.every((address) => whole.includes(address))
  );
}

/** Returns the request line and the arguments as a person may see them. */
function toShownRequest(
  { call, target }: Pick<CallRequest, 'call' | 'target'>,
  args: NonNullable<Call['args']>,
): [line: string, args: NonNullable<Call['args']>] {
  if (target === undefined) return ['', args];
  const shown = withoutCredentials(target, args);
  return [requestLineOf({ call, target: shown.target }), shown.args];
}

function requestLineOf({ call, target }: Pick<CallRequest, 'call' | 'target'>): string {
  return target === undefined ? '' : `${call.method} ${target}`;
}

function describeTrust(
  call: Call,
  unknown: readonly string[],
  rules: readonly ApprovalRule[],
): Pick<Question, 'addresses' | 'isOnlyAddresses'> {
  const { addresses, isComplete } = toTrustable(unknown, call);
  if (addresses.length === 0) return {};
  const ifKnown = { ...call, givenAddresses: new Set([...(call.givenAddresses ?? []), ...unknown]) };
  return { addresses, isOnlyAddresses: isComplete && !rules.some((rule) => rule.appliesTo(ifKnown)) };
}

/** Removes the `description` of a shell command, which a model rewords each time and which has no effect. */
function withoutLabel({ tool }: Call, args: NonNullable<Call['args']>): NonNullable<Call['args']> {
  const { description: _, ...rest } = args;
  return /^(?:bash|run_shell_command)$/i.test(tool) ? rest : args;
}
