// The web UI state as seen by one viewer. All views built within the same second share one scene.

import { matchesAny } from '../policy/value/glob.ts';
import type { AgentActivity } from './agent-activity.ts';
import { type BlockCause, findCauses, limitOfDecision } from './causes.ts';
import { addOutlook } from './limit-outlook.ts';
import type { AgentState, LimitRow } from './page-api.ts';
import type { PageState, SidecarCounts } from './page-source.ts';
import { isCommon, ShownLimits, shareOf } from './shown-limits.ts';
import { reaches, toNameKey, type ViewerContext } from './viewer-context.ts';

/** An agent counts as running for this long after its last call. */
const RUNNING_MS = 5 * 60_000;

export class Scene {
  readonly context: ViewerContext;
  /** The unfiltered state of all namespaces. Views must not read namespaced data from it. */
  readonly state: PageState;
  readonly limits: ShownLimits;
  readonly causes: readonly BlockCause[];
  /** The visible agents, by `toNameKey`. */
  readonly agents = new Map<string, AgentActivity>();
  /** The first blocking cause of each blocked agent, keyed by `toNameKey`. */
  readonly blocked = new Map<string, BlockCause>();
  readonly #inNamespace = new Map<string, number>();

  constructor(state: PageState, context: ViewerContext) {
    const agents = state.agents.filter(({ namespace }) => reaches(context.shown, namespace));
    this.context = context;
    this.state = state;
    this.limits = new ShownLimits(state.limits, context, state.pod);
    const running = new Map(
      state.runningAgents?.map((each) => [toNameKey(each.namespace, each.agent), each]),
    );
    const current =
      state.savedNote === undefined
        ? agents
        : agents.map(
            (each) => running.get(toNameKey(each.namespace, each.agent)) ?? { ...each, decisions: [] },
          );
    this.causes = findCauses({ ...state, agents: current, limits: this.limits }, context);
    addOutlook(this.limits.all, { causes: this.causes, agents }, context.wallMs);
    for (const each of agents) {
      this.agents.set(toNameKey(each.namespace, each.agent), each);
      this.#inNamespace.set(each.namespace, (this.#inNamespace.get(each.namespace) ?? 0) + 1);
    }
    for (const cause of this.causes.toReversed())
      for (const { namespace, name } of cause.agents) this.blocked.set(toNameKey(namespace, name), cause);
  }

  /** The sidecar counts of the shown namespaces. */
  get sidecars(): SidecarCounts {
    const { sidecars, sidecarsIn } = this.state;
    const { shown } = this.context;
    if (shown === 'all' || sidecarsIn === undefined) return sidecars;
    const sumOf = (kind: keyof SidecarCounts): number =>
      [...shown].reduce((sum, namespace) => sum + (sidecarsIn.get(namespace)?.[kind] ?? 0), 0);
    return { connected: sumOf('connected'), silent: sumOf('silent'), behind: sumOf('behind') };
  }

  /** The agent's state, or null if it is unknown, as with saved usage. */
  stateOf(namespace: string, name: string): AgentState | null {
    const place = toNameKey(namespace, name);
    const blocked = this.blocked.get(place);
    if (blocked !== undefined) return blocked.state;
    const { heldCalls = 0, openCalls = 0, lastAllowedMs = 0 } = this.agents.get(place) ?? {};
    if (heldCalls > 0) return 'held';
    if (openCalls > 0 || lastAllowedMs > this.context.wallMs - RUNNING_MS) return 'running';
    return this.state.savedNote === undefined ? 'idle' : null;
  }

  /**
   * Returns the limits that are known to count an agent's calls, most used first. A limit is included if its key
   * contains the agent's name, or if it has denied or held one of the agent's calls. The limits of the agent's process
   * and namespace are included if it is the only agent there.
   */
  limitsOf(namespace: string, name: string): LimitRow[] {
    const { limits } = this;
    const activity = this.agents.get(toNameKey(namespace, name));
    const isAlone =
      activity !== undefined && this.state.savedNote === undefined && this.#inNamespace.get(namespace) === 1;
    const found = new Set([
      ...limits.withValue('agent', name, namespace),
      ...(isAlone ? limits.withValue('pod', this.state.pod ?? '', namespace) : []),
      ...(activity?.decisions.flatMap((each) => limitOfDecision(limits, activity, each) ?? []) ?? []),
      ...(isAlone
        ? limits.all.filter(
            (each) =>
              each.namespace === namespace && isCommon(each.row) && matchesAny(each.view.match.agents, name),
          )
        : []),
    ]);
    return [...found].map(({ row }) => row).sort((a, b) => shareOf(b) - shareOf(a));
  }
}
