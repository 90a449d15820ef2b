// Tells the person at the terminal how to top up a budget of this run: in the denial, and in messages.

import type { BudgetAction, BudgetDone } from '../../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import { type BudgetSearch, toKeyFlags } from '../../../core/budgets/budget-search.ts';
import { findShortBudget } from '../../../core/budgets/short-budget.ts';
import type { Call } from '../../../core/call/call.ts';
import { parseRunName } from '../../../core/call/pod-name.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { MAX_DETAIL_LENGTH } from '../../../core/denial/fit-denial.ts';
import { describeAmount } from '../../../core/page/amount-words.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import type { LimitedCall } from '../../../sidecar/call/host-program.ts';
import { type Terminal, TRANSIENT } from '../../command/command.ts';

/** The ways in which a person can top up a run's budgets. */
export type TopUpRoute = {
  /** The flags that `flyball budget` needs to find a budget that outlives the run. */
  readonly flags: string;
  /** Whether the run accepts a confirmation code. If not, a top-up must wait until the run ends. */
  readonly canConfirm: boolean;
  /** Whether Ctrl-Z opens the top-up prompt at the moment. */
  hasPrompt(): boolean;
};

const PRESS = 'Ctrl-Z to top up';
/** After a top-up, a budget is still low if less than this fraction of its limit is left. */
const LOW_FRACTION = 0.2;

const TOPIC = 'top-up';
const EVERY_MS = 60_000;
const MAX_LINE = 1_024;

/** Tracks the budget that most recently ran low, and words the ways to top it up. */
export class TopUpGuide {
  readonly #route: TopUpRoute;
  readonly #terminal: Pick<Terminal, 'err' | 'alert' | 'flash'>;
  /** When the top-up of each budget was last suggested. */
  readonly #suggestedAtMs = new Map<string, number>();
  readonly #onLow: (budget: BudgetSearch | undefined) => void;

  /** `onLow` receives each budget that runs low, and undefined after a sufficient top-up. */
  constructor(
    route: TopUpRoute,
    terminal: Pick<Terminal, 'err' | 'alert' | 'flash'>,
    onLow: (budget: BudgetSearch | undefined) => void,
  ) {
    this.#route = route;
    this.#terminal = terminal;
    this.#onLow = onLow;
  }

  /**
   * Returns the `remedy` of a denial that a top-up would end. The denial of a tool call gets none, because the model
   * reads it.
   */
  remedyOf(denial: Denial, call: Call): string | undefined {
    const budget = call.kind === 'LLM' && this.#route.canConfirm ? findShortBudget(denial, call) : undefined;
    if (budget === undefined) return undefined;
    // A denial contains no caller-supplied text. Without those key parts, the command lists the matching keys.
    const key = Object.entries(budget.key).filter(
      ([part]) => part === 'pod' || (part === 'agent' && call.agentListed),
    );
    const press = this.#route.hasPrompt() ? 'press Ctrl-Z, or ' : '';
    const toRemedy = (command: string): string =>
      `To continue, add to the budget: ${press}run "${command}" in another terminal.`;
    const whole = toRemedy(this.#toCommand({ limit: budget.limit, key: Object.fromEntries(key) }));
    return whole.length <= MAX_DETAIL_LENGTH && /^[ -~]*$/.test(whole)
      ? whole
      : toRemedy(`flyball budget add LIMIT AMOUNT --pid ${process.pid}`);
  }

  /** Call when a budget reaches a warning threshold. Returns how to top it up, or undefined if that is impossible now. */
  warned(budget: BudgetSearch): string | undefined {
    if (!this.#route.canConfirm) return undefined;
    this.#onLow(budget);
    return this.#route.hasPrompt() ? PRESS : `to allow more: ${this.#toCommand(budget)}`;
  }

  /** Suggests a top-up if a budget denied the call, at most once a minute for each budget. */
  limited({ shortBudget: budget, wallMs }: LimitedCall): void {
    if (budget === undefined) return;
    this.#onLow(budget);
    if (wallMs - (this.#suggestedAtMs.get(budget.limit) ?? 0) < EVERY_MS) return;
    this.#suggestedAtMs.set(budget.limit, wallMs);
    const { err, alert = err, flash = err } = this.#terminal;
    const [hasPrompt, canConfirm] = [this.#route.hasPrompt(), this.#route.canConfirm];
    const command = this.#toCommand(budget);
    if (hasPrompt) flash(`flyball: ${budget.limit} denied a call; ${PRESS}\n`, 'warn');
    if (!endsWithRun(budget))
      (hasPrompt ? err : alert)(`flyball: to allow more: ${command}\n`, 'warn', {
        ...TRANSIENT,
        topic: TOPIC,
      });
    else if (canConfirm && !hasPrompt) flash(`flyball: to allow more during this run: ${command}\n`, 'warn');
  }

  /** Call after a budget was changed. Returns the confirmation of a top-up, or undefined for another change. */
  changed({ kind, by, bucket }: BudgetAction, { units, limit, left }: BudgetDone): string | undefined {
    this.#suggestedAtMs.clear();
    if (left >= LOW_FRACTION * limit) {
      this.#onLow(undefined);
      this.#terminal.err('', 'info', { topic: TOPIC });
    }
    if (kind !== 'add') return undefined;
    const { unit = 'Requests', label } = partsOfRule(bucket.ruleId);
    const [added, remaining] = [units, left].map((steps) => describeAmount(unit, steps));
    return toPrintable(`${by} added ${added} to ${label}, which has ${remaining} left`, MAX_LINE);
  }

  #toCommand(budget: BudgetSearch): string {
    const { pod = '', ...others } = budget.key;
    // A generated pod name contains the pid, which is shorter and means more on a laptop.
    const flags =
      parseRunName(pod)?.pid === process.pid
        ? `${toKeyFlags(others)} --pid ${process.pid}`
        : toKeyFlags(budget.key) + this.#route.flags;
    return toPrintable(`flyball budget add ${budget.limit} AMOUNT${flags}`, MAX_LINE);
  }
}

function endsWithRun({ key }: BudgetSearch): boolean {
  return 'pod' in key;
}
