// Prepares an allowed request for forwarding: applies the output cap, enables usage reporting for streams, and chooses
// the response reader.

import { METERED_UNITS } from '../../../core/call/unit.ts';
import type { AllowedCall } from '../../call/allowed-call.ts';
import { CLIENT_LIMITS } from '../../identity/header-roles.ts';
import { readServedHeaders } from '../../protocol/served-usage.ts';
import { NO_FIELDS } from '../../transport/http1/fields.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { idleTimeoutMs } from './caller.ts';
import { planCapEdits } from './cap-edits.ts';
import { restoreKey } from './client-limits.ts';
import { ForwardedCall } from './forwarded-call.ts';
import { type ForwardedRequest, Forwarding, type SendState } from './forwarding.ts';
import { withForwarded } from './header-pass.ts';
import type { ProxiedRequest } from './proxied-request.ts';
import type { ProxyContext } from './proxy-context.ts';
import type { AllowedRequest, MeteredRequest, ReadRequest } from './read-request.ts';
import { ToolTransfer } from './tool-transfer.ts';
import { requestUncompressed, toUpstreamRequest, withSplices, withUsageOption } from './upstream-request.ts';

/** Creates the `Forwarding` for an allowed request. Nothing is sent until its `start` method is called. */
export function createForwarding(
  context: ProxyContext,
  proxied: ProxiedRequest,
  { read, calls, result, begin, toDenialResponse, onOverrun }: AllowedRequest,
): Forwarding {
  const { messages, upstream, target, headers, caller } = proxied;
  const { facts, endpoint, job } = read;
  const { allowed, decisionId } = result;
  const { trial, splices, imposed, mostTokens } = planCapEdits(
    facts,
    allowed,
    upstream,
    context.rejectedEdits,
  );
  const keyPlace = headers.single.get(CLIENT_LIMITS);
  if (keyPlace !== undefined) restoreKey(headers.forwarded, keyPlace);
  if (facts.stream) keepStreamInterruptible(headers, allowed);
  const trace = allowed.length > 0 ? caller.trace : undefined;
  const sent = {
    headers: trace ? withForwarded(headers, trace.passOn(decisionId, headers.forwarded)) : headers,
    body: facts.body,
    splices,
    idleTimeoutMs: idleTimeoutMs(upstream.service, headers.single),
  };
  const request = toUpstreamRequest(messages, upstream, target, sent);
  const splice = needsUsage(context, upstream, allowed) ? facts.usageSplice : undefined;
  const sending: SendState = {
    request,
    toAskingRequest: splice && (() => withUsageOption(request, sent, splice)),
    trial: trial && {
      toRequest: (plain, requestsUsage) =>
        withSplices(plain, sent, requestsUsage && splice ? [trial.splice, splice] : [trial.splice]),
      onRejected: trial.onRejected,
    },
    modelCall: endpoint === undefined || job !== undefined ? undefined : { read, result },
  };
  const forwarded = {
    kind: kindOf(proxied, read),
    messages,
    upstream,
    target,
    relay: proxied.toolMessage?.toRelay?.(allowed[0]?.call),
    toolTransfer: ToolTransfer.of(context.keptSlots, proxied, read, allowed),
    onData: proxied.toolMessage?.onData,
    decisionId,
    // `allowed` and `calls` have the same order.
    calls: allowed.map(
      (call, at) => new ForwardedCall(call, (calls[at] as MeteredRequest).meters, imposed?.all, mostTokens),
    ),
    outputCap: imposed?.each,
    isBackground: facts.background,
    showsLimits: keyPlace !== undefined,
    createReader: read.batch?.createReader ?? toReaderFactory(context, read),
    keepBatch: read.batch?.keep,
    begin,
    toDenialResponse,
    onOverrun,
  };
  return new Forwarding(context, forwarded, sending);
}

/** Asks for an uncompressed stream if a budget may end it, because no error event can be added to a compressed one. */
function keepStreamInterruptible(headers: ProxiedRequest['headers'], allowed: readonly AllowedCall[]): void {
  if (headers.acceptEncodingAt >= 0 && allowed.some(({ mayOverrun }) => mayOverrun))
    requestUncompressed(headers);
}

function kindOf(
  { toolMessage }: ProxiedRequest,
  { facts, endpoint, isUnreadable }: ReadRequest,
): ForwardedRequest['kind'] {
  if (endpoint !== undefined || isUnreadable || facts.calls.some(({ kind }) => kind === 'LLM'))
    return 'model';
  return toolMessage !== undefined || facts.calls.some(({ tools }) => tools.length > 0) ? 'tool' : 'other';
}

/**
 * Returns the factory for the response's usage reader. It is a separate function, so that the closure does not retain
 * the body.
 */
function toReaderFactory(
  { jobs }: ProxyContext,
  { facts: { stream, answers }, endpoint, job }: ReadRequest,
): ForwardedRequest['createReader'] {
  return (head, usageSpliced) => {
    const reader = endpoint?.createUsageReader({ stream, usageSpliced, answers }, head);
    if (reader === undefined || job === undefined) return reader;
    return jobs.watch(job, reader, readServedHeaders(head.fields ?? NO_FIELDS));
  };
}

/**
 * Whether to ask the upstream to report usage in its stream. This is true in any of these cases:
 * - One of the agent's limits counts tokens or dollars, or a payer's limit might.
 * - The charge depends on which model ran.
 * - The upstream is a model server that is known to accept the option.
 *
 * It is always false if the provider reports usage anyway, or once the upstream has rejected the option.
 */
export function needsUsage(
  context: ProxyContext,
  upstream: Upstream,
  allowed: readonly AllowedCall[],
): boolean {
  if (upstream.service.alwaysReportsUsage || upstream.host?.provider.alwaysReportsUsage) return false;
  if (context.rejectedEdits.usageOption.has(upstream.paths)) return false;
  if (upstream.seller?.billing === 'time') return true;
  return allowed.some(
    ({ chain, call, isChargedByModel }) =>
      isChargedByModel ||
      call.delegation !== undefined ||
      (chain.whole ?? chain).rules.some(({ unit }) => METERED_UNITS.has(unit)),
  );
}
