// Summarizes how many tokens each model in a batch can use. A summary contains no prompt text and no prices. It can
// therefore be stored when a file is uploaded, and priced later when the batch starts.

import * as z from 'zod/mini';
import type { Steps } from '../../../lib/runtime/slices.ts';
import { scanOf } from '../json/json-outline.ts';
import type { CallFacts, Endpoint, RequestFacts } from '../protocol.ts';
import { modelsBeside } from '../read-request/other-models.ts';
import { offersIn } from '../tool-calls/offered-tools.ts';
import { RequestDocument } from '../tool-calls/request-document.ts';

/** Maximum number of models in a batch. Each model becomes a call with its own reservation. */
const MAX_MODELS = 16;

/**
 * The width of a prompt size class. The price per token depends on the prompt length, and providers change it only at
 * 100,000 tokens, and at higher multiples of 8,000. All requests in one class therefore have the same price.
 */
const CLASS_TOKENS = 8_000;
const SHORT_TOKENS = 100_000;
const LAST_CLASS = 1_008_000 / CLASS_TOKENS;

const count = z.number().check(z.nonnegative());

const SIZE_CLASS = z.object({
  requests: count,
  /** Both input token counts are estimated the same way as for strict limits. */
  longestPrompt: count,
  inputTokens: count,
  /** The sum of the output caps. */
  outputTokens: count,
  /** The number of responses without a cap. */
  uncapped: count,
});

const MODEL_INPUT = z.object({
  model: z.string(),
  sizes: z.array(SIZE_CLASS),
  /** Whether any request has images, audio or files. */
  hasMedia: z.boolean(),
  /** Whether any request refers to input that it does not contain. */
  hasReferences: z.boolean(),
  /** Whether any request chooses a region, which may cost a surcharge. */
  isRegional: z.boolean(),
  /** Whether any request lets the provider run tools or other models. The cost of such a request cannot be capped. */
  isUnbounded: z.boolean(),
});

const BATCH_INPUT = z.object({
  kind: z.literal('read'),
  /** The API path of the batch's requests. */
  endpoint: z.string(),
  requests: count,
  /** Empty if the batch costs nothing. */
  models: z.array(MODEL_INPUT),
  offersTools: z.boolean(),
  /** The user and session, if they are the same in all requests. */
  user: z.optional(z.string()),
  session: z.optional(z.string()),
});

/** Validates a stored summary. `why` is one sentence with the cause and the fix, and never quotes the input. */
export const INPUT_SUMMARY = z.union([
  BATCH_INPUT,
  z.object({ kind: z.literal('unreadable'), why: z.string() }),
]);

export type SizeClass = z.infer<typeof SIZE_CLASS>;
export type ModelInput = z.infer<typeof MODEL_INPUT>;
export type BatchInput = z.infer<typeof BATCH_INPUT>;
export type InputSummary = z.infer<typeof INPUT_SUMMARY>;
export type UnreadableInput = Exclude<InputSummary, BatchInput>;

/** Estimates how many input tokens to reserve for a call under a strict limit. */
export type InputEstimator = (call: CallFacts, body: Buffer) => number;

export function unreadable(why: string): UnreadableInput {
  return { kind: 'unreadable', why };
}

/** Returns the summary of a batch with an invalid request. `place` locates it, such as `Line 3 of the input file`. */
export function invalidRequest(place: string, problem = 'it has no request body'): InputSummary {
  return unreadable(`${place} is invalid (${problem}): correct or remove it.`);
}

/** Builds the summary of one batch. */
export class InputTally {
  readonly #estimate: InputEstimator;
  readonly #input: BatchInput = { kind: 'read', endpoint: '', requests: 0, models: [], offersTools: false };

  constructor(estimate: InputEstimator) {
    this.#estimate = estimate;
  }

  /** Adds a request. Returns why it is invalid, or undefined if it was added. */
  *add(endpoint: Endpoint, body: Buffer): Steps<string | undefined> {
    const scan = yield* scanOf(body);
    const parsed = endpoint.parseInSteps ? yield* endpoint.parseInSteps(scan) : endpoint.parseRequest(body);
    if (parsed.kind === 'invalid') return parsed.problem;
    const input = this.#input;
    for (const call of parsed.facts.calls) {
      const isFirst = input.requests++ === 0;
      input.user = isFirst || input.user === call.user ? call.user : undefined;
      input.session = isFirst || input.session === call.session ? call.session : undefined;
      input.offersTools ||= offersTools(endpoint, call, body);
      // Each fallback model or tool model may be billed in addition to the requested model.
      const others = modelsBeside(call)?.map(({ model }) => model) ?? [];
      for (const model of new Set([call.model, ...others])) this.#addCall({ ...call, model }, parsed.facts);
    }
    yield;
    return undefined;
  }

  /** Summarizes the added requests. `endpoint` is their API path. */
  toSummary(endpoint: string): InputSummary {
    return this.#input.models.length > MAX_MODELS
      ? unreadable(`The batch has more than ${MAX_MODELS} models: split it.`)
      : { ...this.#input, endpoint };
  }

  #addCall(call: CallFacts, { body, answers = 1 }: RequestFacts): void {
    const { models } = this.#input;
    if (models.length > MAX_MODELS) return;
    const ofModel =
      models.find(({ model }) => model === call.model) ?? added(models, toModelInput(call.model));
    ofModel.hasMedia ||= call.features?.media !== 0;
    ofModel.hasReferences ||= call.features?.references !== undefined;
    ofModel.isRegional ||= body.includes('"inference_geo"');
    ofModel.isUnbounded ||= call.isUnbounded === true || call.otherModels !== undefined;
    const tokens = this.#estimate(call, body);
    const size =
      ofModel.sizes.find(({ longestPrompt }) => classOf(longestPrompt) === classOf(tokens)) ??
      added(ofModel.sizes, { requests: 0, longestPrompt: 0, inputTokens: 0, outputTokens: 0, uncapped: 0 });
    size.requests += 1;
    size.longestPrompt = Math.max(size.longestPrompt, tokens);
    size.inputTokens += tokens;
    if (call.maxOutputTokens === undefined) size.uncapped += answers;
    else size.outputTokens += call.maxOutputTokens;
  }
}

function toModelInput(model: string): ModelInput {
  return { model, sizes: [], hasMedia: false, hasReferences: false, isRegional: false, isUnbounded: false };
}

function classOf(promptTokens: number): number {
  return promptTokens <= SHORT_TOKENS ? 0 : Math.min(Math.ceil(promptTokens / CLASS_TOKENS), LAST_CLASS);
}

function added<Item>(list: Item[], item: Item): Item {
  list.push(item);
  return item;
}

/** Whether the model can call a tool. The tools may also come from something that the provider stores. */
function offersTools({ tools }: Endpoint, { missing }: CallFacts, body: Buffer): boolean {
  if (missing !== undefined) return true;
  if (tools === undefined) return false;
  const request = new RequestDocument(body);
  return offersIn(tools, request).length > 0;
}
