// The trace that a request belongs to. It is read from the caller's headers and propagated to the upstream (W3C Trace
// Context).

import { type Attributes, type SpanContext, TraceFlags } from '@opentelemetry/api';
import { parseTraceParent, TraceState } from '@opentelemetry/core';
import { RandomIdGenerator } from '@opentelemetry/sdk-trace';
import { isMap } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { CallTrace, CallTracing, TracedMessage } from '../../call/call-tracing.ts';
import { detached, type Fields, fieldValue, withoutFields } from '../../transport/http1/fields.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { Sampler } from './sampler.ts';

const PARENT = 'traceparent';
const STATE = 'tracestate';
/**
 * The specification requires propagating at least this many characters of `tracestate` (section 3.3.1.5). The header
 * itself is forwarded at any length.
 */
const MAX_STATE_LENGTH = 512;
/** The flags `sampled` and `random trace id`. All others must be 0 (section 3.2.2.5). */
const KNOWN_FLAGS = 3;

/** The shape of an MCP method name. Anything else is caller-supplied text and is not exported. */
const MCP_METHOD = /^[a-z]{1,24}(?:\/[a-zA-Z_]{1,24}){0,3}$/;

const IDS = new RandomIdGenerator();

/** The transport details of a request. */
export type Transport = {
  /** The upstream; undefined for a reservation. */
  readonly upstream: Pick<Upstream, 'origin' | 'isStdio'> | undefined;
  /** The MCP method; undefined unless the request is a single MCP message. */
  readonly mcpMethod: string | undefined;
};

/** The span of a call that has begun. Times are wall-clock milliseconds with fractions. */
export type OpenSpan = {
  readonly name: string;
  readonly spanId: string;
  readonly parentId: string | undefined;
  readonly startMs: number;
  readonly attributes: Attributes;
};

type Caller = { readonly parent: SpanContext | undefined; readonly state: string | undefined };

/** The trace of a sampled request. It lives as long as the request's calls, and retains none of the request's bytes. */
export class RequestTrace implements CallTrace {
  readonly traceId: string;
  readonly flags: number;
  readonly state: TraceState | undefined;
  readonly transport: Transport;
  /** The open spans, by decision id. */
  readonly open = new Map<string, OpenSpan>();
  /**
   * The start time for the next call's span. It is the start of the request, or the end of the previous call if the
   * model is called again.
   */
  nextStartMs: number;
  readonly #callerId: string | undefined;
  /** Whether the `tracestate` header belongs to this trace. */
  readonly #keepsState: boolean;
  /** The origin of the monotonic clock shared by all spans of this trace. */
  readonly #originMs: number;
  #sent: { readonly decisionId: string; readonly spanId: string } | undefined;

  constructor(
    traceId: string,
    caller: Caller & { readonly keepsState: boolean },
    transport: Transport,
    wallMs: number,
  ) {
    const { parent, state } = caller;
    this.traceId = traceId;
    this.flags = ((parent?.traceFlags ?? 0) & KNOWN_FLAGS) | TraceFlags.SAMPLED;
    this.state = parent && state && state.length <= MAX_STATE_LENGTH ? new TraceState(state) : undefined;
    this.transport = transport;
    this.nextStartMs = wallMs;
    this.#callerId = parent?.spanId;
    this.#keepsState = caller.keepsState;
    this.#originMs = wallMs - performance.now();
  }

  get nowMs(): number {
    return this.#originMs + performance.now();
  }

  passOn(decisionId: string, fields: Fields): string[] {
    const spanId = IDS.generateSpanId();
    this.#sent = { decisionId, spanId };
    const passed = withoutFields(fields, this.#keepsState ? [PARENT] : [PARENT, STATE]);
    passed.push(PARENT, `00-${this.traceId}-${spanId}-0${this.flags}`);
    const state = this.#keepsState ? undefined : this.state?.serialize();
    if (state) passed.push(STATE, state);
    return passed;
  }

  /** The ids for the span of a decision. A tool call in a model's response is a child of that model call. */
  idsOf(decisionId: string, isFromModel: boolean): Pick<OpenSpan, 'spanId' | 'parentId'> {
    const sent = this.#sent;
    return {
      spanId: sent?.decisionId === decisionId ? sent.spanId : IDS.generateSpanId(),
      parentId: isFromModel && sent !== undefined ? sent.spanId : this.#callerId,
    };
  }
}

/**
 * Creates the tracer. An invalid `traceparent` is ignored. A `traceparent` in an MCP message (`params._meta`) takes
 * precedence over the header.
 */
export function createTracing(isSampled: Sampler, clock: Clock): CallTracing {
  const begin = (header: Caller, transport: Transport, message?: Caller): RequestTrace | undefined => {
    const caller = message?.parent === undefined ? header : message;
    const traceId = caller.parent?.traceId ?? IDS.generateTraceId();
    if (!isSampled(traceId, caller.parent)) return undefined;
    const keepsState = header.parent?.traceId === traceId;
    return new RequestTrace(traceId, { ...caller, keepsState }, transport, clock.wallMs());
  };
  return {
    traceRequest: (fields, { origin, isStdio }, message) => {
      const upstream = { origin, isStdio };
      const header = readCaller((name) => {
        const value = fieldValue(fields, name);
        // Copy the string, because a span may be queued for a long time and must not keep the request in memory.
        return value && detached(value);
      });
      if (message === undefined) return begin(header, { upstream, mcpMethod: undefined });
      const method = MCP_METHOD.test(message.method) ? message.method : '_OTHER';
      const mcpMethod = message.protocol === 'mcp' ? method : undefined;
      return begin(header, { upstream, mcpMethod }, readMeta(message));
    },
    traceReserve: (metadata) => begin(readCaller(metadata), { upstream: undefined, mcpMethod: undefined }),
  };
}

function readCaller(textOf: (name: string) => string | undefined): Caller {
  const text = textOf(PARENT);
  const parent =
    (text !== undefined && text.length <= MAX_STATE_LENGTH && parseTraceParent(text)) || undefined;
  return { parent, state: parent && textOf(STATE) };
}

function readMeta({ meta }: TracedMessage): Caller {
  return readCaller((name) => {
    const value = isMap(meta) ? meta[name] : undefined;
    return typeof value === 'string' ? value : undefined;
  });
}
