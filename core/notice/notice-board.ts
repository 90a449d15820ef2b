// The notices that are active, and what has changed since they were read last.

import { type Notice, subjectOf } from './notice.ts';

export type NoticeChanges = {
  /** Events that were not active before. */
  readonly begun: readonly Notice[];
  /** No longer so. */
  readonly ended: readonly Notice[];
  /** A summary of their group stands for them now. */
  readonly replaced: readonly Notice[];
};

export class NoticeBoard {
  #bySubject = new Map<string, Notice>();

  get active(): Notice[] {
    return [...this.#bySubject.values()];
  }

  /** Takes all that are active now. Those of the groups `elsewhere` have not ended: another process reads them. */
  take(notices: readonly Notice[], elsewhere: ReadonlySet<string>): NoticeChanges {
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
