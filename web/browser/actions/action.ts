// Sends a user's actions to the server, and shows their results.

import { batch, signal } from '@preact/signals';
import type { ActionReply } from '../../../core/page/action-api.ts';
import type { Blocked, LimitRow, ProblemReply } from '../../../core/page/page-api.ts';
import { refresh } from '../data/polled.ts';
import { enterCode, send, type WriteRequest } from '../data/request.ts';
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
  readonly request?: Pick<Blocked, 'id' | 'sentence' | 'toolArguments'>;
  /** The token, if the action is an undo. The message of a failure offers it again. */
  readonly undo?: string;
};

export type OpenDialog =
  | { readonly kind: 'stop'; readonly agent: AgentRef }
  | { readonly kind: 'more'; readonly who: string; readonly limit: LimitRow }
  | { readonly kind: 'code'; readonly act: SimpleAction }
  | { readonly kind: 'sign-in' };

export const dialog = signal<OpenDialog | undefined>(undefined);

/** The server's request for a confirmation code, which the open dialog shows. */
export const codeNeeded = signal<ProblemReply | undefined>(undefined);

/** The result of the last action. See `ActionReply` for the meaning of `undo`. */
export const message = signal<{ readonly text: string; readonly undo: string | null } | undefined>(undefined);

/** Paths of the actions in flight, so that a second click does not repeat one. */
const sending = new Set<string>();

export function closeDialog(): void {
  dialog.value = undefined;
  codeNeeded.value = undefined;
}

/** Performs an action, or opens a dialog if it needs a confirmation code. */
export async function start(action: SimpleAction): Promise<void> {
  if (sending.has(action.change.path)) return;
  sending.add(action.change.path);
  const problem = await perform(action.change, '');
  sending.delete(action.change.path);
  if (codeNeeded.value !== undefined) dialog.value = { kind: 'code', act: action };
  else if (problem !== '') message.value = { text: problem, undo: action.undo ?? null };
}

/**
 * Sends an action. On success or a conflict, shows the result and returns ''. If it needs a confirmation code, sets
 * `codeNeeded` and returns ''. On any other error, returns the error message so that the user can retry.
 */
export async function perform(change: WriteRequest, code: string): Promise<string> {
  const wrongCode = code && (await enterCode({ code, process: codeNeeded.value?.process }));
  if (wrongCode !== '') return wrongCode;
  const reply = await send<ActionReply>(change);
  const needsCode = reply.kind === 'failed' && reply.status === 401 && session.value?.proof === 'code';
  codeNeeded.value = needsCode ? reply : undefined;
  if (needsCode) return '';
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
