// Simulated targets in virtual time. Each records its own calls.

import type { TargetResponse } from '../../../core/adaptive/watched-call.ts';
import type { Choices } from '../../../scripts/corpus/random.ts';
import type { Agenda } from '../lease/agenda.ts';

/** A target's simulation environment. */
export type Surroundings = { readonly agenda: Agenda; readonly choices: Choices };

/** One call as its target saw it. */
export type Visit = { readonly cameMs: number; readonly leftMs: number; readonly status: number };

export type Target = {
  /** In order of completion. */
  readonly visits: readonly Visit[];
  take(answered: (answer: TargetResponse) => void): void;
};

/** A uniform random number between 0 and 1, exclusive. */
export function uniform(choices: Choices): number {
  return choices.between(1, 1e9 - 1) / 1e9;
}

/** Log-normal, with a mean of 1. */
function scattered(choices: Choices, sigma: number): number {
  const normal = Math.sqrt(-2 * Math.log(uniform(choices))) * Math.cos(2 * Math.PI * uniform(choices));
  return Math.exp(sigma * normal - sigma ** 2 / 2);
}

/** A target that returns a fixed response after a fixed delay, and records nothing. */
export function createAnswering(
  { agenda }: Surroundings,
  ms: number,
  status = 200,
  retryAfterMs = 0,
): Target {
  return {
    visits: [],
    take: (answered) => agenda.at(agenda.nowMs + ms, () => answered({ status, retryAfterMs, limits: [] })),
  };
}

export type ServerOptions = {
  /** The concurrency and the mean service time, as functions of time. */
  readonly workers: (nowMs: number) => number;
  readonly workMs: (nowMs: number) => number;
  /** The spread of the service time. */
  readonly sigma?: number;
  /** The queue length at which the server returns 503. */
  readonly longestQueue?: number;
  /** The fraction of calls that fail regardless of load. */
  readonly failing?: number;
};

/** A server with a queue and a pool of workers. */
export function createServer({ agenda, choices }: Surroundings, options: ServerOptions): Target {
  const { workers, workMs, sigma = 0.2, longestQueue = Number.POSITIVE_INFINITY, failing = 0 } = options;
  const visits: Visit[] = [];
  const queue: ((status: number) => void)[] = [];
  let busy = 0;
  const work = (): void => {
    while (busy < workers(agenda.nowMs)) {
      const answer = queue.shift();
      if (answer === undefined) return;
      busy += 1;
      agenda.at(agenda.nowMs + workMs(agenda.nowMs) * scattered(choices, sigma), () => {
        busy -= 1;
        answer(uniform(choices) < failing ? 500 : 200);
        work();
      });
    }
  };
  return {
    visits,
    take: (answered) => {
      const cameMs = agenda.nowMs;
      const answer = (status: number): void => {
        visits.push({ cameMs, leftMs: agenda.nowMs, status });
        answered({ status, retryAfterMs: 0, limits: [] });
      };
      if (queue.length >= longestQueue) agenda.at(cameMs + 5, () => answer(503));
      else queue.push(answer);
      work();
    },
  };
}

export type ProviderOptions = {
  readonly perMinute: (nowMs: number) => number;
  /** Whether responses report the remaining quota. */
  readonly reportsLimits: boolean;
};

/**
 * A provider whose bucket holds one minute of calls. A call takes about a second. Calls over the limit get 429 with a
 * wait in whole seconds.
 */
export function createProvider({ agenda, choices }: Surroundings, options: ProviderOptions): Target {
  const visits: Visit[] = [];
  let level = options.perMinute(0);
  let filledMs = 0;
  return {
    visits,
    take: (answered) => {
      const cameMs = agenda.nowMs;
      const perMinute = options.perMinute(cameMs);
      level = Math.min(perMinute, level + ((cameMs - filledMs) * perMinute) / 60_000);
      filledMs = cameMs;
      const status = level >= 1 ? 200 : 429;
      if (status === 200) level -= 1;
      const limits = options.reportsLimits
        ? [{ name: 'requests', perMinute, remaining: Math.floor(level) }]
        : [];
      agenda.at(cameMs + (status === 200 ? 1_000 * scattered(choices, 0.3) : 30), () => {
        visits.push({ cameMs, leftMs: agenda.nowMs, status });
        answered({ status, retryAfterMs: status === 200 ? 0 : 1_000, limits });
      });
    },
  };
}
