// Derives what rules need to know about a tool call from the conversation that led to it. The conversation is read only
// for a call that needs it.

import { actionsOfCall } from '../../../core/action/call-actions.ts';
import { isRequested, mayBeUnrequested } from '../../../core/action/unrequested-write.ts';
import { addressesOfCall } from '../../../core/address/argument-addresses.ts';
import type { Call } from '../../../core/call/call.ts';
import type { ToolPolicies } from '../../../core/decide/tool-policies.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import type { RequestDocument } from '../../protocol/tool-calls/request-document.ts';
import { ReadConversation } from './conversation.ts';
import type { WorkAllowance } from './work-allowance.ts';

/** Gives access to a model request. */
export type ConversationSource = { toDocument(): RequestDocument; toOfferedTools(): readonly string[] };

type Caller = { readonly call: Call; readonly userAgent?: string | undefined };

/** The facts of one model request. */
export class ConversationFacts {
  readonly #request: ConversationSource;
  readonly #caller: Caller;
  readonly #allowance: WorkAllowance;
  #conversation: ReadConversation | undefined;

  constructor(request: ConversationSource, caller: Caller, allowance: WorkAllowance) {
    this.#request = request;
    this.#caller = caller;
    this.#allowance = allowance;
  }

  /** Returns the call with the facts that these policies read. `isProgram` marks a program that makes other calls. */
  *addTo(call: Call, policies: ToolPolicies, isProgram: boolean): Steps<Call> {
    if (call.args === undefined) return call;
    const deletes = policies.reads('deletesOnlyScratchFiles') && actionsOfCall(call).includes('DeleteFiles');
    const writes = policies.reads('isUnrequestedWrite') && mayBeUnrequested(call);
    return {
      ...call,
      givenAddresses: policies.reads('hasUnknownAddress') ? yield* this.#givenIn(call, isProgram) : undefined,
      writtenFiles: deletes ? yield* (yield* this.#read()).writtenFiles(call) : undefined,
      isRequested: writes ? yield* isRequested(call, yield* this.#read()) : undefined,
    };
  }

  /** Frees the conversation, which refers to the request's body. */
  release(): void {
    this.#conversation = undefined;
  }

  *#givenIn(call: Call, isProgram: boolean): Steps<Call['givenAddresses']> {
    const addresses = addressesOfCall(call) ?? [];
    // Parsing a long command may have used up the slice.
    yield;
    if (addresses.length === 0) return undefined;
    // The addresses are checked in the program's calls. Checking them here too would ask for approval twice.
    return isProgram ? new Set(addresses) : yield* (yield* this.#read()).givenAmong(addresses);
  }

  *#read(): Steps<ReadConversation> {
    if (this.#conversation !== undefined) return this.#conversation;
    const { call, userAgent } = this.#caller;
    const offeredTools = this.#request.toOfferedTools();
    const sender = { client: call.client, userAgent, isSubagent: call.subagent !== undefined, offeredTools };
    this.#conversation = yield* ReadConversation.read(
      this.#request.toDocument().original,
      sender,
      this.#allowance,
    );
    return this.#conversation;
  }
}
