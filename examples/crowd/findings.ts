// The verdict of `make demo-crowd`, from the mock model's meter and the agents' own counts.

import type { Finding } from '../demo/verdict.ts';
import { mostInASecond } from './busiest-second.ts';

export const NAMES = Array.from({ length: 1_000 }, (_, i) => `agent-${i}`);

/** The model rejects a call if it has accepted this many in the last second. */
export const CALLS_PER_S = 100;
const DONE_WITHIN_MS = 15_000;

/**
 * When each agent began, and when each served agent got its response. Both lists ascend and count from the crowd's
 * start.
 */
export type Crowd = { readonly beganMs: readonly number[]; readonly doneMs: readonly number[] };

/**
 * The results of a run. `arrivedMs` has the arrival times of all calls, by the model's clock. `refused` counts the
 * calls that the model rejected with 429.
 */
export type Books = Crowd & { readonly arrivedMs: readonly number[]; readonly refused: number };

export function findingsOf(governed: Books, without: Books): readonly Finding[] {
  const find = (
    what: string,
    of: (books: Books) => number,
    show: (value: number) => string,
    demand?: readonly [string, (value: number) => boolean],
  ): Finding => ({
    what,
    governed: show(of(governed)),
    without: show(of(without)),
    ...(demand && { demand: { text: demand[0], isMet: demand[1](of(governed)) } }),
  });
  const seconds = (ms: number): string => (Number.isFinite(ms) ? `${(ms / 1_000).toFixed(1)} s` : 'never');
  return [
    find('all agents had begun after', ({ beganMs }) => beganMs.at(-1) ?? 0, seconds),
    find('calls at the model', ({ arrivedMs }) => arrivedMs.length, String),
    find('in its busiest second', ({ arrivedMs }) => mostInASecond(arrivedMs), String, [
      `${CALLS_PER_S} or fewer`,
      (calls) => calls <= CALLS_PER_S,
    ]),
    find('rejected by the model', ({ refused }) => refused, String),
    find('agents that gave up', ({ doneMs }) => NAMES.length - doneMs.length, String),
    find(
      'all were done after',
      ({ doneMs }) => doneMs[NAMES.length - 1] ?? Number.POSITIVE_INFINITY,
      seconds,
      [`${DONE_WITHIN_MS / 1_000} s or less`, (ms) => ms <= DONE_WITHIN_MS],
    ),
  ];
}
