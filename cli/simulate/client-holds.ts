// How long the calls of a simulation may be held. No log says which client made a call, or how long it would wait.

import type { Call } from '../../core/call/call.ts';
import { holdOf, MCP_HOLD } from '../../sidecar/http-proxy/caller.ts';
import type { Caller } from './simulated-sidecar.ts';

/** The deadline that the SDKs of OpenAI and Anthropic announce unless they are given another. */
export const SDK_TIMEOUT_MS = 600_000;

export type ClientHold = Omit<Caller, 'callerHash'>;

/** For clients of models that announce this deadline; 0 for none. Tools are called as the SDKs of MCP do. */
export function createClientHolds(timeoutMs: number): (call: Call) => ClientHold {
  const ofModels = holdOf({ timeoutHeaders: ['timeout'] }, new Map([['timeout', String(timeoutMs / 1_000)]]));
  const ofAnswers = { ...ofModels, isPatient: true, isHeldFirst: true };
  return ({ isFromModel, toolNames }) =>
    isFromModel ? ofAnswers : toolNames.length > 0 ? MCP_HOLD : ofModels;
}
