// The current activity of the agents of connected sidecars. Each sidecar reports to every replica, so it is not stored.

import type { Approval } from '../../core/approvals/approval.ts';
import type { AgentActivity } from '../../core/page/agent-activity.ts';
import { MAX_DECISIONS, readActivity } from '../../lib/wire/activity-message.ts';
import type { SidecarIdentity } from '../sidecars/sidecar-hello.ts';

/** The maximum total size of all reports in characters, and the overhead counted per report. */
const ROOM = 48 * 2 ** 20;
const CHARACTERS_OF_ENTRY = 200;

/** An agent is judged by this many of its callers. That bounds the work for one with thousands of pods. */
const MAX_MERGED_CALLERS = 200;

type PostedActivity = {
  readonly namespace: string;
  readonly by: object;
  readonly size: number;
  readonly agents: readonly AgentActivity[];
};

export class ActivityBoard {
  readonly #room: number;
  /** The latest report of each sidecar, by instance id. */
  readonly #posted = new Map<string, PostedActivity>();
  readonly #sizes = new Map<string, number>();
  #size = 0;
  #merged: readonly AgentActivity[] | undefined;
  /** The agents with a call that waits for approval. */
  #waiting: readonly AgentActivity[] | undefined;

  constructor(room = ROOM) {
    this.#room = room;
  }

  /**
   * Replaces a sidecar's report. `by` is the sidecar's stream. A namespace may use at most as much space as it leaves
   * free for other namespaces. If it needs more, its agents are limited to one caller and decision each, or are not shown.
   * Returns the whole report.
   *
   * @throws The same errors as `readActivity`.
   */
  post(
    { instance, namespace }: Pick<SidecarIdentity, 'instance' | 'namespace'>,
    by: object,
    text: string,
  ): readonly AgentActivity[] {
    const all = readActivity(text, namespace);
    this.#remove(instance);
    const free = (this.#room - this.#size - (this.#sizes.get(namespace) ?? 0)) / 2;
    const agents =
      text.length < free / 100
        ? all
        : all.map((each) => ({
            ...each,
            callers: each.callers?.slice(-1),
            decisions: each.decisions.slice(0, 1),
          }));
    const size = CHARACTERS_OF_ENTRY + (agents === all ? text : JSON.stringify(agents)).length;
    const posted = { namespace, by, ...(size <= free ? { size, agents } : { size: 0, agents: [] }) };
    this.#posted.set(instance, posted);
    this.#count(namespace, posted.size);
    return all;
  }

  /** Removes the report of a stream that has ended. */
  ended(instance: string, by: object): void {
    if (this.#posted.get(instance)?.by === by) this.#remove(instance);
  }

  /** The number of sidecars that are connected and report. */
  get sidecars(): number {
    return this.#posted.size;
  }

  /** True if this sidecar is connected and reports. */
  has(instance: string): boolean {
    return this.#posted.has(instance);
  }

  /** The activity of each agent, merged across its sidecars. */
  get agents(): readonly AgentActivity[] {
    if (this.#merged !== undefined) return this.#merged;
    const all = [...this.#posted.values()].flatMap(({ agents }) => agents);
    this.#merged = [...Map.groupBy(all, ({ namespace, agent }) => `${namespace}\n${agent}`).values()].map(
      merge,
    );
    return this.#merged;
  }

  /** See `Approval.isWaiting`. Calls of any namespace may wait for the same cluster-wide budget. */
  isWaiting({ id, namespace, budget }: Approval): boolean {
    this.#waiting ??= [...this.#posted.values()].flatMap(({ agents }) =>
      agents.filter(({ waitsFor = [] }) => waitsFor.length > 0),
    );
    const near = this.#waiting.filter((each) => budget !== undefined || each.namespace === namespace);
    return near.some(({ waitsFor }) => waitsFor?.includes(id));
  }

  #remove(instance: string): void {
    const posted = this.#posted.get(instance);
    this.#posted.delete(instance);
    if (posted !== undefined) this.#count(posted.namespace, -posted.size);
  }

  #count(namespace: string, change: number): void {
    const size = (this.#sizes.get(namespace) ?? 0) + change;
    if (size === 0) this.#sizes.delete(namespace);
    else this.#sizes.set(namespace, size);
    this.#size += change;
    this.#merged = undefined;
    this.#waiting = undefined;
  }
}

/** Merges one agent's activity from several sidecars. `parts` must not be empty. */
function merge(parts: readonly AgentActivity[]): AgentActivity {
  return parts.reduce((a, b) => ({
    namespace: a.namespace,
    agent: a.agent,
    lastAllowedMs: Math.max(a.lastAllowedMs, b.lastAllowedMs),
    openCalls: a.openCalls + b.openCalls,
    heldCalls: a.heldCalls + b.heldCalls,
    callers: [a, b].flatMap(({ callers = [{}] }) => callers).slice(0, MAX_MERGED_CALLERS),
    decisions: a.decisions
      .concat(b.decisions)
      .sort((x, y) => y.atMs - x.atMs)
      .slice(0, MAX_DECISIONS),
  }));
}
