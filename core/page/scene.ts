// The web UI state as seen by one viewer. All views built within the same second share one scene.

import { activeAt } from '../stops/stop-action.ts';
import { type AgentActivity, toIdleAgent } from './agent-activity.ts';
import { CallerLimits } from './caller-limits.ts';
import { type AgentStanding, type BlockCause, findCauses } from './causes.ts';
import { addOutlook } from './limit-outlook.ts';
import type { AgentState, LimitRow } from './page-api.ts';
import type { PageState, SidecarCounts } from './page-source.ts';
import { ShownLimits, toRanked } from './shown-limits.ts';
import { type ActiveBlocks, callersOf, findStanding } from './standing.ts';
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
  /** The cause that decides the state of each agent that has one, keyed by `toNameKey`. */
  readonly blocked = new Map<string, BlockCause>();
  readonly #rules: ActiveBlocks;
  readonly #judged = new Map<string, AgentStanding>();
  #counting: CallerLimits | undefined;

  constructor(state: PageState, context: ViewerContext) {
    const { policiesWithSelectors } = state;
    this.context = context;
    this.state = state;
    this.limits = new ShownLimits(state, context);
    const limits = new CallerLimits(this.limits.blocking, policiesWithSelectors);
    this.#rules = { stops: activeAt(state.stops, context.wallMs), limits, policiesWithSelectors };
    for (const each of state.agents)
      if (reaches(context.shown, each.namespace))
        this.agents.set(toNameKey(each.namespace, each.agent), each);
    // A cluster's agent may be blocked for longer than it is remembered.
    const named = this.limits.blocking.flatMap(({ namespace, row: { key } }) =>
      namespace && key.agent && reaches(context.shown, namespace) ? [{ namespace, name: key.agent }] : [],
    );
    for (const { namespace, agent } of this.agents.values()) this.#judge(namespace, agent);
    for (const { namespace, name } of this.#isCluster ? named : []) this.#judge(namespace, name);
    const judged = [...this.#judged.values()];
    this.causes = findCauses(judged, { ...state, limits: this.limits }, context);
    this.#assignCauses();
    addOutlook(this.limits.all, { blocked: this.blocked, agents: [...this.agents.values()] }, context.wallMs);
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

  /** The agent's state. It is null if another process governs the agent, and nothing here blocks it. */
  stateOf(namespace: string, name: string): AgentState | null {
    const place = toNameKey(namespace, name);
    const { activity, standing } = this.#judge(namespace, name);
    const state = this.blocked.get(place)?.state ?? standing.state;
    if (state !== undefined) return state;
    const { heldCalls, openCalls, lastAllowedMs, hasEnded } = activity;
    if (hasEnded) return 'idle';
    if (heldCalls > 0) return 'held';
    if (openCalls > 0 || lastAllowedMs > this.context.wallMs - RUNNING_MS) return 'running';
    return this.#isCluster || this.agents.has(place) ? 'idle' : null;
  }

  /** Everything that denies calls of one agent. A request or a limit is narrowed to that agent, but a stop is not. */
  causesOf(namespace: string, name: string): BlockCause[] {
    const judged = this.#judge(namespace, name);
    const isOwn = ({ agents }: BlockCause): boolean =>
      agents.some((each) => each.namespace === namespace && each.name === name);
    const asked = this.causes
      .filter(isOwn)
      .flatMap((cause) => (cause.kind === 'request' ? cause.requests : []));
    const own = asked.filter((each) => each.namespace === namespace && each.agent === name);
    const seen = { ...this.state, limits: this.limits, approvals: own.length > 0 ? own : asked };
    const stops = new Map(this.causes.map((cause) => [cause.kind === 'stop' && cause.stop, cause]));
    const state = this.stateOf(namespace, name);
    return findCauses([judged], seen, this.context, true)
      .filter(isOwn)
      .map((cause) => (cause.kind === 'stop' && stops.get(cause.stop)) || cause)
      .sort((a, b) => Number(b.state === state) - Number(a.state === state));
  }

  /** The visible limits that count an agent's calls, in the order of `toRanked`. */
  limitsOf(namespace: string, name: string): LimitRow[] {
    this.#counting ??= new CallerLimits(this.limits.all, this.state.policiesWithSelectors);
    const counting = this.#counting;
    return toRanked(
      callersOf(this.#judge(namespace, name).activity).flatMap((caller) => counting.of(caller)),
    );
  }

  /** A stop that leaves some of an agent's callers running does not decide its state. */
  #assignCauses(): void {
    const rankOf = ({ state }: BlockCause): number => Number(state === 'partly');
    for (const cause of this.causes.toSorted((a, b) => rankOf(a) - rankOf(b)))
      for (const { namespace, name } of cause.agents)
        if (cause.kind !== 'stop' || this.#judge(namespace, name).standing.state === 'stopped')
          this.blocked.getOrInsert(toNameKey(namespace, name), cause);
  }

  get #isCluster(): boolean {
    return this.state.policiesWithSelectors !== undefined;
  }

  #judge(namespace: string, name: string): AgentStanding {
    return this.#judged.getOrInsertComputed(toNameKey(namespace, name), (place) => {
      // Outside a cluster, an agent of another process has its own policies.
      const callers = this.#isCluster ? [] : [{ scopes: [] }];
      const activity = this.agents.get(place) ?? toIdleAgent(namespace, name, callers);
      return { activity, standing: findStanding(activity, this.#rules) };
    });
  }
}
