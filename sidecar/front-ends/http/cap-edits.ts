// Works out the output cap with which a model call goes out. Servers differ in the fields that they obey: Ollama ignores
// `max_completion_tokens`, OpenAI's newer models reject `max_tokens`, and some providers reject both together. Under a
// strict limit the body is edited until the cap holds. Otherwise it stays as it is.

import type { AllowedCall } from '../../call/allowed-call.ts';
import type { Splice } from '../../protocol/json/body-splice.ts';
import { TAKES_COMPLETION_TOKENS } from '../../protocol/openai/chat/request.ts';
import { openai } from '../../protocol/openai/protocol.ts';
import type { OutputField } from '../../protocol/protocol.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { KnownFacts } from './read-request.ts';

/** The output cap of a request as it is sent. */
export type CapEdits = {
  /** The cap that a strict limit imposed, for each answer and for all. Undefined if the call keeps its own. */
  readonly imposed: { readonly each: number; readonly all: number } | undefined;
  /** The most output tokens of the call; undefined if no cap is known to hold. */
  readonly mostTokens: number | undefined;
  readonly splices: readonly Splice[];
  /** Adds `max_tokens` for a server that may need it or reject it. */
  readonly trial: { readonly splice: Splice; readonly onRejected: () => void } | undefined;
};

const NO_SPLICES: readonly Splice[] = [];

/** `rejections` keeps a `trial` from being repeated in vain. */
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
  // A cap of 0 has no equivalent that every server obeys.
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

/** The cap that the limits or the request state, without the edits that make it hold. */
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
 * Whether to send `max_tokens` too. The model servers that a user can name all accept it. It is worth a trial if the
 * address of OpenAI leads to an unknown server, and the model is not one of OpenAI's.
 */
function secondCapNeed(
  upstream: Upstream,
  model: string,
  wasRejected: boolean,
): 'certain' | 'trial' | 'none' {
  const { seller, service, origin } = upstream;
  if (seller?.billing === 'time') return 'certain';
  const isUnknown = service.protocol === openai && !service.isSigned && !origin.endsWith('api.openai.com');
  return isUnknown && !wasRejected && !TAKES_COMPLETION_TOKENS.test(model) ? 'trial' : 'none';
}

/** The most models that are remembered for one upstream. It is bounded because callers choose the names. */
const MAX_MODELS = 1_000;

/** The edits of a body that upstreams have rejected. Each is known by its `paths`, which the copy for a signed call shares. */
export class RejectedEdits {
  /** Upstreams that reject the option to report usage in a stream. */
  readonly usageOption = new WeakSet<Upstream['paths']>();
  /**
   * The smallest cap with which each model has rejected a `trial`. A gateway may serve models of both kinds. A smaller
   * cap is tried again, because the server may have rejected only the size.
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
