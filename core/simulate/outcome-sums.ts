// Sums up the outcomes of a simulation's calls, by agent and by limit.

import type { LimitRule } from '../policy/plan.ts';
import {
  causeOfDenial,
  causeOfRule,
  type OutcomeCause,
  type SimulatedCall,
  type SimulatedOutcome,
} from './simulated-call.ts';

export type Figures = {
  calls: number;
  /** Calls that were allowed after a wait, their total wait, and their longest wait. */
  held: number;
  heldMs: number;
  longestHeldMs: number;
  denied: number;
  /** Calls that were allowed with a cheaper model, or with a truncated response. */
  changed: number;
  /** The wall-clock arrival time of the first held, denied or changed call. */
  firstMs: number | undefined;
  /** The original cost of the calls, and how much of it denials and changes would have saved. */
  costMicros: number;
  notSpentMicros: number;
};

export type SimulatedAgent = { readonly namespace: string; readonly agent: string };

/**
 * The totals for one agent and its limits. For a limit, `calls` and `costMicros` cover every call that it counts. Its
 * other figures cover only the calls that it affected.
 */
export type AgentSums = SimulatedAgent & {
  readonly all: Figures;
  readonly limits: (OutcomeCause & Figures)[];
};

/** Maximum number of agents with their own row. Further agents share one row. */
export const MAX_AGENTS = 1_000;
const OTHERS: SimulatedAgent = { namespace: '', agent: '(other agents)' };

type Row = SimulatedAgent & {
  readonly all: Figures;
  readonly byCause: Map<string, OutcomeCause & Figures>;
  readonly byRule: Map<LimitRule, Figures>;
};

export class OutcomeSums {
  readonly total = createFigures();
  readonly #rows = new Map<string, Row>();

  /**
   * Agents sorted by denied calls, then held calls, then all calls, descending. Their limits are sorted the same way.
   */
  get agents(): AgentSums[] {
    return [...this.#rows.values()]
      .map(({ namespace, agent, all, byCause }) => ({
        namespace,
        agent,
        all,
        limits: [...byCause.values()].sort(byHarm),
      }))
      .sort((a, b) => byHarm(a.all, b.all));
  }

  /** Adds the outcome of a call that arrived at `atMs`. */
  add({ call, use }: SimulatedCall, atMs: number, outcome: SimulatedOutcome): void {
    const row = this.#rowOf({ namespace: call.tenant, agent: call.agent });
    const counting = new Set([this.total, row.all]);
    for (const rule of outcome.rules) counting.add(figuresOfRule(row, rule));
    const mark = (cause: OutcomeCause, change: (figures: Figures) => void): void => {
      const own = figuresOfCause(row, cause);
      counting.add(own);
      for (const figures of [this.total, row.all, own]) {
        figures.firstMs = Math.min(figures.firstMs ?? atMs, atMs);
        change(figures);
      }
    };
    if (outcome.kind === 'denied') {
      mark(causeOfDenial(outcome.denial), (figures) => {
        figures.denied += 1;
        figures.notSpentMicros += use.costMicros;
      });
    } else {
      const { heldBy, heldMs, changedBy, costMicros } = outcome;
      if (heldBy !== undefined && heldMs > 0) mark(heldBy, (figures) => addHold(figures, heldMs));
      if (changedBy !== undefined)
        mark(changedBy, (figures) => {
          figures.changed += 1;
          figures.notSpentMicros += Math.max(0, use.costMicros - costMicros);
        });
    }
    for (const figures of counting) {
      figures.calls += 1;
      figures.costMicros += use.costMicros;
    }
  }

  #rowOf(name: SimulatedAgent): Row {
    const key = `${name.namespace}\n${name.agent}`;
    const known = this.#rows.get(key);
    if (known !== undefined) return known;
    if (this.#rows.size >= MAX_AGENTS && name !== OTHERS) return this.#rowOf(OTHERS);
    const row = { ...name, all: createFigures(), byCause: new Map(), byRule: new Map() };
    this.#rows.set(key, row);
    return row;
  }
}

function addHold(figures: Figures, heldMs: number): void {
  figures.held += 1;
  figures.heldMs += heldMs;
  figures.longestHeldMs = Math.max(figures.longestHeldMs, heldMs);
}

/** All rates of one limit share one set of figures. */
function figuresOfRule(row: Row, rule: LimitRule): Figures {
  return row.byRule.getOrInsertComputed(rule, () => figuresOfCause(row, causeOfRule(rule)));
}

function figuresOfCause({ byCause }: Row, cause: OutcomeCause): Figures {
  const key = `${cause.policy}\n${cause.limit}`;
  return byCause.getOrInsertComputed(key, () => ({ ...cause, ...createFigures() }));
}

function createFigures(): Figures {
  return {
    calls: 0,
    held: 0,
    heldMs: 0,
    longestHeldMs: 0,
    denied: 0,
    changed: 0,
    firstMs: undefined,
    costMicros: 0,
    notSpentMicros: 0,
  };
}

/** The order of `OutcomeSums.agents`. */
export function byHarm(a: Figures, b: Figures): number {
  return b.denied - a.denied || b.held - a.held || b.changed - a.changed || b.calls - a.calls;
}
