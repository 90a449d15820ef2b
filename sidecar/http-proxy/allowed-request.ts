// Prepares an allowed request for forwarding: applies the output cap, requests usage in a stream, and chooses the
// reader of the answer.

import { METERED_UNITS } from '../../core/call/unit.ts';
import type { AllowedCall } from '../call/allowed-call.ts';
import { CLIENT_LIMITS } from '../identity/header-roles.ts';
import type { Splice } from '../protocol/json/body-splice.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { toRelay } from './agent-relay.ts';
import { idleTimeoutMs } from './caller.ts';
import { restoreKey } from './client-limits.ts';
import { ForwardedCall } from './forwarded-call.ts';
import { Forwarding } from './forwarding.ts';
import { withForwarded } from './header-pass.ts';
import type { ProxiedRequest } from './proxied-request.ts';
import type { ProxyContext } from './proxy-context.ts';
import type { AllowedRequest, KnownFacts, MeteredRequest } from './read-request.ts';
import { askingForUsage, toUpstreamRequest } from './upstream-request.ts';

/** Creates the forwarding of an allowed request. Nothing is sent until its `start` is called. */
export function createForwarding(
  context: ProxyContext,
  proxied: ProxiedRequest,
  { read, calls, result, toDenialResponse }: AllowedRequest,
): Forwarding {
  const { messages, upstream, target, headers, trace } = proxied;
  const { facts, endpoint, job } = read;
  const { allowed, decisionId } = result;
  const cap = sentCapOf(facts, allowed);
  const keyPlace = headers.single.get(CLIENT_LIMITS);
  if (keyPlace !== undefined) restoreKey(headers.forwarded, keyPlace);
  const isTraced = trace !== undefined && allowed.length > 0;
  const sent = {
    headers: isTraced ? withForwarded(headers, trace.passOn(decisionId, headers.forwarded)) : headers,
    body: facts.body,
    splices: cap?.splices ?? [],
    idleTimeoutMs: idleTimeoutMs(upstream.service, headers.single),
  };
  const request = toUpstreamRequest(messages, upstream, target, sent);
  const splice = needsUsage(context, upstream, allowed) ? facts.usageSplice : undefined;
  return new Forwarding(context, {
    messages,
    upstream,
    target,
    request,
    toAskingRequest: splice && (() => askingForUsage(request, sent, splice)),
    relay: toRelay(context, proxied, allowed[0]?.call),
    decisionId,
    // `allowed` and `calls` have the same order.
    calls: allowed.map(
      (call, at) => new ForwardedCall(call, (calls[at] as MeteredRequest).meters, cap?.mostTokens),
    ),
    modelCall: endpoint === undefined || job !== undefined ? undefined : { read, result },
    outputCap: cap?.tokens,
    isBackground: facts.background,
    showsLimits: keyPlace !== undefined,
    createReader: (head, usageSpliced) => {
      const reader = endpoint?.createUsageReader({ stream: facts.stream, usageSpliced }, head);
      return reader === undefined || job === undefined ? reader : context.jobs.watch(job, reader);
    },
    toDenialResponse,
  });
}

/**
 * Whether a stream must report its usage: a limit counts tokens or dollars, or a payer's may, and the upstream has not
 * rejected that option before.
 */
export function needsUsage(
  context: ProxyContext,
  upstream: Upstream,
  allowed: readonly AllowedCall[],
): boolean {
  if (context.usageRejectedBy.has(upstream.paths)) return false;
  return allowed.some(
    ({ chain, call }) =>
      call.delegation !== undefined ||
      (chain.whole ?? chain).rules.some(({ unit }) => METERED_UNITS.has(unit)),
  );
}

/** The output cap that a strict limit imposes on the model call of a request. */
type SentOutputCap = {
  /** The cap for each answer, as it is written into the body. */
  readonly tokens: number;
  /** The cap for all answers together. */
  readonly mostTokens: number;
  readonly splices: readonly Splice[];
};

function sentCapOf({ output }: KnownFacts, allowed: readonly AllowedCall[]): SentOutputCap | undefined {
  const cap = allowed.find(({ outputCap }) => outputCap !== undefined)?.outputCap;
  if (output === undefined || cap === undefined) return undefined;
  const tokens = Math.floor(cap / output.answers);
  return { tokens, mostTokens: tokens * output.answers, splices: output.toSplices(tokens) };
}
