// The one place where a call is denied. Front ends put what comes out of it into the words of their protocol.

import type { Call } from '../../core/call/call.ts';
import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { CallContext } from './call-context.ts';
import { AT_ONCE, type Waited } from './waited.ts';

/** A call and why it is denied. What is absent is that of a call that was never decided. */
export type DeniedCall = {
  readonly call: Call;
  readonly denial: Denial;
  readonly id?: string;
  readonly waited?: Waited;
  /** See `DecidedCall`. */
  readonly decidingMs?: number;
  readonly modelChange?: ModelChange | undefined;
};

/** What its caller gets to know. */
export type RecordedDenial = { readonly denial: Denial; readonly decisionId: string };

/** Records that a call is denied. It was charged nowhere. */
export function deny(
  { governor, observer, nextDecisionId }: Pick<CallContext, 'governor' | 'observer' | 'nextDecisionId'>,
  { call, denial, id = nextDecisionId(), waited = AT_ONCE, decidingMs = 0, modelChange }: DeniedCall,
): RecordedDenial {
  const rest = { charged: undefined, shadow: undefined, modelChange };
  observer.decided({ id, call, revision: governor.revision, denial, waited, decidingMs, ...rest });
  return { denial, decisionId: id };
}
