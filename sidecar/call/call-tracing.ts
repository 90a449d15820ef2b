// The tracing port for front ends: finds the trace of a call and propagates it upstream. `otlp/` makes the spans.

import type { Fields } from '../transport/http1/fields.ts';
import type { Upstream } from '../upstream/upstream.ts';

/** The trace context of one request. The request's calls carry it as `trace`. */
export interface CallTrace {
  /** The headers to send upstream: `fields`, with the context of this decision's span. */
  passOn(decisionId: string, fields: Fields): string[];
}

/** The single tool protocol message in a request. A trace context in `meta` takes precedence over the headers. */
export type TracedMessage = { readonly protocol: string; readonly method: string; readonly meta: unknown };

/** Starts traces. Each method returns undefined if the request is not sampled. Its headers then pass unchanged. */
export interface CallTracing {
  ofRequest(fields: Fields, upstream: Upstream, message?: TracedMessage): CallTrace | undefined;
  ofReserve(metadata: (name: string) => string | undefined): CallTrace | undefined;
}
