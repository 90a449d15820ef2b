// The cells of the conformance test, and what is observed in each.

import { type Cell, canBeWritten, MODES, type Mode, REFUSALS } from '../../scripts/reference/modes.ts';
import { pairwise, sample } from '../sample.ts';
import type { AgentReport } from './scenario.ts';

/** `agent` is unique, so that cells can share a server without sharing its limits. */
export type NamedCell = Cell & { readonly agent: string };

/** How the start of an agent ended. `bypassed` lists the upstreams that Flyball reported as bypassed. */
export type Outcome =
  | { readonly kind: 'refused'; readonly error: string }
  | { readonly kind: 'ran'; readonly report: AgentReport; readonly bypassed: readonly string[] };

export type HistoryRow = { agent: string; upstream: string; calls: number; spendMicros: number };

/** Flyball, set up in one mode. */
export type Installation = {
  startAgent(cell: NamedCell): Promise<Outcome>;
  /** The flags with which `flyball usage` reads this mode's history. */
  readonly historyFlags?: readonly string[];
  close?(): Promise<unknown>;
};

const COMBINATIONS = [false, true].flatMap((forwardProxy) =>
  (['off', 'hooks', 'all'] as const).flatMap((capture) =>
    (['override', 'keep'] as const).flatMap((baseUrls) =>
      [false, true].map((holdKeys) => ({ forwardProxy, capture, baseUrls, holdKeys })),
    ),
  ),
);

const SETTINGS: readonly Omit<Cell, 'mode'>[] = [
  {},
  { forwardProxy: true },
  ...[{}, { holdKeys: true }, { limitFlags: true }, ...COMBINATIONS].map((each) => ({
    ...each,
    reportsBypasses: true,
  })),
];

const CELLS = (Object.keys(MODES) as Mode[])
  .flatMap((mode) => SETTINGS.map((settings): Cell => ({ mode, ...settings })))
  .filter(canBeWritten);

/** A refused cell shows nothing of its other settings, so the pairs come from the cells that start. */
const SAMPLE = new Set([
  ...pairwise(CELLS.filter((cell) => !REFUSALS.some(({ applies }) => applies(cell)))),
  ...REFUSALS.map(({ applies }) => CELLS.find(applies)),
]);

/** The cells of a mode whose names match the regular expression in $CELLS. */
export function cellsOf(mode: Mode): NamedCell[] {
  return sample(CELLS, (cell) => SAMPLE.has(cell))
    .filter((cell) => cell.mode === mode)
    .map((cell) => ({ ...cell, agent: nameOf(cell) }))
    .filter(({ agent }) => new RegExp(process.env.CELLS ?? '').test(agent));
}

function nameOf({
  mode,
  forwardProxy,
  capture,
  baseUrls,
  holdKeys,
  limitFlags,
  reportsBypasses,
}: Cell): string {
  const options = [holdKeys && 'keys', limitFlags && 'flags', reportsBypasses && 'bypass'];
  return [mode, forwardProxy && 'proxy', capture, baseUrls, ...options].filter(Boolean).join('-');
}
