// Tracks the active notices, and computes what has changed since the last update.

import { type Notice, subjectOf } from './notice.ts';

export type NoticeChanges = {
  /** Events that were not active before. */
  readonly begun: readonly Notice[];
  /** Notices that are no longer active. */
  readonly ended: readonly Notice[];
  /** Notices that a summary of their group has replaced. */
  readonly replaced: readonly Notice[];
};

export class ActiveNotices {
  #bySubject = new Map<string, Notice>();

  get active(): Notice[] {
    return [...this.#bySubject.values()];
  }

  /**
   * Replaces the active notices. Notices in the `elsewhere` groups are not reported as ended, because another process
   * has taken them over.
   */
  update(notices: readonly Notice[], elsewhere: ReadonlySet<string>): NoticeChanges {
    const before = this.#bySubject;
    const now = new Map(notices.map((notice) => [subjectOf(notice), notice]));
    this.#bySubject = now;
    const begun = [...now].flatMap(([subject, notice]) =>
      before.get(subject)?.occasion === notice.occasion ? [] : [notice],
    );
    const gone = [...before].flatMap(([subject, notice]) =>
      now.has(subject) || elsewhere.has(notice.group ?? '') ? [] : [notice],
    );
    const summed = new Set(notices.flatMap(({ group, isSummary }) => (isSummary ? [group] : [])));
    return {
      begun,
      ended: gone.filter(({ group }) => !summed.has(group)),
      replaced: gone.filter(({ group }) => summed.has(group)),
    };
  }
}
