// The result of an import: the generated rules and prices, and the settings that were skipped.

import { METERED_UNITS, type Unit } from '../../core/call/unit.ts';
import { readNumbers, toFix } from '../../core/common/spelling.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import { parseQuantity } from '../../core/policy/value/quantity.ts';
import {
  type DraftRule,
  findRuleProblem,
  MAX_ENTRIES,
  toHardCap,
  withRateComments,
} from '../policy/policy-draft.ts';
import type { SourceValue } from './source-value.ts';

/** A setting that was not imported. `reason` never quotes a value that could be a credential. */
export type LeftOutSetting = {
  readonly line: number;
  readonly path: string;
  readonly reason: string;
  /** Whether the setting still became a rule or a price, for another name of its model. */
  readonly isPartial: boolean;
};

/** An entry in a price table. It is either a set of price fields or the name of another model with the same price. */
export type DraftPrice = string | Readonly<Record<string, number | string | object>>;

/** A value that LiteLLM or OpenClaw takes from the environment. */
export const ENVIRONMENT = /^os\.environ\/|\$\{?[A-Za-z_]/;

const PLAIN_RATE_NOTE =
  'Rates of tokens and dollars are not hard caps. For a hard cap, add strict: true, which also denies large calls and provider-side tools such as web search.';

const MICROS_PER_USD = 1_000_000;

/** Leading zeros are rejected because some parsers treat them as octal. */
const NUMBER = /^(?:0|[1-9][\d_]*)?(?:\.\d+)?(?:e[-+]?\d+)?$/i;

/** Tracks the outcome of every setting: translated to a rule or price, skipped, or unread. */
export class Translation {
  readonly rules: DraftRule[] = [];
  readonly prices = new Map<string, DraftPrice>();
  /** Caveats to include in the generated output. */
  readonly notes = new Set<string>();
  readonly #keepsPrices: boolean;
  readonly #used = new Set<SourceValue>();
  readonly #imported = new Set<SourceValue>();
  readonly #reasons = new Map<SourceValue, string>();

  /** Prices are skipped unless `keepsPrices` is set. */
  constructor(keepsPrices: boolean) {
    this.#keepsPrices = keepsPrices;
  }

  /** The skipped settings, sorted by line. */
  get leftOut(): LeftOutSetting[] {
    return [...this.#reasons]
      .map(([value, reason]) => ({
        line: value.line,
        path: value.path,
        reason,
        isPartial: this.#imported.has(value),
      }))
      .sort((a, b) => a.line - b.line);
  }

  /**
   * Adds a rule, with a comment that lists its source settings. Rates of calls become hard caps. If `flyball check`
   * would reject the rule, the source settings are recorded as skipped instead.
   */
  add(rule: DraftRule, from: readonly SourceValue[]): void {
    const sources = [...new Set(from)].filter(({ isSet }) => isSet);
    const problem = findRuleProblem(rule);
    if (problem !== undefined) {
      this.leaveOut(sources, `the rule would be invalid: ${problem}`);
      return;
    }
    this.#markImported(sources);
    // Skip duplicates, because tool groups overlap and a policy may list a tool only once.
    if (this.rules.some(({ entry }) => entry === rule.entry)) return;
    const origins = sources.map(({ line, path }) => `line ${line}: ${path}`);
    const traced = { ...rule, comments: [...origins, ...rule.comments] };
    const unit = rule.list === 'limits' && rule.entry.rates ? rule.entry.unit : undefined;
    if (unit !== undefined && METERED_UNITS.has(unit)) this.note(PLAIN_RATE_NOTE);
    this.rules.push(
      unit === 'Requests' || unit === 'ToolCalls' ? toHardCap(traced) : withRateComments(traced),
    );
  }

  /** Whether a model's price matters: prices are written, or a rule so far counts dollars. */
  get needsPrices(): boolean {
    return (
      this.#keepsPrices || this.rules.some((rule) => rule.list === 'limits' && rule.entry.unit === 'USD')
    );
  }

  /** Denies these tools for calls that match `when`. */
  restrict(all: readonly string[], when: string, from: SourceValue): void {
    for (let at = 0; at < all.length; at += MAX_ENTRIES) {
      const tools = all.slice(at, at + MAX_ENTRIES);
      this.add({ list: 'restrictedCalls', entry: { tools, when }, comments: [] }, [from]);
    }
  }

  addPrice(model: string, price: DraftPrice, from: readonly SourceValue[]): void {
    if (price === model) this.markHandled(...from);
    else if (this.#keepsPrices) {
      this.#markImported(from);
      this.prices.set(model, price);
    } else
      this.leaveOut(from, `a policy cannot contain the price of "${model}": add --write-prices prices.json`);
  }

  note(text: string): void {
    this.notes.add(text);
  }

  /** Marks settings as handled without adding a rule. */
  markHandled(...values: readonly SourceValue[]): void {
    for (const value of values) this.#used.add(value);
  }

  /** Records settings as skipped. Keeps the first reason given for each, and ignores unset values. */
  leaveOut(values: readonly SourceValue[], reason: string): void {
    for (const value of values)
      if (value.isSet && !this.#reasons.has(value)) this.#reasons.set(value, reason);
  }

  /**
   * Walks the tree from `value`, outermost settings first. An unread setting is recorded as skipped if `reasonOf`
   * returns a reason for it.
   */
  leaveOutRest(value: SourceValue, reasonOf: (value: SourceValue) => string | undefined): void {
    if (this.#isSettled(value)) return;
    const reason = reasonOf(value);
    if (reason !== undefined && this.#isUnread(value)) this.leaveOut([value], reason);
    else for (const child of value.children) this.leaveOutRest(child, reasonOf);
  }

  /** Returns the outermost settings under `value` that contain no used or skipped values. */
  unreadIn(value: SourceValue): SourceValue[] {
    if (this.#isSettled(value)) return [];
    return value.children.flatMap((child) =>
      child.isSet && child.key !== '' && this.#isUnread(child) ? [child] : this.unreadIn(child),
    );
  }

  #markImported(values: readonly SourceValue[]): void {
    this.markHandled(...values);
    for (const value of values) this.#imported.add(value);
  }

  #isSettled(value: SourceValue): boolean {
    return this.#used.has(value) || this.#reasons.has(value);
  }

  #isUnread(value: SourceValue): boolean {
    return !this.#isSettled(value) && value.children.every((child) => this.#isUnread(child));
  }

  /**
   * Parses an amount in whole units. A USD amount is multiplied by `count` and returned in micro-dollars. Returns
   * undefined if the value is unset or invalid. An invalid value is also recorded as skipped.
   */
  amountOf(value: SourceValue, unit: Unit, count = 1): number | undefined {
    const text = value.text?.trim() ?? '';
    const number = NUMBER.test(text) ? Number(text.replaceAll('_', '') || Number.NaN) : parseQuantity(text);
    if (unit === 'USD' && number !== undefined && Number.isFinite(number))
      return number === 0 ? 0 : Math.max(1, Math.round(number * count * MICROS_PER_USD));
    // Reject values such as `10.000`, which means ten thousand in many countries.
    if (Number.isSafeInteger(number) && !/\.\d{3}$/.test(text)) return number;
    this.leaveOut([value], describeNoAmount(text, unit));
    return undefined;
  }
}

/** Converts a result of `Translation.amountOf` to its representation in a policy. */
export function toWritten(unit: Unit, amount: number): number | string {
  return unit === 'USD' ? toAmountOf(unit, amount) : amount;
}

/** Returns a glob that matches the name. Characters that are invalid in globs, such as spaces, become `?`. */
export function toGlob(name: string): string {
  return name.replace(/[\s()[\]{}|^$\\]/g, '?');
}

function describeNoAmount(text: string, unit: Unit): string {
  if (ENVIRONMENT.test(text)) return 'the value comes from an environment variable: replace it with a number';
  const meant = readNumbers(text).filter((number) => unit === 'USD' || Number.isSafeInteger(number));
  const fix = toFix(meant.map(String));
  return unit === 'USD'
    ? `the value must be a dollar amount, such as 25 or 0.5${fix}`
    : `the value must be an integer with digits only, such as 10000${fix}`;
}
