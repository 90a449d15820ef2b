// How long simulated calls may be held. A decision log does not record the client of a call or its timeout.

import type { Call } from '../../core/call/call.ts';
import type { HoldPolicy } from '../../core/chain/hold-policy.ts';
import { toToolCallHold } from '../../sidecar/call/deadline.ts';
import type { RepeatableCall } from '../../sidecar/call/denied-callers.ts';
import { holdOf } from '../../sidecar/front-ends/http/caller.ts';
import { MCP_HOLD } from '../../sidecar/mcp/protocol.ts';

/** The default timeout that the SDKs of OpenAI and Anthropic announce. */
export const SDK_TIMEOUT_MS = 600_000;

/**
 * Returns the hold of each call. Model clients announce `timeoutMs` (0 for none). Tool calls are held as for the MCP
 * SDKs.
 */
export function createClientHolds(timeoutMs: number): (call: Call) => HoldPolicy {
  const ofModels = holdOf({ timeoutHeaders: ['timeout'] }, new Map([['timeout', String(timeoutMs / 1_000)]]));
  const ofToolCalls = toToolCallHold(ofModels);
  return ({ isFromModel, toolNames }) =>
    isFromModel ? ofToolCalls : toolNames.length > 0 ? MCP_HOLD : ofModels;
}

/** A call of the client with this number. A later one with the same number counts as its retry. */
export function toRepeatable(client: number): RepeatableCall {
  return { digest: client, connection: { id: client, isOpen: true }, repeats: undefined };
}
