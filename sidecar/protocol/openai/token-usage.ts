// Usage as this API reports it. Every endpoint means the same by it, under names of its own.

import type { Usage } from '../../../core/usage.ts';
import { readFieldsIfObject } from '../json-fields.ts';
import { KeyTable } from '../json-keys.ts';
import type { JsonScan } from '../json-scan.ts';
import { readTokens } from '../token-count.ts';
import { laterUsage, type UsageReport } from '../usage-report.ts';

const DETAIL_KEYS = new KeyTable(['cached_tokens', 'cache_write_tokens', 'reasoning_tokens']);
/** Where Moonshot and DeepSeek say how much of the input was read from the cache. */
const CACHED_BESIDE: readonly string[] = ['cached_tokens', 'prompt_cache_hit_tokens'];

/** How an endpoint calls the parts of its usage. */
export type UsageNames = {
  /** All input: what was read from the cache and what was written to it included. */
  readonly input: string;
  /** Reasoning included; some who speak like this API count it beside. */
  readonly output: string;
  /** The object that says how much of the input was read from the cache and written to it. */
  readonly inputDetails: string;
  /** The object that says how much of the output was reasoning. */
  readonly outputDetails: string;
};

/** Takes a usage object; undefined for anything else, and when neither input nor output is counted. */
export type ReadUsage = (scan: JsonScan) => Usage | undefined;

/** What was reported; -1 = no such count. */
type Counts = {
  input: number;
  output: number;
  total: number;
  cached: number;
  written: number;
  reasoning: number;
};

/** The reports of one answer: the last one wins, as far as it counts anything. */
export class LastUsage implements UsageReport {
  usage: Usage | undefined = undefined;
  private readonly readUsage: ReadUsage;

  constructor(readUsage: ReadUsage) {
    this.readUsage = readUsage;
  }

  read(scan: JsonScan): (() => void) | undefined {
    const usage = this.readUsage(scan);
    return (
      usage &&
      (() => {
        this.usage = laterUsage(this.usage, usage);
      })
    );
  }
}

/** A reader of usage objects under these names. */
export function createReadUsage(names: UsageNames): ReadUsage {
  const keys = new KeyTable(['total_tokens', 'reasoning_tokens', ...CACHED_BESIDE, ...Object.values(names)]);
  return (scan) => {
    const counts: Counts = { input: -1, output: -1, total: -1, cached: 0, written: 0, reasoning: 0 };
    readFieldsIfObject(scan, keys, (field) => readField(scan, counts, field, names));
    const isEmpty = counts.input < 0 && counts.output < 0;
    return isEmpty || scan.problem !== undefined ? undefined : toUsage(counts);
  };
}

function readField(scan: JsonScan, counts: Counts, field: string, { input, output }: UsageNames): void {
  if (field === input) counts.input = readCount(scan);
  else if (field === output) counts.output = readCount(scan);
  else if (field === 'total_tokens') counts.total = readCount(scan);
  else if (field === 'reasoning_tokens') counts.reasoning = readCount(scan);
  else if (CACHED_BESIDE.includes(field)) counts.cached = Math.max(counts.cached, readCount(scan));
  else readDetails(scan, counts);
}

function readCount(scan: JsonScan): number {
  return readTokens(scan) ?? -1;
}

function readDetails(scan: JsonScan, counts: Counts): void {
  readFieldsIfObject(scan, DETAIL_KEYS, (field) => {
    const tokens = readTokens(scan) ?? 0;
    if (field === 'cached_tokens') counts.cached = Math.max(counts.cached, tokens);
    else if (field === 'cache_write_tokens') counts.written = tokens;
    else counts.reasoning = tokens;
  });
}

/** The parts never add up to more than the whole input, whatever the details say. */
function toUsage(counts: Counts): Usage {
  const input = Math.max(0, counts.input);
  const cacheReadTokens = Math.min(counts.cached, input);
  const cacheWriteTokens = Math.min(counts.written, input - cacheReadTokens);
  return {
    inputTokens: input - cacheReadTokens - cacheWriteTokens,
    cacheReadTokens,
    cacheWriteTokens,
    outputTokens: wholeOutput(counts),
  };
}

/**
 * The output with its reasoning. That was counted beside it where the total says so, or where there is more of it than
 * of all output.
 */
function wholeOutput({ input, output, total, reasoning }: Counts): number {
  const counted = Math.max(0, output);
  const all = reasoning > counted ? counted + reasoning : counted;
  return input < 0 ? all : Math.max(all, total - input);
}
