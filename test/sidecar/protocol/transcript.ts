// Answers as providers send them, and what a reader makes of their chunks.

import { readFileSync } from 'node:fs';
import type { Usage } from '../../../core/call/usage.ts';
import type { InputFeatures } from '../../../core/estimate/features.ts';
import type {
  AnswerHead,
  Asked,
  CallFacts,
  ParsedRequest,
  RequestFacts,
  UsageReader,
} from '../../../sidecar/protocol/protocol.ts';

export const STREAM: AnswerHead = {
  status: 200,
  contentType: 'text/event-stream; charset=utf-8',
  contentEncoding: '',
};
export const PLAIN: AnswerHead = { status: 200, contentType: 'application/json', contentEncoding: '' };

/** How an answer was asked for: no stream, unless it is said. */
export function factsWith(asked: Partial<Asked> = {}): Asked {
  return { stream: false, usageSpliced: false, ...asked };
}

/** What a request says, and what it says of its one call. */
export type ModelFacts = RequestFacts & CallFacts & { readonly features: InputFeatures };

/** Throws for a request that is not valid, or does not make just one call of a model. */
export function factsOf(parsed: ParsedRequest): ModelFacts {
  if (parsed.kind === 'invalid') throw new Error(parsed.problem);
  const [call, ...others] = parsed.facts.calls;
  if (call?.features === undefined || others.length > 0) throw new Error('that is not one call of a model');
  return { ...parsed.facts, ...call, features: call.features };
}

export function readFixture(name: string): Buffer {
  return readFileSync(new URL(`./fixtures/${name}`, import.meta.url));
}

export type Reading = {
  readonly out: string;
  readonly usage: Usage | undefined;
  readonly outputBytes: number;
};

/** Sends an answer through a reader. `out` is what the caller gets, in latin1. */
export function readThrough(reader: UsageReader, chunks: readonly Buffer[]): Reading {
  // Chunks come from sockets, whose memory is used again: a reader must not rely on it.
  const out = chunks.map((chunk) => {
    const own = Buffer.from(chunk);
    const passed = reader.push(own).toString('latin1');
    own.fill('"');
    return passed;
  });
  out.push(reader.end().toString('latin1'));
  return { out: out.join(''), usage: reader.usage(), outputBytes: reader.outputBytes };
}
