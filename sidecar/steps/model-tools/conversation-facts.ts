// Derives what rules need to know about a tool call from the conversation that led to it. Each part of the conversation
// is read at most once, and only for a call that needs it.

import { actionsOfCall } from '../../../core/action/call-actions.ts';
import { filesWrittenBy } from '../../../core/action/scratch-files.ts';
import { mayBeUnrequested, RequestCheck } from '../../../core/action/unrequested-write.ts';
import { addressesOfCall } from '../../../core/address/argument-addresses.ts';
import { addressesInMessages } from '../../../core/address/unknown-addresses.ts';
import type { Call } from '../../../core/call/call.ts';
import type { ToolPolicies } from '../../../core/decide/tool-policies.ts';
import { earlierCallsOf, resultTextsOf } from '../../protocol/tool-calls/history-items.ts';
import { promptTextsOf, userTextsOf } from '../../protocol/tool-calls/prompt-texts.ts';
import type { RequestDocument } from '../../protocol/tool-calls/request-document.ts';

/** Gives access to a model request. */
export type ConversationSource = { toDocument(): RequestDocument; toOfferedTools(): readonly string[] };

/** The facts of one model request. */
export class ConversationFacts {
  readonly #request: ConversationSource;
  readonly #isSubagent: boolean;
  #addresses: ReadonlySet<string> | undefined;
  #writtenFiles: ReadonlySet<string> | undefined;
  #requestCheck: RequestCheck | undefined;

  constructor(request: ConversationSource, isSubagent: boolean) {
    this.#request = request;
    this.#isSubagent = isSubagent;
  }

  /** Returns the call with the facts that these policies read. `isProgram` marks a program that makes other calls. */
  addTo(call: Call, policies: ToolPolicies, isProgram: boolean): Call {
    if (call.args === undefined) return call;
    return {
      ...call,
      givenAddresses: policies.reads('hasUnknownAddress')
        ? this.#givenAddressesOf(call, isProgram)
        : undefined,
      writtenFiles: policies.reads('deletesOnlyScratchFiles') ? this.#writtenFilesFor(call) : undefined,
      isRequested: policies.reads('isUnrequestedWrite') ? this.#isRequested(call) : undefined,
    };
  }

  #givenAddressesOf(call: Call, isProgram: boolean): Call['givenAddresses'] {
    const addresses = new Set(addressesOfCall(call));
    if (addresses.size === 0) return undefined;
    // The addresses are checked in the program's calls. Checking them here too would ask for approval twice.
    if (isProgram) return addresses;
    this.#addresses ??= addressesInMessages(promptTextsOf(this.#request.toDocument(), this.#isSubagent));
    return addresses.intersection(this.#addresses);
  }

  #writtenFilesFor(call: Call): Call['writtenFiles'] {
    if (!actionsOfCall(call).includes('DeleteFiles')) return undefined;
    this.#writtenFiles ??= filesWrittenBy(
      earlierCallsOf(this.#request.toDocument()).map(({ name, args }) => ({
        ...call,
        tool: name,
        toolNames: [name],
        args,
        actionParameters: undefined,
      })),
    );
    return this.#writtenFiles;
  }

  #isRequested(call: Call): Call['isRequested'] {
    if (!mayBeUnrequested(call)) return undefined;
    if (this.#requestCheck === undefined) {
      const document = this.#request.toDocument();
      const requests = this.#isSubagent ? [] : userTextsOf(document);
      this.#requestCheck = new RequestCheck({
        requests,
        results: resultTextsOf(document),
        offeredTools: this.#request.toOfferedTools(),
        calledTools: earlierCallsOf(document).map(({ name }) => name),
      });
    }
    return this.#requestCheck.isRequested(call);
  }
}
