// The rules that were made from a configuration, and the lines that have no counterpart.

import type { Unit } from '../../core/call/unit.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import { parseQuantity } from '../../core/policy/value/quantity.ts';
import { type DraftRule, findRuleProblem } from '../policy/policy-draft.ts';
import type { SourceValue } from './source-value.ts';

/** A setting that was not imported. `reason` quotes no value that could be a credential. */
export type LeftOutSetting = { readonly line: number; readonly path: string; readonly reason: string };

const MICROS_PER_USD = 1_000_000;

/** A leading zero is not accepted: it is octal for some readers. */
const NUMBER = /^(?:0|[1-9][\d_]*)?(?:\.\d+)?(?:e[-+]?\d+)?$/i;

/** Every setting ends in a rule or among those that are left out. */
export class Translation {
  readonly rules: DraftRule[] = [];
  readonly #used = new Set<SourceValue>();
  readonly #reasons = new Map<SourceValue, string>();

  /** Sorted by line. */
  get leftOut(): LeftOutSetting[] {
    return [...this.#reasons]
      .map(([{ line, path }, reason]) => ({ line, path, reason }))
      .sort((a, b) => a.line - b.line);
  }

  /** Adds a rule, below a comment that names its sources. If `check` would reject it, they are left out instead. */
  add(rule: DraftRule, from: readonly SourceValue[]): void {
    const sources = [...new Set(from)].filter(({ isSet }) => isSet);
    const problem = findRuleProblem(rule);
    if (problem !== undefined) {
      this.leaveOut(sources, `the rule would not be valid: ${problem}`);
      return;
    }
    this.use(...sources);
    const origins = sources.map(({ line, path }) => `line ${line}: ${path}`);
    this.rules.push({ ...rule, comments: [...origins, ...rule.comments] });
  }

  /** Marks settings that need no rule of their own. */
  use(...values: readonly SourceValue[]): void {
    for (const value of values) this.#used.add(value);
  }

  /** The first reason for a value stays. Values that are not set are ignored. */
  leaveOut(values: readonly SourceValue[], reason: string): void {
    for (const value of values)
      if (value.isSet && !this.#reasons.has(value)) this.#reasons.set(value, reason);
  }

  /** Leaves out each unused setting below `value` for which `reasonOf` has a reason. */
  leaveOutRest(value: SourceValue, reasonOf: (value: SourceValue) => string | undefined): void {
    if (this.#used.has(value) || this.#reasons.has(value)) return;
    for (const child of value.children) this.leaveOutRest(child, reasonOf);
    const reason = value.text === undefined ? undefined : reasonOf(value);
    if (reason !== undefined) this.leaveOut([value], reason);
  }

  /** The amount in whole units, or in micro-dollars. Undefined if it is not set, or no amount: it is then left out. */
  amountOf(value: SourceValue, unit: Unit): number | undefined {
    const text = value.text?.trim() ?? '';
    const number = NUMBER.test(text) ? Number(text.replaceAll('_', '') || Number.NaN) : parseQuantity(text);
    if (unit === 'USD' && number !== undefined && Number.isFinite(number))
      return number === 0 ? 0 : Math.max(1, Math.round(number * MICROS_PER_USD));
    // `10.000` is ten thousand in many countries.
    if (Number.isSafeInteger(number) && !/\.\d{3}$/.test(text)) return number;
    this.leaveOut([value], describeNoAmount(text, unit));
    return undefined;
  }
}

/** What `Translation.amountOf` returned, as a policy has it. */
export function toWritten(unit: Unit, amount: number): number | string {
  return unit === 'USD' ? toAmountOf(unit, amount) : amount;
}

function describeNoAmount(text: string, unit: Unit): string {
  if (/^(?:os\.environ\/|\$\{?[A-Za-z_])/.test(text))
    return 'it comes from the environment: write the number in its place';
  return unit === 'USD'
    ? 'it is no amount: write dollars such as 25 or 0.5'
    : 'it is no whole number: write digits only, such as 10000';
}
