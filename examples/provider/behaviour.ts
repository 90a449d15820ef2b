// Controls how the mock responds to a call: pace, length, usage, status and faults. Every setting is both a provider
// option and an `x-provider-*` request header; the header takes precedence. Real providers ignore these headers.

import type { IncomingHttpHeaders } from 'node:http';
import { type Fault, parseFault } from './fault.ts';

export type Behaviour = {
  /** Delays the response until this resolves, so that a test can make calls overlap. */
  readonly heldUntil?: Promise<void>;
  /** Time before anything is generated or sent. */
  readonly thinkMs: number;
  /** Time between two events of a stream. */
  readonly eventDelayMs: number;
  /** Length of a response per choice, unless the caller's cap is less. One streamed event carries one token. */
  readonly outputTokens: number;
  /** The maximum number of input tokens that are reported as read from a cache. */
  readonly cacheReadTokens: number;
  /** The maximum number of the remaining input tokens that are reported as written to a cache. */
  readonly cacheWriteTokens: number;
  /**
   * Input tokens of a compaction, which the Anthropic API runs before the message and bills separately. Its output is a
   * tenth of its input.
   */
  readonly compactionTokens: number;
  /** How many polls of a background response return "not ready". */
  readonly pendingPolls: number;
  /**
   * The usage that the response reports: the actual usage, none, or explicit zeros. The meter always bills the actual
   * usage.
   */
  readonly usage: 'actual' | 'none' | 'zero';
  /** The response status. Any status other than 200 returns the provider's native error, and nothing is billed. */
  readonly status: number;
  /** Headers added to the response, for example `retry-after`. */
  readonly headers: Readonly<Record<string, string>>;
  /** Encodes the body regardless of what the caller accepts. Each event of a stream is flushed separately. */
  readonly encoding: 'identity' | 'gzip' | 'br' | 'zstd';
  /** Whether to send a 103 Early Hints response before the final response. */
  readonly earlyHints: boolean;
  /** Sends the body in chunks with the trailer `x-provider-trailer: done`. */
  readonly trailers: boolean;
  /** Whether to interleave the arguments of parallel tool calls in a chat stream. */
  readonly interleavedCalls: boolean;
  readonly fault: Fault;
};

export const DEFAULT_BEHAVIOUR: Behaviour = {
  thinkMs: 0,
  eventDelayMs: 0,
  outputTokens: 24,
  cacheReadTokens: 0,
  cacheWriteTokens: 0,
  compactionTokens: 0,
  pendingPolls: 1,
  usage: 'actual',
  status: 200,
  headers: {},
  encoding: 'identity',
  earlyHints: false,
  trailers: false,
  interleavedCalls: false,
  fault: { kind: 'none' },
};

/**
 * The result of parsing the behaviour headers. `problem` is a sentence that names the invalid header and its valid
 * values.
 */
export type ParsedBehaviour =
  | { readonly kind: 'parsed'; readonly behaviour: Behaviour }
  | { readonly kind: 'invalid'; readonly problem: string };

const PREFIX = 'x-provider-';

type Setting = {
  /** The valid values of the header, for the error message. */
  readonly takes: string;
  /** Parses the header value, or returns undefined if it is invalid. */
  readonly read: (text: string) => Partial<Behaviour> | undefined;
};

const SETTINGS: ReadonlyMap<string, Setting> = new Map(
  Object.entries({
    'think-ms': whole((thinkMs) => ({ thinkMs })),
    'event-delay-ms': whole((eventDelayMs) => ({ eventDelayMs })),
    'output-tokens': whole((outputTokens) => ({ outputTokens })),
    'cache-read-tokens': whole((cacheReadTokens) => ({ cacheReadTokens })),
    'cache-write-tokens': whole((cacheWriteTokens) => ({ cacheWriteTokens })),
    'compaction-tokens': whole((compactionTokens) => ({ compactionTokens })),
    'pending-polls': whole((pendingPolls) => ({ pendingPolls })),
    usage: oneOf(['actual', 'none', 'zero'], (usage) => ({ usage })),
    status: {
      takes: 'a status from 200 to 599',
      read: (text) => (/^[2-5]\d\d$/.test(text) ? { status: Number(text) } : undefined),
    },
    headers: { takes: 'a JSON object of strings', read: readHeaders },
    encoding: oneOf(['identity', 'gzip', 'br', 'zstd'], (encoding) => ({ encoding })),
    'early-hints': oneOf(['on', 'off'], (text) => ({ earlyHints: text === 'on' })),
    trailers: oneOf(['on', 'off'], (text) => ({ trailers: text === 'on' })),
    'interleaved-calls': oneOf(['on', 'off'], (text) => ({ interleavedCalls: text === 'on' })),
    fault: {
      takes: 'a fault, such as abort:3 (see fault.ts)',
      read: (text) => {
        const fault = parseFault(text);
        return fault === undefined ? undefined : { fault };
      },
    },
  }),
);

/**
 * Returns `base` overridden by the request's `x-provider-*` headers. An unknown or malformed header is reported as a
 * problem.
 */
export function parseBehaviour(base: Behaviour, headers: IncomingHttpHeaders): ParsedBehaviour {
  let behaviour = base;
  for (const [header, text] of Object.entries(headers)) {
    if (!header.startsWith(PREFIX)) continue;
    const setting = SETTINGS.get(header.slice(PREFIX.length));
    if (setting === undefined) return { kind: 'invalid', problem: `${header}: no such setting` };
    const change = setting.read(String(text));
    if (change === undefined) return { kind: 'invalid', problem: `${header}: takes ${setting.takes}` };
    behaviour = { ...behaviour, ...change };
  }
  return { kind: 'parsed', behaviour };
}

function whole(toChange: (value: number) => Partial<Behaviour>): Setting {
  return {
    takes: 'a whole number',
    read: (text) => (/^\d{1,9}$/.test(text) ? toChange(Number(text)) : undefined),
  };
}

function oneOf<T extends string>(values: readonly T[], toChange: (value: T) => Partial<Behaviour>): Setting {
  return {
    takes: `one of ${values.join(', ')}`,
    read: (text) => {
      const value = values.find((candidate) => candidate === text);
      return value === undefined ? undefined : toChange(value);
    },
  };
}

function readHeaders(text: string): Partial<Behaviour> | undefined {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value !== 'object' || value === null) return undefined;
    const entries: [string, unknown][] = Object.entries(value);
    const strings = entries.filter((entry): entry is [string, string] => typeof entry[1] === 'string');
    return strings.length === entries.length ? { headers: Object.fromEntries(strings) } : undefined;
  } catch {
    return undefined;
  }
}
