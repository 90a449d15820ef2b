// The next messages of one sidecar's stream. Reading a few ahead lets a replica that is behind skip outdated reports.
// Further messages stay in the stream, whose flow control then stops the sidecar.

import { isOutdatedBy } from '../../core/lease/protocol/outdated-report.ts';
import type { SidecarReport } from '../../core/lease/protocol/reserve-messages.ts';

const READ_AHEAD = 16;

/** Holds at most READ_AHEAD messages, in order. */
export class MessageBacklog<Message extends { readonly report?: SidecarReport }> {
  readonly #read: () => Message | undefined;
  readonly #messages: Message[] = [];

  /** `read` returns the stream's next message, or undefined if none has arrived. */
  constructor(read: () => Message | undefined) {
    this.#read = read;
  }

  get length(): number {
    return this.#messages.length;
  }

  /** Removes and returns the first message that is not outdated; undefined if there is none. */
  take(): Message | undefined {
    while (this.#messages.length < READ_AHEAD) {
      const message = this.#read();
      if (message === undefined) break;
      this.#messages.push(message);
    }
    const first = this.#messages.findIndex(({ report }) => report === undefined || !this.#isOutdated(report));
    return this.#messages.splice(0, first + 1).at(-1);
  }

  #isOutdated(report: SidecarReport): boolean {
    return this.#messages.some((later) => later.report !== undefined && isOutdatedBy(report, later.report));
  }
}
