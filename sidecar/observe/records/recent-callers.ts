// Who has made an agent's latest calls, so that views can tell which keys of a limit its next call would use.

import type { Call, CustomValues } from '../../../core/call/call.ts';
import { toRecordedValues } from '../../../core/call/custom-parts.ts';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import { type AgentCaller, MAX_CALLERS } from '../../../core/page/agent-activity.ts';

/** A caller is taken to have left once others have made calls for this long without it. */
const LEFT_AFTER_MS = 5 * MINUTE_MS;

type Entry = Pick<Call, 'agentAlias' | 'pod' | 'user' | 'userVerified' | 'session' | 'keys'> & {
  readonly members: CustomValues | undefined;
  readonly atMs: number;
};

export class RecentCallers {
  /** Oldest first. */
  readonly #entries: Entry[] = [];

  /** `members` are those of the call's list claims under which it was denied. */
  add(call: Call, members: CustomValues | undefined, atMs: number): void {
    const { agentAlias, pod, user, userVerified, session, keys } = call;
    const entries = this.#entries;
    const at = entries.findLastIndex(
      (each) => each.session === session && each.user === user && each.pod === pod,
    );
    if (at >= 0 || entries.length === MAX_CALLERS) entries.splice(Math.max(0, at), 1);
    entries.push({ agentAlias, pod, user, userVerified, session, keys, members, atMs });
  }

  list(): AgentCaller[] {
    const fromMs = (this.#entries.at(-1)?.atMs ?? 0) - LEFT_AFTER_MS;
    return this.#entries
      .filter(({ atMs }) => atMs >= fromMs)
      .map(({ agentAlias, pod, user, userVerified: isVerified, session, keys, members }) => ({
        agentAlias,
        pod,
        user,
        isVerified,
        session,
        keys: keys && toRecordedValues(keys, members),
      }));
  }
}
