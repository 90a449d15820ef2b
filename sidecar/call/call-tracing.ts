// The tracing port for front ends. It extracts the trace context of a call and propagates it upstream. `otlp/` creates
// the spans.

import type { Fields } from '../transport/http1/fields.ts';
import type { Upstream } from '../upstream/upstream.ts';

/** The trace context of one request. The request's calls carry it as `trace`. */
export interface CallTrace {
  /** Returns the headers to send upstream: `fields`, plus the trace context of this decision's span. */
  passOn(decisionId: string, fields: Fields): string[];
}

/** The single tool protocol message in a request. A trace context in `meta` takes precedence over the headers. */
export type TracedMessage = { readonly protocol: string; readonly method: string; readonly meta: unknown };

/**
 * Starts traces. Each method returns undefined if the request is not sampled, in which case its headers are forwarded
 * unchanged.
 */
export interface CallTracing {
  traceRequest(fields: Fields, upstream: Upstream, message?: TracedMessage): CallTrace | undefined;
  traceReserve(metadata: (name: string) => string | undefined): CallTrace | undefined;
}
