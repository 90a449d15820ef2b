// What an owner may know of a call.

import type { Call } from '../call.ts';
import type { SharedCall } from './messages.ts';

/** Keys are made of it. Arguments and paths stay with the sidecar. */
export function toSharedCall({
  kind,
  toolNames,
  pathTool,
  isFromModel,
  method,
  path,
  inputTokens,
  maxOutputTokens,
  args,
  ...rest
}: Call): SharedCall {
  return rest;
}

/** What an owner need not know of a call. */
const ANY_CALL: Omit<Call, keyof SharedCall> = {
  kind: 'HTTP',
  toolNames: [],
  method: '',
  path: '',
  inputTokens: 0,
  maxOutputTokens: 0,
  args: undefined,
};

/** What an owner was told of a call, as a call. */
export function toWholeCall(call: SharedCall): Call {
  return { ...ANY_CALL, ...call };
}
