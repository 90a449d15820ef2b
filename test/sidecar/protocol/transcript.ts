// Sample provider responses, and helpers that feed their chunks to a reader.

import { readFileSync } from 'node:fs';
import type { Usage } from '../../../core/call/usage.ts';
import type { InputFeatures } from '../../../core/estimate/features.ts';
import type {
  CallFacts,
  ParsedRequest,
  RequestFacts,
  ResponseHeadInfo,
  ResponseOptions,
  UsageReader,
} from '../../../sidecar/protocol/protocol.ts';

export const STREAM: ResponseHeadInfo = {
  status: 200,
  contentType: 'text/event-stream; charset=utf-8',
  contentEncoding: '',
};
export const PLAIN: ResponseHeadInfo = { status: 200, contentType: 'application/json', contentEncoding: '' };

/** Request facts. Non-streaming by default. */
export function factsWith(asked: Partial<ResponseOptions> = {}): ResponseOptions {
  return { stream: false, usageSpliced: false, ...asked };
}

/** The facts of a request and of its single call. */
export type ModelFacts = RequestFacts & CallFacts & { readonly features: InputFeatures };

/** Throws unless the request is valid and makes exactly one model call. */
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

/** Sends a response through a reader. `out` is what the caller gets, in latin1. */
export function readThrough(reader: UsageReader, chunks: readonly Buffer[]): Reading {
  // Sockets reuse their buffers, so a reader must not retain a chunk.
  const out = chunks.map((chunk) => {
    const own = Buffer.from(chunk);
    const passed = reader.push(own).toString('latin1');
    own.fill('"');
    return passed;
  });
  out.push(reader.end().toString('latin1'));
  return { out: out.join(''), usage: reader.usage(), outputBytes: reader.outputBytes };
}
