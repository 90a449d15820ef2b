// Computes the output cap to send with a model call. Servers differ in the fields that they honor: Ollama ignores
// `max_completion_tokens`, OpenAI's newer models reject `max_tokens`, and some providers reject both together. Under a
// strict limit the body is edited so that the cap is enforced. Otherwise it is left unchanged.

import type { AllowedCall } from '../../call/allowed-call.ts';
import type { Splice } from '../../protocol/json/body-splice.ts';
import { ACCEPTS_COMPLETION_TOKENS } from '../../protocol/openai/chat/request.ts';
import { openai } from '../../protocol/openai/protocol.ts';
import type { OutputField } from '../../protocol/protocol.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { KnownFacts } from './read-request.ts';

/** The output cap of a request as it is sent. */
export type CapEdits = {
  /** The cap that a strict limit imposed, per choice and in total. Undefined if the call keeps its own cap. */
  readonly imposed: { readonly each: number; readonly all: number } | undefined;
  /** The call's maximum output tokens; undefined if no cap is known to be enforced. */
  readonly mostTokens: number | undefined;
  readonly splices: readonly Splice[];
  /** A speculative edit that adds `max_tokens`, for a server that may either require or reject it. */
  readonly trial: { readonly splice: Splice; readonly onRejected: () => void } | undefined;
};

const NO_SPLICES: readonly Splice[] = [];

/**
 * Plans the body edits that enforce the output cap. `rejections` prevents repeating a `trial` that has already failed.
 */
export function planCapEdits(
  facts: KnownFacts,
  allowed: readonly AllowedCall[],
  upstream: Upstream,
  rejections: RejectedEdits,
): CapEdits {
  const { output, calls } = facts;
  const unedited = statedCapOf(facts, allowed);
  const { imposed } = unedited;
  const tokens = imposed?.each ?? output?.tokens;
  // Leave a cap of 0 unchanged, because no equivalent value is honored by every server.
  if (output === undefined || !tokens) return unedited;
  const model = calls[0]?.model ?? '';
  const need = secondCapNeed(upstream, model, rejections.hasSecondCap(upstream, model, tokens));
  const second = need === 'none' ? undefined : output.toSecondCap?.(tokens);
  const mayBeIgnored = second !== undefined || output.hasOpenField;
  if (imposed === undefined && !allowed.some(isUnderStrictLimit))
    return mayBeIgnored ? { ...unedited, mostTokens: undefined } : unedited;
  const splices = output.toSplices(tokens);
  if (second === undefined) return { ...unedited, splices };
  if (need === 'certain') return { ...unedited, splices: [...splices, second] };
  const onRejected = (): void => rejections.addSecondCap(upstream, model, tokens);
  return { ...unedited, splices, trial: { splice: second, onRejected } };
}

/** Returns the output cap set by the limits or by the request, before any edits that enforce it. */
function statedCapOf({ output, calls: [call] }: KnownFacts, allowed: readonly AllowedCall[]): CapEdits {
  const imposed = imposedCapOf(output, allowed);
  const mostTokens = call?.isUnbounded ? undefined : (imposed?.all ?? call?.maxOutputTokens);
  return { imposed, mostTokens, splices: NO_SPLICES, trial: undefined };
}

function isUnderStrictLimit({ chain }: AllowedCall): boolean {
  return (chain.whole ?? chain).capped.length > 0;
}

function imposedCapOf(output: OutputField | undefined, allowed: readonly AllowedCall[]): CapEdits['imposed'] {
  const cap = allowed.find(({ decided }) => decided.outputCap !== undefined)?.decided.outputCap;
  if (output === undefined || cap === undefined) return undefined;
  const each = Math.floor(cap / output.answers);
  return { each, all: each * output.answers };
}

/**
 * Whether to send `max_tokens` as well. All supported self-hosted model servers accept it. It is worth trying if
 * OpenAI's base URL points to an unknown server and the model is not one of OpenAI's.
 */
function secondCapNeed(
  upstream: Upstream,
  model: string,
  wasRejected: boolean,
): 'certain' | 'trial' | 'none' {
  const { seller, service, origin } = upstream;
  if (seller?.billing === 'time') return 'certain';
  const isUnknown = service.protocol === openai && !service.isSigned && !origin.endsWith('api.openai.com');
  return isUnknown && !wasRejected && !ACCEPTS_COMPLETION_TOKENS.test(model) ? 'trial' : 'none';
}

/** Maximum number of models tracked per upstream. It is bounded because callers choose the names. */
const MAX_MODELS = 1_000;

/**
 * Tracks the body edits that upstreams have rejected. Upstreams are keyed by their `paths` object, because a signed
 * call uses a copy of the upstream that shares this object.
 */
export class RejectedEdits {
  /** Upstreams that reject the option to report usage in a stream. */
  readonly usageOption = new WeakSet<Upstream['paths']>();
  /**
   * The smallest cap at which each model has rejected a `trial` edit. It is tracked per model, because a gateway may
   * serve some models that accept the field and others that reject it. A smaller cap is still tried, because the server
   * may have rejected only the value.
   */
  readonly #leastTokens = new WeakMap<Upstream['paths'], Map<string, number>>();

  hasSecondCap({ paths }: Upstream, model: string, tokens: number): boolean {
    return tokens >= (this.#leastTokens.get(paths)?.get(model) ?? Number.POSITIVE_INFINITY);
  }

  addSecondCap({ paths }: Upstream, model: string, tokens: number): void {
    const byModel = this.#leastTokens.get(paths) ?? new Map<string, number>();
    if (byModel.size >= MAX_MODELS) byModel.clear();
    this.#leastTokens.set(paths, byModel.set(model, Math.min(tokens, byModel.get(model) ?? tokens)));
  }
}
