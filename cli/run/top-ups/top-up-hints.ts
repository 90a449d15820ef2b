// Suggests a top-up when a budget denies a call.

import { toKeyFlags } from '../../../core/budgets/budget-search.ts';
import { limitName } from '../../../core/denial/violation.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import type { LimitedCall } from '../../../sidecar/call/host-program.ts';
import type { TopUpRoute } from './top-up-route.ts';

const EVERY_MS = 60_000;
const MAX_COMMAND = 1_024;

/** Prints the top-up command for each budget at most once a minute. */
export class TopUpHints {
  readonly #say: (text: string) => void;
  readonly #route: TopUpRoute | undefined;
  readonly #saidAtMs = new Map<string, number>();

  /** Without a `route`, no top-up is suggested. */
  constructor(say: (text: string) => void, route: TopUpRoute | undefined) {
    this.#say = say;
    this.#route = route;
  }

  limited({ binding, budgetKey, wallMs }: LimitedCall): void {
    if (budgetKey === undefined || binding?.limit === undefined || this.#route === undefined) return;
    const endsWithRun = 'pod' in budgetKey;
    const name = limitName(binding.policy.name, binding.limit);
    if ((endsWithRun && !this.#route.canConfirm) || wallMs - (this.#saidAtMs.get(name) ?? 0) < EVERY_MS)
      return;
    this.#saidAtMs.set(name, wallMs);
    const command = `flyball budget add ${name} AMOUNT${toKeyFlags(budgetKey)}${this.#route.flags}`;
    const when = endsWithRun ? ' during this run' : '';
    this.#say(`flyball: to allow more${when}: ${toPrintable(command, MAX_COMMAND)}\n`);
  }
}
