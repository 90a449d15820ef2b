// Finds the system instructions in a model request. They identify the agent if the request headers reveal only its HTTP
// library or SDK.

import { CLIENTS, type Client } from '../../lib/agent-env/clients.ts';

/** A request body with the offsets of its conversation items. For `itemBounds`, see `RequestFacts`. */
export type OutlinedBody = { readonly body: Buffer | undefined; readonly itemBounds?: readonly number[] };

const INSTRUCTED = CLIENTS.filter(({ instructions }) => instructions !== undefined);

/**
 * Returns the parts of a body that may contain the instructions: everything outside the conversation, and its first two
 * items. Some APIs put the system prompt in the first item, and OpenClaw moves part of it to the second.
 */
export function instructionsOf({
  body,
  itemBounds = [],
}: OutlinedBody): Record<'outside' | 'firstItems', readonly Buffer[]> {
  if (body === undefined || itemBounds.length === 0) return { outside: [], firstItems: [] };
  return {
    outside: [body.subarray(0, itemBounds[0]), body.subarray(itemBounds.at(-1))],
    firstItems: [0, 2].map((at) => body.subarray(itemBounds[at] ?? 0, itemBounds[at + 1] ?? 0)),
  };
}

/** The client whose `instructions` match the call; undefined if there is none. */
export function clientOfInstructions(
  userAgent: string | undefined,
  request: OutlinedBody,
): Client | undefined {
  return INSTRUCTED.find(({ instructions }) => {
    if (!instructions?.userAgent.test(userAgent ?? '')) return false;
    const { outside, firstItems } = instructionsOf(request);
    return [...outside, ...firstItems].some((part) => part.includes(instructions.text));
  });
}
