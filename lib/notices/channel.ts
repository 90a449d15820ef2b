// The interface that delivers notices to one receiver, and the fields that all formats share.

import type { NoticeChanges } from '../../core/notices/active-notices.ts';
import { eventOf, type Notice, namespaceOfNotice } from '../../core/notices/notice.ts';
import { hasWildcard } from '../../core/policy/value/glob.ts';
import { digestOf } from '../wire/digest.ts';

export interface Channel {
  /** Accepts the changes and all currently active notices. */
  accept(changes: NoticeChanges, active: readonly Notice[]): void;
  /**
   * Makes one delivery attempt if one is due. With `isLast`, keeps sending until an attempt fails or nothing is left.
   * Must not be called concurrently. Never rejects.
   */
  send(isLast: boolean): Promise<void>;
}

/** The sender of notices. */
export type Origin = {
  readonly source: string;
  /** The URL of the runbook; undefined if none is configured. */
  readonly runbook: URL | undefined;
  /** The URL of the web UI; undefined if it is unknown. */
  readonly page: URL | undefined;
  /** The only namespace of a standalone process, which messages need not name. */
  readonly ownNamespace?: string | undefined;
};

/** The id of a notice. It is the same in every attempt and every process. */
export function idOf(notice: Notice, { source }: Origin): string {
  return `notice_${digestOf([source, eventOf(notice)]).slice(0, 32)}`;
}

/** The link to the notice's section of the runbook. */
export function runbookOf({ kind }: Notice, { runbook }: Origin): string {
  return `${runbook?.href.replace(/#.*/, '') ?? 'docs/help/runbook.md'}#${kind.toLowerCase()}`;
}

/** The link to the notice's namespace, and its approval request or agent, in the web UI; undefined if the address of the web UI is unknown. */
export function pageOf(notice: Notice, { page }: Origin): string | undefined {
  const [namespace, { agent, request }] = [namespaceOfNotice(notice), notice.labels];
  if (page === undefined || namespace === undefined) return page?.href;
  const panel = agent === undefined || hasWildcard(agent) ? {} : { agent, agentNamespace: namespace };
  return new URL(
    `?${new URLSearchParams({ namespace, ...(request === undefined ? panel : { request }) })}`,
    page,
  ).href;
}
