// Who has made an agent's latest calls, so that views can tell which keys of a limit its next call would use.

import { isDeepStrictEqual } from 'node:util';
import type { Call, CustomValues } from '../../../core/call/call.ts';
import { toRecordedValues } from '../../../core/call/custom-parts.ts';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { type AgentCaller, MAX_CALLERS } from '../../../core/page/agent-activity.ts';

/** A caller is taken to have left once others have made calls for this long without it. */
const LEFT_AFTER_MS = 5 * MINUTE_MS;

type Entry = Pick<Call, 'agentAlias' | 'pod' | 'user' | 'userVerified' | 'session' | 'keys'> & {
  readonly isDenied: boolean;
  /** The members of the call's list claims under which it was denied. */
  readonly members: CustomValues | undefined;
  readonly atMs: number;
};

export class RecentCallers {
  /** Oldest first. */
  readonly #entries: Entry[] = [];

  add(call: Call, denial: Denial | undefined, atMs: number): void {
    const { agentAlias, pod, user, userVerified, session, keys } = call;
    const entries = this.#entries;
    const at = entries.findLastIndex(
      (each) => each.session === session && each.user === user && each.pod === pod && isSame(each.keys, keys),
    );
    if (at >= 0) entries.splice(at, 1);
    else if (entries.length === MAX_CALLERS) this.#evict();
    const [isDenied, members] = [denial !== undefined, denial?.violations[0]?.members];
    entries.push({ agentAlias, pod, user, userVerified, session, keys, isDenied, members, atMs });
  }

  /** Denied and allowed callers each keep half of the places, so that a crowd of one kind does not hide the other. */
  #evict(): void {
    const entries = this.#entries;
    const isDenied = 2 * entries.filter((each) => each.isDenied).length > MAX_CALLERS;
    entries.splice(
      entries.findIndex((each) => each.isDenied === isDenied),
      1,
    );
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

/** Consecutive calls with equal keys share one object, so the comparison is rarely needed. */
function isSame(a: Call['keys'], b: Call['keys']): boolean {
  return a === b || isDeepStrictEqual(a, b);
}
