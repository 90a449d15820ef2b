// What takes notices to one receiver: the port, and what every format says the same.

import { eventOf, type Notice } from '../../core/notice/notice.ts';
import type { NoticeChanges } from '../../core/notice/notice-board.ts';
import { digestOf } from '../digest.ts';

export interface Channel {
  /** Takes what has changed, and all that are active now. */
  take(changes: NoticeChanges, active: readonly Notice[]): void;
  /** Makes one attempt if one is due; with `isLast` as many as succeed. One call at a time. Never rejects. */
  send(isLast: boolean): Promise<void>;
}

/** Who sends. */
export type Origin = {
  readonly source: string;
  /** Undefined where nobody has said where the docs are read. */
  readonly runbook: URL | undefined;
};

/** The same for each attempt of every process. */
export function idOf(notice: Notice, { source }: Origin): string {
  return `notice_${digestOf([source, eventOf(notice)]).slice(0, 32)}`;
}

/** Its section of the runbook. */
export function runbookOf({ kind }: Notice, { runbook }: Origin): string {
  return `${runbook?.href.replace(/#.*/, '') ?? 'docs/notices.md'}#${kind.toLowerCase()}`;
}
