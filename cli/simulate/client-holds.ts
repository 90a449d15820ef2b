// How long simulated calls may be held. A decision log does not record the client of a call or its timeout.

import type { Call } from '../../core/call/call.ts';
import type { HoldPolicy } from '../../core/chain/hold-policy.ts';
import { toToolCallHold } from '../../sidecar/call/deadline.ts';
import type { RepeatableCall } from '../../sidecar/call/denied-callers.ts';
import { holdOf } from '../../sidecar/front-ends/http/caller.ts';
import { MCP_HOLD } from '../../sidecar/mcp/protocol.ts';

/** The default timeout that the OpenAI and Anthropic SDKs declare. */
export const SDK_TIMEOUT_MS = 600_000;

/**
 * Returns a function that gives each call's hold policy. Model clients declare `timeoutMs` (0 for none). Tool calls use
 * the hold policy of the MCP SDKs.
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
