// Stress scenarios for adaptive limits, measured independently by the targets and agents.

import type { Call } from '../../../core/call/call.ts';
import { createChoices } from '../../../scripts/corpus/random.ts';
import { Agenda } from '../lease/agenda.ts';
import { AdaptiveProcess, planOf } from './adaptive-process.ts';
import {
  createProvider,
  createServer,
  type ServerOptions,
  type Surroundings,
  type Target,
  uniform,
} from './targets.ts';

/** A database handles 100 calls per second at 200 ms each, and demand is 90. It degrades at FROM_MS. */
export const FROM_MS = 30_000;
const UNTIL_MS = 150_000;
const BASE_MS = 200;
const WORKERS = 20;
const WANTED = 90;

export const RATE = 'unit: Requests, rates: [{limit: 100, window: 1s}]';

/** A spec in which one limit on all upstreams adapts. */
export function specOf(limit = RATE, target = '', more = ''): string {
  return `{limits: [{name: calls, match: {upstreams: ["*"]}, ${limit}}], adaptive: {targets: [{upstreams: ["*"], ${target}}], ${more}}}`;
}

export function createWorld(seed: number): Surroundings {
  return { agenda: new Agenda(), choices: createChoices(seed) };
}

/** Invokes `call` at random times, on average `perS` times per second. */
export function keepCalling({ agenda, choices }: Surroundings, perS: number, call: () => void): void {
  const next = (afterMs: number): void => {
    const atMs = afterMs - (1_000 * Math.log(uniform(choices))) / perS;
    agenda.at(atMs, () => {
      call();
      next(atMs);
    });
  };
  next(agenda.nowMs);
}

/** Returns the number of calls that a target served in this interval. */
export function servedIn({ visits }: Target, fromMs: number, untilMs: number): number {
  return visits.filter(({ leftMs, status }) => status === 200 && leftMs >= fromMs && leftMs < untilMs).length;
}

export type Trial = {
  readonly seed: number;
  readonly spec?: string;
  /** The number of sidecars that share the limit. */
  readonly sidecars?: number;
  readonly perS?: number;
  readonly ms?: number;
  readonly toCall?: (world: Surroundings) => Partial<Call>;
};

/** Runs callers that never retry against the servers. Each server is a separate upstream. */
export function runServers(trial: Trial, servers: readonly Partial<ServerOptions>[]) {
  const { seed, spec = specOf(), sidecars = 1, perS = WANTED, ms = UNTIL_MS + 30_000, toCall } = trial;
  const world = createWorld(seed);
  const policySet = planOf(spec, sidecars === 1 ? 'process' : 'cluster');
  const processes = Array.from({ length: sidecars }, () => new AdaptiveProcess(world, policySet));
  const counts = { wanted: 0, denied: 0 };
  const targets = servers.map((server, at) => {
    const target = createServer(world, { workers: () => WORKERS, workMs: () => BASE_MS, ...server });
    keepCalling(world, perS, () => {
      counts.wanted += 1;
      world.choices
        .pick(processes)
        .call({ upstream: `db${at}`, ...toCall?.(world) }, target, ({ denial }) => {
          if (denial !== undefined) counts.denied += 1;
        });
    });
    return target;
  });
  world.agenda.run(ms);
  return { targets: targets as [Target, ...Target[]], processes: processes as [AdaptiveProcess], ...counts };
}

/** The target loses 60 % of its capacity for 120 s. */
export const DROPS = {
  workers: (nowMs: number) => (nowMs >= FROM_MS && nowMs < UNTIL_MS ? 0.4 : 1) * WORKERS,
};

/** Like DROPS, but for ten of every twenty seconds. */
export const FLAPS = {
  workers: (nowMs: number) => (nowMs % 20_000 >= 10_000 ? DROPS.workers(nowMs) : WORKERS),
};

/** Computes the results for a target with these workers. */
export function figuresOf(target: Target, { workers }: Pick<ServerOptions, 'workers'>) {
  const times = (fromMs: number, untilMs: number, stepMs: number): number[] =>
    Array.from({ length: (untilMs - fromMs) / stepMs }, (_, at) => fromMs + at * stepMs);
  const possibleAt = (atMs: number): number => Math.min(WANTED, (1_000 * workers(atMs)) / BASE_MS);
  const possible = times(FROM_MS, UNTIL_MS, 1_000).reduce((sum, atMs) => sum + possibleAt(atMs), 0);
  // For each second, slow responses minus 5 % of all responses.
  const excess = new Map<number, number>();
  for (const { cameMs, leftMs } of target.visits) {
    const second = Math.floor(leftMs / 1_000);
    excess.set(second, (excess.get(second) ?? 0) + (leftMs - cameMs > 3 * BASE_MS ? 95 : -5));
  }
  const fives = times(FROM_MS + 10_000, UNTIL_MS, 5_000).map(
    (atMs) => servedIn(target, atMs, atMs + 5_000) / 5 / possibleAt(atMs),
  );
  const backAt = times(UNTIL_MS, UNTIL_MS + 30_000, 1_000).findIndex(
    (atMs) => servedIn(target, atMs, atMs + 1_000) >= WANTED,
  );
  return {
    /** Relative to the lower of capacity and demand. */
    servedPercent: (100 * servedIn(target, FROM_MS, UNTIL_MS)) / possible,
    /** Seconds in which p95 latency exceeded three times the healthy mean. */
    slowS: [...excess.values()].filter((percents) => percents > 0).length,
    /** Time from the end of the degradation until throughput meets demand. */
    backS: backAt < 0 ? Number.POSITIVE_INFINITY : backAt + 1,
    /** `servedPercent` for the worst five seconds, excluding the first ten seconds of degradation. */
    leastPercent: 100 * Math.min(...fives),
    failed: target.visits.filter(({ status }) => status !== 200).length,
  };
}

export type ProviderTrial = Pick<Trial, 'seed' | 'sidecars'> & {
  readonly reportsLimits: boolean;
  readonly isGoverned: boolean;
};

/**
 * Fifty agents each call a model sequentially and honour the announced waits. The provider allows 3,000 calls per
 * minute, halved for five minutes from FROM_MS. `got429` counts 429s from both the provider and Flyball.
 */
export function runHalvedProvider({ seed, sidecars = 1, reportsLimits, isGoverned }: ProviderTrial) {
  const world = createWorld(seed);
  const { agenda, choices } = world;
  const perMinute = (nowMs: number): number => (nowMs < FROM_MS ? 3_000 : 1_500);
  const provider = createProvider(world, { perMinute, reportsLimits });
  const limit = 'unit: Requests, rates: [{limit: 3000, window: 1m}], onLimit: {action: Hold, maxWait: 10s}';
  const policySet = planOf(specOf(limit), sidecars === 1 ? 'process' : 'cluster');
  const processes = Array.from({ length: sidecars }, () => new AdaptiveProcess(world, policySet));
  let got429 = 0;
  for (let agent = 0; agent < 50; agent++) {
    const done = (status: number, waitMs: number): void => {
      if (status === 429) got429 += 1;
      agenda.at(agenda.nowMs + waitMs + choices.between(1, 100), call);
    };
    const call = (): void => {
      if (!isGoverned) provider.take(({ status, retryAfterMs }) => done(status, retryAfterMs));
      else
        processes[agent % sidecars]?.call(
          { kind: 'LLM', agent: `a${agent}` },
          provider,
          ({ status, waitMs }) => done(status, waitMs),
        );
    };
    agenda.at(choices.between(0, 1_000), call);
  }
  agenda.run(FROM_MS + 300_000);
  return { got429, served: servedIn(provider, FROM_MS, agenda.nowMs) };
}
