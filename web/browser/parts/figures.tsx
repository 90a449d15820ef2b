// Numbers and small charts for table cells. Sizes are set with SVG attributes, because the CSP forbids inline styles.

import type { ComponentChildren } from 'preact';
import { dollarColumn } from '../../../core/call/dollars.ts';
import { limitLabel } from '../../../core/denial/denial.ts';
import type { LimitRow, SpendRow } from '../../../core/page/page-api.ts';
import { markGuess, toGuessNote } from '../../../core/prices/guess-words.ts';
import { toSubscriptionNote } from '../../../core/prices/subscription-words.ts';
import { describeUnknown, markUnknown } from '../../../core/prices/unknown-words.ts';
import { exactUsd, usd } from '../words/amounts.ts';
import { isFull, usedWords } from '../words/limits.ts';

const inCents = dollarColumn();

type UsdProps = {
  readonly micros: number;
  readonly guessed: number | undefined;
  /** The number of calls whose unknown cost the amount lacks. */
  readonly unpriced?: number | undefined;
  /** Whether the amount is in a table, whose columns are all in cents. */
  readonly isCell?: boolean;
};

/**
 * Shows a rounded dollar amount, with the exact amount as a tooltip. `guessed` is the portion that is based on guessed
 * prices.
 */
export function Usd({ micros, guessed, unpriced, isCell }: UsdProps) {
  const title = exactUsd(micros) + (guessed ? `, of which ${exactUsd(guessed)} at a guessed price` : '');
  const amount = markGuess(isCell ? inCents(micros) : usd(micros), guessed);
  return <span title={title}>{markUnknown(amount, { spendMicros: micros, unpricedCalls: unpriced })}</span>;
}

/**
 * The footnote for amounts that `Usd` marks as guessed. It shows the larger of the 7-day and monthly amounts, because
 * the 7-day amount may be larger early in a month.
 */
export function GuessNote({ guessed }: Pick<SpendRow, 'guessed'>) {
  if (guessed === undefined) return null;
  return <p class="footnote">{toGuessNote(usd(Math.max(guessed.week, guessed.month)))}.</p>;
}

/** Like `GuessNote`, for amounts that lack an unknown cost. */
export function UnknownNote({ unpriced }: Pick<SpendRow, 'unpriced'>) {
  const [note] = describeUnknown({ unpricedCalls: unpriced && Math.max(unpriced.week, unpriced.month) });
  return note === undefined ? null : <p class="footnote">{note}</p>;
}

/** The footnote for the part of the amounts above it that a subscription covers. */
export function SubscriptionNote({ micros }: { readonly micros: number | undefined }) {
  return micros ? <p class="footnote">{toSubscriptionNote(usd(micros))}</p> : null;
}

/** One entry of a `dl`. */
export function Fact({ name, children }: { readonly name: string; readonly children: ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

/** Shows a limit's name. On a narrow screen, the line breaks after the policy name instead of within a word. */
export function LimitName({ limit: { policy, name, file } }: { readonly limit: LimitRow }) {
  return (
    <>
      {limitLabel(policy, '')}
      <wbr />
      {name}
      {file && <bdi> in {file}</bdi>}
    </>
  );
}

/** A bar that is filled to `share`, from 0 to 1. */
export function Meter(props: { readonly share: number; readonly isFull: boolean }) {
  return (
    <svg class={props.isFull ? 'meter full' : 'meter'} width="64" height="6" aria-hidden="true">
      <rect width={64 * Math.min(1, Math.max(0, props.share))} height="6" />
    </svg>
  );
}

/** Shows a limit's usage as a bar and as text. */
export function LimitUsage({ limit }: { readonly limit: LimitRow }) {
  return (
    <>
      <Meter
        share={limit.quota === 0 ? 1 : limit.used / limit.quota}
        isFull={isFull(limit) && !limit.isShadow}
      />
      {usedWords(limit)}
      {limit.isShadow && <span class="quiet">, not enforced</span>}
    </>
  );
}

/** A sparkline with one bar per day, ending with today. */
export function Spark({ days }: { readonly days: readonly number[] }) {
  const most = Math.max(...days, 1);
  return (
    <svg class="spark" width="96" height="22" aria-hidden="true">
      {days.map((spent, day) => {
        const height = 1 + (20 * spent) / most;
        return <rect key={day} x={7 * day} y={22 - height} width="5" height={height} />;
      })}
    </svg>
  );
}
