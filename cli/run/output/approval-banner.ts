// Keeps a held call's approval request on the screen of a full-screen agent.

import type { AskedQuestion } from '../../../core/approvals/approval.ts';
import { type ApprovalPlace, describeHeld } from '../../approvals/approval-lines.ts';
import type { Terminal } from '../../command/command.ts';

/** Returns a function that shows the first of the requests that calls are waiting for. An empty list removes the banner. */
export function createApprovalBanner(
  { pin }: Pick<Terminal, 'pin'>,
  place: ApprovalPlace,
): (held: readonly AskedQuestion[], hasPrompt: boolean) => void {
  let pinned: string | undefined;
  let unpin: (() => void) | undefined;
  return ([first, ...others], hasPrompt) => {
    const describe = (request: AskedQuestion): string =>
      `flyball: ${describeHeld(request, others.length, place, hasPrompt)}`;
    const text = first && describe(first);
    if (text === pinned) return;
    const unpinPrevious = unpin;
    [pinned, unpin] = [text, first && pin?.(describe(first), describe({ ...first, shown: '' }))];
    unpinPrevious?.();
  };
}
