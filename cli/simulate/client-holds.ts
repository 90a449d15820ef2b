// Determines how long simulated calls may be held. This has to be assumed, because a decision log records neither a
// call's client nor its timeout.

import type { Call } from '../../core/call/call.ts';
import type { HoldPolicy } from '../../core/chain/hold-policy.ts';
import { toToolCallHold } from '../../sidecar/call/deadline.ts';
import type { RepeatableCall } from '../../sidecar/call/denied-callers.ts';
import { holdOf } from '../../sidecar/front-ends/http/caller.ts';
import { MCP_HOLD } from '../../sidecar/mcp/protocol.ts';

/** The default timeout that the OpenAI and Anthropic SDKs declare. */
export const SDK_TIMEOUT_MS = 600_000;

/**
 * Returns a function that gives the hold policy for a call. Model clients are assumed to declare a timeout of
 * `timeoutMs`, where 0 means no timeout. Tool calls use the hold policy for the MCP SDKs.
 */
export function createClientHolds(timeoutMs: number): (call: Call) => HoldPolicy {
  const modelHold = holdOf(
    { timeoutHeaders: ['timeout'] },
    new Map([['timeout', String(timeoutMs / 1_000)]]),
  );
  const toolCallHold = toToolCallHold(modelHold);
  return ({ isFromModel, toolNames }) =>
    isFromModel ? toolCallHold : toolNames.length > 0 ? MCP_HOLD : modelHold;
}

/** Identifies a call by its client number. A later call with the same number counts as a retry. */
export function toRepeatable(client: number): RepeatableCall {
  return { digest: client, connection: { id: client, isOpen: true }, repeats: undefined };
}
