// What stands behind the routes that generate: the fixed text, or a script.

import type { Generation } from './generation.ts';
import type { Reply } from './reply.ts';
import type { Api } from './script/script.ts';

/** What a route has made of a request: why it is invalid, or the fixed text and how to write an answer. */
export type Plan =
  | { readonly problem: string }
  | { readonly generation: Generation; toReply(generation: Generation): Reply };

export type ModelRequest = {
  readonly api: Api;
  readonly body: Buffer;
  /** The 400 of its API. */
  deny(problem: string): Reply;
};

export interface Model {
  answer(request: ModelRequest, plan: Plan): Reply;
}

/** Answers any history with the fixed text, and keeps nothing. */
export const FIXED_MODEL: Model = {
  answer: ({ deny }, plan) => ('problem' in plan ? deny(plan.problem) : plan.toReply(plan.generation)),
};
