// Today's spend for `top`. It comes from the usage history, so it includes calls from before a restart.

import { toDollars } from '../../core/call/dollars.ts';
import { sumAmounts } from '../../core/history/hour-sum.ts';
import { spanAt } from '../../core/history/time-span.ts';
import { toReport } from '../../core/history/usage-report.ts';
import { toGuessNote } from '../../core/prices/guess-words.ts';
import { markSpend } from '../../core/prices/unknown-words.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import type { HistorySource } from './history-source.ts';
import { readNow } from './show-history.ts';

export type SpentToday = {
  readonly calls: number;
  readonly spendMicros: number;
  /** The agents that spent the most. */
  readonly agents: readonly {
    readonly namespace: string;
    readonly agent: string;
    readonly spendMicros: number;
    readonly guessedMicros: number;
    readonly unpricedCalls?: number;
  }[];
  readonly guessedMicros: number;
  readonly unpricedCalls?: number;
};

const MAX_AGENTS = 3;
const MAX_NAME = 40;

/** Fetches today's spend. Returns undefined if the source has no history or the query fails. */
export async function fetchSpentToday(source: HistorySource): Promise<SpentToday | undefined> {
  const now = readNow();
  const [{ fromMs, toMs }, by] = [spanAt('day', now), ['namespace', 'agent'] as const];
  const rows = await source.query({ fromMs, toMs, by }).catch(() => undefined);
  if (rows === undefined) return undefined;
  const { calls, spendMicros, guessedMicros, unpricedCalls } = sumAmounts(rows);
  const agents = toReport(rows, by, now.timeZone)
    .slice(0, MAX_AGENTS)
    .map(({ values: [namespace = '', agent = ''], amounts }) => ({
      namespace,
      agent,
      spendMicros: amounts.spendMicros,
      guessedMicros: amounts.guessedMicros,
      unpricedCalls: amounts.unpricedCalls,
    }));
  return { calls, spendMicros, agents, guessedMicros, unpricedCalls };
}

/** Adds a line with today's spend to the header of the `top` screen, unless nothing was spent. */
export function withSpentToday(lines: readonly string[], today: SpentToday | undefined): readonly string[] {
  if (today === undefined || today.spendMicros === 0) return lines;
  const most = today.agents.map((each) => `${nameOf(each)} ${toSpend(each)}`);
  return lines.toSpliced(
    lines.indexOf(''),
    0,
    `Spent today: ${toSpend(today)}; top spenders: ${most.join(', ')}`,
    ...(today.guessedMicros > 0 ? [toGuessNote(toDollars(today.guessedMicros))] : []),
  );
}

/**
 * Formats an agent's name with its namespace, because agents in different namespaces may have the same name. On a
 * laptop the only namespace is `default`.
 */
function nameOf({ namespace, agent }: SpentToday['agents'][number]): string {
  const name = toPrintable(agent, MAX_NAME);
  return namespace === 'default' ? name : `${toPrintable(namespace, MAX_NAME)}/${name}`;
}

function toSpend(spent: Pick<SpentToday, 'spendMicros' | 'guessedMicros' | 'unpricedCalls'>): string {
  return markSpend(toDollars(spent.spendMicros), spent);
}
