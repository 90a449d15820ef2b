// What a row of the benchmark `interfaces` measures: one or more processes that a call passes through.

import { Agent } from 'undici';
import { familyBytes, type PinnedProcess } from '../pinned-process.ts';
import { readSum, type TurnProxy } from '../turn/turn-proxy.ts';
import { type Connection, overHttp } from './connections.ts';

const SERIES = {
  outputTokens: /^flyball_tokens_total.*direction="output".* (\d+)$/gm,
  inputTokens: /^flyball_tokens_total.*direction="input".* (\d+)$/gm,
  toolCalls: /^flyball_calls_total.*outcome="ok".* (\d+)$/gm,
};

export type Counter = keyof typeof SERIES;

export type Subject = Pick<TurnProxy, 'baseOf' | 'caller'> & {
  connect(): Connection;
  cpuMicros(): number;
  peakBytes(): number;
  /** Returns what Flyball has counted. Call it once, after the last call. A bare proxy counts nothing. */
  count?(counter: Counter): Promise<number>;
  stop(): Promise<unknown>;
};

export type MeasuredProcess = Pick<PinnedProcess, 'pid' | 'cpuMicros' | 'stop'>;

/** Returns a subject that consists of these processes, and is called over plain HTTP/1.1. They are stopped in this order. */
export function toSubject(processes: readonly MeasuredProcess[], baseOf: Subject['baseOf']): Subject {
  const sum = (read: (process: MeasuredProcess) => number): number =>
    processes.reduce((total, process) => total + read(process), 0);
  return {
    baseOf,
    connect: () => overHttp(new Agent()),
    cpuMicros: () => sum((process) => process.cpuMicros()),
    peakBytes: () => sum(({ pid }) => familyBytes(pid, 'VmHWM')),
    stop: async () => {
      for (const process of processes) await process.stop();
    },
  };
}

/** Reads the counters from a sidecar's metrics. */
export function countingAt(metricsUrl: string): (counter: Counter) => Promise<number> {
  return (counter) => readSum(metricsUrl, SERIES[counter]);
}
