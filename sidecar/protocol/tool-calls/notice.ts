// Creates the notice that an agent gets in place of a withheld tool call, and finds it again in later requests.
//
// A marked notice explains the denial, and shows its id. A plain notice is only a policy's `denialMessage`, on a line of
// its own. plain-notices.ts derives its id.

import { randomBytes } from 'node:crypto';
import type { Denial } from '../../../core/denial/denial.ts';
import { toCause } from '../../../core/denial/message.ts';
import { toToolResultText } from '../../../core/denial/tool-result.ts';

/**
 * The text that replaces a withheld call. `id` cannot be guessed without the conversation, because anyone who knows the
 * id can get the call restored in a request.
 */
export type ToolNotice = { readonly id: string; readonly text: string };

/** If a request contains a marked notice or refers to a notice, this string appears in it. */
export const NOTICE_MARKER = 'flyball';

/** The number of hexadecimal digits in a notice's id. */
export const NOTICE_ID_LENGTH = 24;

const NOTICE = /\n{0,2}\[The tool [^[\]]{1,2000}\(flyball ([0-9a-f]{24})(?:, decision \w{26})?\)\]\n{0,2}/g;

/**
 * Creates a notice. `decisionId` is for `flyball explain`; it is guessable, so it cannot be used to restore the call.
 * `plainId` is the id to use if the notice is plain.
 */
export function createNotice(tool: string, denial: Denial, decisionId: string, plainId?: string): ToolNotice {
  const id = plainId ?? randomBytes(NOTICE_ID_LENGTH / 2).toString('hex');
  if (denial.message !== undefined) return { id, text: `\n\n${denial.message}\n\n` };
  const remedy = denial.reason === 'APPROVAL_PENDING' && denial.remedy ? ` ${denial.remedy}` : '';
  const cause = (toCause(denial) + remedy).replaceAll(/[[\]]/g, '');
  return { id, text: `\n\n[${notRun(tool)} ${cause} (${NOTICE_MARKER} ${id}, decision ${decisionId})]\n\n` };
}

/** The marked form of a plain notice. It exists only while a request is being restored. */
export function toMarkedNotice(message: string, id: string): string {
  return `[The tool was not run: ${message.replaceAll(/[[\]]/g, '')} (${NOTICE_MARKER} ${id})]`;
}

/** Replaces each line that is one of these messages. */
export function replacePlainNotices(
  text: string,
  messages: readonly string[],
  replace: (message: string) => string,
): string {
  return text.replace(/[^\n]+/g, (line) => (messages.includes(line) ? replace(line) : line));
}

/** The error text that the model receives as the tool result. */
export function toErrorText(tool: string, denial: Denial): string {
  return `${notRun(tool)} ${toToolResultText(denial)}`;
}

/** Sanitizes a tool name from the model or the agent, for use in a message or a header. */
export function toPlainName(tool: string): string {
  return tool.slice(0, 128).replaceAll(/[^\w.:/-]/g, '?');
}

function notRun(tool: string): string {
  return `The tool ${toPlainName(tool)} was not run:`;
}

/** Strips ids, so that repeated notices for the same denial compare equal. */
export function withoutNoticeIds(text: string): string {
  return text.replace(NOTICE, (notice) => notice.slice(0, notice.lastIndexOf('(')));
}

/** Whether the text has a marked notice, or a plain one with one of these messages. */
export function hasNotice(text: string, messages: readonly string[]): boolean {
  return (
    text.search(NOTICE) >= 0 ||
    (messages.length > 0 && replacePlainNotices(text, messages, () => '') !== text)
  );
}

/**
 * Splits the text at notices, and replaces each with the result of `find`. Omits blank pieces. Returns undefined if
 * `find` matches none.
 */
export function splitAtNotices<Found extends object>(
  text: string,
  find: (id: string) => Found | undefined,
): (string | Found)[] | undefined {
  const pieces: (string | Found)[] = [];
  let from = 0;
  for (const { 0: notice, 1: id = '', index } of text.matchAll(NOTICE)) {
    const found = find(id);
    if (found === undefined) continue;
    pieces.push(text.slice(from, index), found);
    from = index + notice.length;
  }
  if (from === 0) return undefined;
  return [...pieces, text.slice(from)].filter((piece) => typeof piece !== 'string' || piece.trim() !== '');
}
