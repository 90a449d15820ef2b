// Builds the web UI's views from its source. Shared data is read at most once a second, however many tabs are open.

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ActivityReply } from '../../core/page/action-api.ts';
import { toActionRows } from '../../core/page/activity.ts';
import { hasCalled } from '../../core/page/agent-activity.ts';
import { toAgentView } from '../../core/page/agent-view.ts';
import { type Days, daysAt } from '../../core/page/days.ts';
import { toDeniedCalls } from '../../core/page/denied-calls.ts';
import { forecastRest } from '../../core/page/forecast.ts';
import { toOverview } from '../../core/page/overview.ts';
import type { AgentReply, Forecast, LimitsReply, Overview, RowsReply } from '../../core/page/page-api.ts';
import type { ActionHistory, PageState } from '../../core/page/page-source.ts';
import { findRevertible } from '../../core/page/revertible.ts';
import { Scene } from '../../core/page/scene.ts';
import { PAGE_ROWS, type RowsQuery, toRows, toTally, toUnused } from '../../core/page/spend-table.ts';
import { toNameKey, type ViewerContext } from '../../core/page/viewer-context.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { AsyncCache, type Freshness } from './async-cache.ts';
import { createTopUpUndos } from './budget-actions.ts';
import type { PageSource } from './page-source.ts';
import { keyOfReach, SpendReader } from './spend-reader.ts';
import { listRemembered } from './verdict-actions.ts';

const REUSE_MS = 1_000;
const MAX_NAMESPACES = 200;

/** Every time zone offset is a multiple of this, so day boundaries always fall on a quarter hour. */
const QUARTER_MS = 15 * 60_000;

/** With more agents than this, daily totals become expensive, so they are recomputed only every ten seconds. */
const MANY_AGENTS = 1_000;

/** Accepts cached results that are younger than this many seconds. */
export function cachedFor(clock: Clock, seconds = 1): Freshness {
  const nowMs = clock.nowMs();
  return { nowMs, notBeforeMs: nowMs - seconds * REUSE_MS + 1 };
}

/** Returns a cache key. Two viewer contexts get the same key if they see the same data. */
export function keyOfContext({ reads, acts, shown, timeZone }: ViewerContext): string {
  return [...[reads, acts, shown].map(keyOfReach), timeZone].join('\n');
}

/**
 * Builds and caches views.
 *
 * @throws Problem (as a rejection) from any method that fails.
 */
export class PageViews {
  readonly #source: PageSource;
  readonly #clock: Clock;
  readonly #spend: SpendReader;
  readonly #state = new AsyncCache<PageState>(1);
  readonly #actions = new AsyncCache<ActionHistory>(1);
  readonly #scenes = new AsyncCache<Scene>(16);
  readonly #days = new AsyncCache<Days>(64);
  readonly #forecasts = new AsyncCache<Forecast | null>(256);
  #agentCount = 0;

  constructor(source: PageSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
    this.#spend = new SpendReader(source.history, () =>
      this.#agentCount > MANY_AGENTS ? cachedFor(clock, 10) : undefined,
    );
  }

  /** Clears the caches after an action, so that the next views read the state again. */
  forget(): void {
    for (const kept of [this.#state, this.#actions, this.#scenes]) kept.clear();
  }

  scene(context: ViewerContext): Promise<Scene> {
    const fresh = cachedFor(this.#clock);
    return this.#scenes.get(keyOfContext(context), fresh, async () => {
      const state = await this.#state.get('', fresh, () => this.#source.state());
      this.#agentCount = state.agents.length;
      await nextTurn();
      const scene = new Scene(state, context);
      await nextTurn();
      return scene;
    });
  }

  async overview(context: ViewerContext, search: string): Promise<Overview> {
    const [scene, days] = await Promise.all([this.scene(context), this.#daysOf(context)]);
    const [totals, agents, namespaces] = await Promise.all([
      this.#spend.totals(context.shown, days, context.wallMs),
      this.#countAgents(scene, days),
      this.#namespacesOf(scene, days),
    ]);
    const rest = await this.#forecast(context, days, totals.past);
    return toOverview(scene, { ...totals, days, agents, namespaces, rest }, search);
  }

  async rows(context: ViewerContext, query: RowsQuery): Promise<RowsReply> {
    const [scene, days] = await Promise.all([this.scene(context), this.#daysOf(context)]);
    const tallies = await (query.range === undefined
      ? this.#spend.tallies({ reach: context.shown }, query.by, days)
      : this.#spend.talliesIn(context.shown, query.by, query.range));
    await nextTurn();
    return toRows(tallies, query, scene);
  }

  /** Returns the view of one agent. The name must identify exactly one agent among the shown namespaces. */
  async agent(context: ViewerContext, name: string): Promise<AgentReply> {
    const [scene, days, history] = await Promise.all([
      this.scene(context),
      this.#daysOf(context),
      this.#earlierActions(),
    ]);
    const tallies = await this.#spend.tallies({ reach: context.shown, agent: name }, 'agent', days);
    const running = [...scene.agents.values()].filter(({ agent }) => agent === name);
    const blocked = scene.causes.flatMap(({ agents }) => agents.filter((each) => each.name === name));
    const [namespace, other] = new Set(
      [...tallies.values(), ...running, ...blocked].map((each) => each.namespace),
    );
    if (namespace === undefined)
      throw new Problem(
        'NOT_FOUND',
        'No agent with this name has made a call this month or in the last 14 days.',
      );
    if (other !== undefined)
      throw new Problem('INVALID', 'Several namespaces have an agent with this name: choose a namespace.');
    const tally = tallies.get(toNameKey(namespace, name)) ?? toTally(toUnused({ namespace, name }));
    return toAgentView(tally, await this.#spend.parts(tally, days.today), history, scene);
  }

  async limits(context: ViewerContext, offset: number): Promise<LimitsReply> {
    const { state, sidecars, limits } = await this.scene(context);
    return {
      revision: state.revision,
      sidecars: { connected: sidecars.connected, behind: sidecars.behind },
      limits: limits.all.slice(offset, offset + PAGE_ROWS).map(({ row }) => row),
      toolRules: state.toolRules,
      after: toNextCursor(offset, limits.all.length),
    };
  }

  async activity(context: ViewerContext, offset: number): Promise<ActivityReply> {
    const [history, { agents, state, limits }, approvals] = await Promise.all([
      this.#earlierActions(),
      this.scene(context),
      this.#source.approvals(),
    ]);
    const toUndo = createTopUpUndos(findRevertible(history.budgets, state.limits), context);
    const { rows, total } = toActionRows(history, context, {
      offset,
      count: PAGE_ROWS,
      runs: limits.runs,
      toUndo,
    });
    return {
      acts: rows,
      after: toNextCursor(offset, total),
      ...toDeniedCalls(agents.values()),
      ...listRemembered(approvals, context),
    };
  }

  #earlierActions(): Promise<ActionHistory> {
    return this.#actions.get('', cachedFor(this.#clock), () => this.#source.actions());
  }

  #daysOf(context: ViewerContext): Promise<Days> {
    const version = String(Math.floor(context.wallMs / QUARTER_MS));
    return this.#days.get(context.timeZone, { version }, async () => daysAt(context));
  }

  #forecast({ shown, timeZone, wallMs }: ViewerContext, days: Days, spent: readonly number[]) {
    const fromMs = wallMs - (wallMs % QUARTER_MS);
    return this.#forecasts.get(keyOfReach(shown) + timeZone, { version: [fromMs, spent].join() }, async () =>
      forecastRest(
        days.past.map(({ isWeekend }, at) => ({ isWeekend, spent: spent[at] ?? 0 })),
        days.coming.map((day) => ({
          ...day,
          share: Math.min(1, (day.toMs - fromMs) / (day.toMs - day.fromMs)),
        })),
      ),
    );
  }

  async #countAgents({ context, agents }: Scene, days: Days): Promise<Overview['agents']> {
    const tallies = await this.#spend.tallies({ reach: context.shown }, 'agent', days);
    const active = new Map([...agents].filter(([, each]) => hasCalled(each)));
    const all = [...active.values()].map(({ namespace, agent: name }) => ({ namespace, name }));
    for (const [place, { namespace, name, month, calls, denied }] of tallies)
      if (month + calls + denied > 0 && !active.has(place)) all.push({ namespace, name });
    return { count: all.length, only: all.length === 1 ? (all[0] ?? null) : null };
  }

  async #namespacesOf({ context: { reads }, state }: Scene, days: Days): Promise<string[]> {
    const names = new Set(reads === 'all' ? [] : reads);
    if (reads === 'all') {
      for (const { name } of (await this.#spend.tallies({ reach: reads }, 'namespace', days)).values())
        names.add(name);
      for (const { namespace } of state.agents) names.add(namespace);
    }
    return [...names].sort().slice(0, MAX_NAMESPACES);
  }
}

function toNextCursor(offset: number, total: number): string | null {
  return offset + PAGE_ROWS < total ? String(offset + PAGE_ROWS) : null;
}
