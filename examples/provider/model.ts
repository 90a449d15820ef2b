// The model behind the routes that generate text: a fixed text or a script.

import type { Generation } from './generation.ts';
import type { Reply } from './reply.ts';
import type { Api } from './script/script.ts';

/** A route's result for a request: why it is invalid, or the fixed text and a function that renders a response. */
export type Plan =
  { readonly problem: string } | { readonly generation: Generation; toReply(generation: Generation): Reply };

export type ModelRequest = {
  readonly api: Api;
  readonly body: Buffer;
  /** Builds the 400 response of the route's API. */
  deny(problem: string): Reply;
};

export interface Model {
  answer(request: ModelRequest, plan: Plan): Reply;
}

/** A stateless model that responds to any history with the fixed text. */
export const FIXED_MODEL: Model = {
  answer: ({ deny }, plan) => ('problem' in plan ? deny(plan.problem) : plan.toReply(plan.generation)),
};
