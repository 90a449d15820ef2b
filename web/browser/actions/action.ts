// Sends a user's actions to the server, and shows their results.

import { batch, signal } from '@preact/signals';
import type { ActionReply, Blocked, LimitRow } from '../../../core/page/page-api.ts';
import { refresh } from '../data/polled.ts';
import { send, type WriteRequest } from '../data/request.ts';
import { session } from '../data/session.ts';
import type { AgentRef } from '../parts/link.tsx';

/** An action that needs no further input. `title` describes it in full, and `verb` labels its button. */
export type SimpleAction = {
  readonly title: string;
  readonly verb: string;
  readonly change: WriteRequest;
  /**
   * The approval request being decided. The confirmation dialog shows it again, because the dialog covers the request's
   * row.
   */
  readonly request?: Pick<Blocked, 'sentence' | 'toolArguments'>;
};

export type OpenDialog =
  | { readonly kind: 'stop'; readonly agent: AgentRef }
  | { readonly kind: 'more'; readonly who: string; readonly limit: LimitRow }
  | { readonly kind: 'code'; readonly act: SimpleAction }
  | { readonly kind: 'sign-in' };

export const dialog = signal<OpenDialog | undefined>(undefined);

/** The result of the last action. See `ActionReply` for the meaning of `undo`. */
export const message = signal<{ readonly text: string; readonly undo: string | null } | undefined>(undefined);

/** Paths of the actions in flight, so that a second click does not repeat one. */
const sending = new Set<string>();

export const needsCode = (): boolean => session.value?.proof === 'code';

export function closeDialog(): void {
  dialog.value = undefined;
}

/** Performs an action, first prompting for the confirmation code if required. */
export async function start(action: SimpleAction): Promise<void> {
  if (needsCode()) {
    dialog.value = { kind: 'code', act: action };
    return;
  }
  if (sending.has(action.change.path)) return;
  sending.add(action.change.path);
  const problem = await perform(action.change, '');
  sending.delete(action.change.path);
  if (problem !== '') message.value = { text: problem, undo: null };
}

/**
 * Sends an action. On success or a conflict, shows the result and returns ''. On any other error, returns the error
 * message so that the user can retry.
 */
export async function perform(change: WriteRequest, code: string): Promise<string> {
  const reply = await send<ActionReply>(change, code);
  refresh();
  if (reply.kind === 'failed' && reply.status === 0)
    return `${reply.detail} Check the Activity view to see whether the action was applied.`;
  if (reply.kind === 'failed' && reply.status !== 409) return reply.detail;
  batch(() => {
    closeDialog();
    message.value =
      reply.kind === 'value'
        ? { text: reply.value.message, undo: reply.value.undo }
        : { text: reply.detail, undo: null };
  });
  return '';
}
