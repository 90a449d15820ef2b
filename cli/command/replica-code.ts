// Asks for the confirmation code of a control replica. As for a sidecar, it is read from standard input.

import type { Post } from '../../lib/admin/client.ts';
import { toCodeHeader } from '../../lib/admin/code-header.ts';
import { CODE_HEADER, NO_CODE } from '../../lib/admin/confirmation.ts';
import { isForeign, THIS_MACHINE, type ViewResponse } from '../../lib/admin/view-client.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { Terminal } from './command.ts';

const NO_TERMINAL =
  'has no confirmation code, because it was started without a terminal: restart it with --confirmation sha256:HASH, or with --confirmation none if no agent runs under its account (docs/guides/stops-and-runaways.md#the-confirmation-code)';

/**
 * Posts an action to the replica at `control`. Prompts for codes until one is accepted, or the user enters an empty line.
 * @throws Problem (UNAVAILABLE) if the action needs a code, and none was accepted.
 */
export async function postToReplica(control: URL, terminal: Terminal, post: Post): Promise<ViewResponse> {
  const fail = (cause: string): Problem =>
    new Problem('UNAVAILABLE', `the replica at ${control.origin} ${cause}`);
  for (let code = NO_CODE; code !== '';) {
    const fetched = await post({ [CODE_HEADER]: code });
    if (fetched.kind !== 'rejected' || isForeign(fetched)) return fetched;
    if (fetched.status === 403 && THIS_MACHINE.test(control.hostname)) throw fail(NO_TERMINAL);
    if (fetched.status !== 401) return fetched;
    if (code !== NO_CODE) terminal.err('incorrect confirmation code\n');
    code = toCodeHeader(
      await terminal.readLine(
        `Enter the confirmation code for the replica at ${control.origin} (shown in its terminal, unless you chose your own): `,
      ),
    );
  }
  throw fail(
    'requires its confirmation code for this action: type it at the prompt, or pipe it into this command',
  );
}
